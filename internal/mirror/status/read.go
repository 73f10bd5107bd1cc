package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

const pollInterval = 50 * time.Millisecond

// Names returns the mirrors of a target, sorted.
func Names(ctx context.Context, c *target.Client) ([]string, error) {
	topics, err := c.Topics(ctx)
	return standby.Mirrors(topics), err
}

// Read returns the status, after the checks that a promotion makes. A check that cannot be completed is a problem.
func Read(ctx context.Context, c *target.Client, name string) (Status, error) {
	st, err := read(ctx, c, name, true)
	if retry.Temporary(err) && retry.Sleep(ctx, pollInterval) {
		st, err = read(ctx, c, name, true) // the client now knows the current leaders
	}
	if err != nil && st.Name != "" {
		st.Problems = append(st.Problems, "the target could not be checked: "+err.Error())
		err = nil
	}
	return st, err
}

// read makes one attempt at the status. Without withBlockers it fails for a topic that the cut lacks, and does not look
// for what would hold up a promotion.
func read(ctx context.Context, c *target.Client, name string, withBlockers bool) (Status, error) {
	a, err := standby.Inspect(ctx, c, name, standby.Inspection{})
	if a == nil {
		return Status{}, err
	}

	st := Of(name, a.State, a.Risks)
	if a.State.Damage != "" {
		st.Topics = append(st.Topics, unknownTopics(a)...)
	}
	if a.State.Promotion.Step == journal.Done && len(a.State.Promotion.Tails) > 0 {
		st.Problems = append(st.Problems, standby.Unkept(name, c.Flags))
	}

	if withBlockers {
		blockers, unchecked := standby.Blockers(ctx, c, name, a.State)
		st.Problems = append(st.Problems, blockers...)
		err = cmp.Or(err, unchecked)
	} else {
		topics, unlisted := c.Topics(ctx)
		err = cmp.Or(unlisted, uncopied(name, a.State, topics), err)
	}
	return st, err
}

// uncopied returns an error for a topic that the cut lacks. It is temporary if a running mirror mends that by itself.
func uncopied(name string, s *journal.State, topics map[string]target.Topic) error {
	pending := slices.Clone(s.Uncovered)
	for _, t := range s.Topics {
		has, exists := topics[t.Name]
		// The journal learns only afterwards that a topic was discarded, and that its new copy was created.
		replaced := has.Owner.Name == name && has.ID != t.TargetID
		gone := !exists || replaced
		switch {
		case gone && (t.Followed() || strings.Contains(t.Failed, owner.AdviseAnew)):
			pending = append(pending, t.Name)
		case t.Failed != "":
			return retry.Final(fmt.Errorf("topic %s has failed: %s", t.Name, t.Failed))
		}
	}

	if len(pending) > 0 {
		return fmt.Errorf("no cut covers topic %s yet", pending[0])
	}
	if s.Cut == nil {
		return errors.New("the mirror has no cut")
	}
	return nil
}

// unknownTopics returns the copies that the state lacks.
func unknownTopics(a *standby.Audit) (all []Topic) {
	partitions := map[string]int{}
	for _, c := range a.Copies {
		partitions[c.At.Topic]++
	}
	for _, t := range a.State.Topics {
		delete(partitions, t.Name)
	}

	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		all = append(all, Topic{Name: name, Partitions: partitions[name], Failed: "the journal does not know it"})
	}
	return all
}

// Wait returns once all that the source had at the call is in a cut that is applied. It also waits for the mirror to
// begin. With an error it returns the last status that it saw.
func Wait(ctx context.Context, c *target.Client, name string) (Status, error) {
	w := waiter{c: c, name: name, journal: journal.NewReader(c, name), mark: -1}
	var last error
	for {
		err := w.poll(ctx)
		if !retry.Temporary(err) && !errors.Is(err, journal.ErrNoMirror) {
			return w.status, err
		}

		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !retry.Sleep(ctx, pollInterval) {
			return w.status, fmt.Errorf("%w (%w)", last, ctx.Err())
		}
	}
}

type waiter struct {
	c       *target.Client
	name    string
	journal *journal.Reader
	mark    int64 // the end of the journal at the first look
	status  Status
}

// poll returns nil once a cut is applied whose round began after the first look, and otherwise why there is none.
func (w *waiter) poll(ctx context.Context) error {
	if w.mark < 0 {
		topics, err := w.c.Topics(ctx)
		err = cmp.Or(err, w.journal.Exists(topics))
		if err != nil {
			return err
		}
	}

	s, end, err := w.journal.Latest(ctx)
	if err != nil {
		return err
	}
	if w.mark < 0 {
		w.mark = end
	}

	w.status = Of(w.name, s, standby.Risks(s, w.c.Flags))
	switch {
	case s.Promotion.Step != journal.NotBegun:
		return retry.Final(errors.New("the target has taken over, so the mirror no longer follows the source"))
	case end == w.mark:
		return errors.New("the mirror is not running, or cannot write its journal")
	case s.Cut == nil || s.Applied <= w.mark:
		return errors.New(cmp.Or(s.Progress.Obstacle, "the mirror has not caught up"))
	}

	st, err := read(ctx, w.c, w.name, false) // the question is only whether the copy has caught up
	if err == nil {
		w.status = st
	}
	return err
}
