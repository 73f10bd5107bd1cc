package standby

import (
	"context"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/target"
)

// LegacyNote is what a plan says of a cut of release 0.3.0.
const LegacyNote = "release 0.3.0 recorded this cut, so it can leave out a commit that the source had acknowledged, " +
	"and keep offsets or records that followed it; if the source has transactions, check those that are aborted " +
	"here, and its last ones"

// legacyDoubt is the same where such a commit is known to exist.
const legacyDoubt = "release 0.3.0 recorded the cut, so offsets or records in it may depend on the commits that it " +
	"leaves out, as in "

// isLegacy reports whether a cut of release 0.3.0 has yet to be completed.
func isLegacy(s *journal.State) bool {
	return s.Consistent() && s.Cut.Legacy && s.Promotion.Step < journal.Finished
}

// doubtLegacy gives a cut of release 0.3.0 a doubt if the journal holds a commit beyond it. An open transaction alone
// is no risk, since nearly every cut has one that is undecided; LegacyNote covers those.
func (a *Audit) doubtLegacy(ctx context.Context, r *journal.Reader) error {
	if !isLegacy(a.State) || a.State.Cut.Doubt != "" {
		return nil
	}

	copies := make([]*Copy, len(a.Copies))
	for i, c := range a.Copies {
		copies[i] = new(*c)
		copies[i].Clear = NoLimit // so that only a commit marker or a gap above the cut stops the replay
	}

	losses, err := ReplayReadable(ctx, r, nowhere{}, copies)
	i := slices.IndexFunc(copies, func(c *Copy) bool {
		return c.End < c.Stored && !slices.ContainsFunc(losses, func(l Loss) bool { return l.Copy == c })
	})
	if err == nil && i >= 0 {
		a.State.Cut.Doubt = legacyDoubt + Name(copies[i].At)
		a.Risks = append(a.Risks, a.State.Cut.Doubt)
	}
	return err
}

// nowhere is an Appender without an effect.
type nowhere struct{}

func (nowhere) Append(_ context.Context, in []target.Append) []target.Result {
	return make([]target.Result, len(in))
}

func (nowhere) Trim(_ context.Context, to []target.Position) []error { return make([]error, len(to)) }
