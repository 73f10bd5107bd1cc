package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// fencesMax is how often a promotion takes the journal back from a run that a service manager has restarted.
const fencesMax = 5

// ErrTorn means that a promotion was refused because of the risks in its plan.
var ErrTorn = retry.Final(errors.New("the target has no consistent state of the source"))

// Promote makes the copies writable at the last cut. It refuses if the plan has busy groups, or has risks and
// acceptTorn is false. It continues a promotion that was interrupted.
func Promote(ctx context.Context, c *target.Client, name string, acceptTorn bool) (Plan, error) {
	if _, err := c.Check(ctx); err != nil {
		return Plan{}, err
	}
	p := promotion{c: c, name: name, acceptTorn: acceptTorn}
	err := p.run(ctx)
	return p.plan, err
}

type promotion struct {
	c          *target.Client
	name       string
	acceptTorn bool
	note       journal.Promotion // what a switch adds to the first note

	journal *journal.Writer
	audit   *standby.Audit
	plan    Plan
}

func (p *promotion) run(ctx context.Context) error {
	// A refusal at this point leaves the mirror running.
	err := retry.Briefly(ctx, func() (err error) {
		if p.audit, err = standby.Inspect(ctx, p.c, p.name, p.note.Switch); err != nil {
			return err
		}
		return p.judge(ctx)
	})
	if err != nil || p.plan.AlreadyDone {
		return err
	}
	for range fencesMax {
		if err = retry.Briefly(ctx, func() error { return p.fence(ctx) }); err == nil {
			err = p.steps(ctx)
		}
		if !errors.Is(err, target.ErrFenced) {
			break
		}
	}
	return err
}

// judge sets the plan, and returns what speaks against it.
func (p *promotion) judge(ctx context.Context) (err error) {
	ended := p.plan.Transactions
	if p.plan, err = outline(ctx, p.c, p.audit); err != nil {
		return err
	}
	p.plan.Transactions = ended
	for _, risk := range p.audit.Risks {
		if !p.acceptTorn && !slices.Contains(p.audit.State.Promotion.Accepted, risk) {
			return fmt.Errorf("%w: %s", ErrTorn, some(p.audit.Risks))
		}
	}
	return busyError(p.plan.BusyGroups)
}

func busyError(groups []string) error {
	if len(groups) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %q; stop them, or run the mirror with --exclude-groups", target.ErrGroupBusy, groups)
}

// some joins the first items of a list.
func some(items []string) string {
	const shown = 10
	if len(items) > shown {
		return fmt.Sprintf("%s; and %d more", some(items[:shown]), len(items)-shown)
	}
	return strings.Join(items, "; ")
}

// fence stops the mirror, and judges the state in which it stopped.
func (p *promotion) fence(ctx context.Context) error {
	j, s, err := journal.Take(ctx, p.c, p.name, false)
	if err != nil {
		return err
	}
	if p.journal = j; s.Promotion.Step == journal.NotBegun {
		s.Promotion = p.note
	}
	if err := standby.Claim(ctx, p.c, j); err != nil {
		return err
	}
	if p.audit, err = standby.Verify(ctx, p.c, j, s); err != nil {
		return err
	}
	return p.judge(ctx)
}

// steps does what remains. A step may be repeated until the next one begins, and its note prevents that later (M12).
func (p *promotion) steps(ctx context.Context) error {
	s := p.audit.State
	steps := [...]func(context.Context) error{
		journal.Begun: p.begin, journal.Finished: p.finish, journal.Sealed: p.seal,
		journal.Committed: p.commitOffsets, journal.Done: p.release,
	}
	for step := s.Promotion.Step + 1; step <= journal.Done; step++ {
		if err := retry.Briefly(ctx, func() error { return steps[step](ctx) }); err != nil {
			return err
		}
		s.Promotion.Step = step
		if err := p.journal.Save(ctx, s); err != nil {
			return err
		}
	}
	_ = p.journal.Shorten(ctx) // this only frees space
	return nil
}

func (p *promotion) begin(context.Context) error {
	p.audit.State.Promotion.Accepted = p.plan.Risks
	return nil
}

// finish completes the cut, and fixes in the state where each copy ends. What is still held is given up.
func (p *promotion) finish(ctx context.Context) error {
	if err := finishCut(ctx, p.journal.Reader, p.journal.Target, p.audit); err != nil {
		return err
	}
	copies := map[target.Partition]*standby.Copy{}
	for _, c := range p.audit.Copies {
		copies[c.At] = c
	}
	for _, t := range p.audit.State.Topics {
		for i := range t.Partitions {
			part := &t.Partitions[i]
			if c := copies[target.Partition{Topic: t.Name, Partition: int32(i)}]; c != nil {
				part.End, part.Commit = c.End, c.Commit
			}
			part.Stored = part.End
		}
	}
	return nil
}

// finishCut appends the held batches that the cut covers, or all of them if there is none.
func finishCut(ctx context.Context, r *journal.Reader, to standby.Appender, a *standby.Audit) error {
	if !a.State.Consistent() {
		for _, c := range a.Copies {
			c.Limit = standby.NoLimit
		}
	}
	if err := standby.ReplayAll(ctx, r, to, a.Copies); err != nil {
		return err
	}
	return standby.Trim(ctx, to, a.Copies)
}

// seal ends the open transactions, and makes the partitions forget the source's producers (M7). A repeat finds open
// only what was not ended, and adds a seal that changes nothing.
func (p *promotion) seal(ctx context.Context) error {
	copies := p.audit.Copies
	ends := p.journal.Target.Ends(ctx, standby.Partitions(copies))
	open, err := openTransactions(ctx, p.c, copies)
	if err != nil {
		return err
	}
	if p.plan.Transactions == nil {
		p.plan.Transactions = open.describe(p.audit)
	}
	var appends []target.Append
	now := time.Now().UnixMilli()
	for i, c := range copies {
		if ends[i].Err != nil {
			return standby.About(c.At, ends[i].Err)
		}
		if ends[i].End == 0 {
			continue // it never had a producer
		}
		a, offset := target.Append{Partition: c.At, End: ends[i].End, IDFloor: c.IDFloor}, ends[i].End
		for _, t := range open[c.At] {
			a.Batches = target.AppendEnd(a.Batches, offset, t, slices.Contains(c.Commit, t.ProducerID), now)
			offset++
		}
		a.Batches = target.AppendSeal(a.Batches, offset, now)
		appends = append(appends, a)
	}
	for i, got := range p.journal.Target.Append(ctx, appends) {
		if errors.Is(got.Err, target.ErrMoved) {
			got.Err = errors.New("an earlier attempt to seal it arrived late")
		}
		err = cmp.Or(err, standby.About(appends[i].Partition, got.Err))
	}
	return err
}

// commitOffsets gives each mirrored group the offsets of the cut, and no others on the copies (M11).
func (p *promotion) commitOffsets(ctx context.Context) error {
	groups := standby.Groups(p.audit.State.Offsets, p.audit.Copies)
	busy, err := standby.EachGroup(groups, func(group string, want standby.Offsets) error {
		has, err := p.c.GroupOffsets(ctx, group)
		if err != nil {
			return err
		}
		for at := range has {
			_, owned := slices.BinarySearch(p.audit.Owned, at.Topic)
			if _, wanted := want[at]; owned && !wanted {
				want[at] = target.Offset{Offset: journal.Deleted}
			}
		}
		return p.journal.Target.CommitOffsets(ctx, group, want)
	})
	p.plan.BusyGroups = busy
	if err = cmp.Or(busyError(busy), err); err != nil {
		return err
	}
	return p.resetQueues(ctx)
}

func (p *promotion) release(ctx context.Context) error {
	return cmp.Or(p.journal.Target.Release(ctx, p.audit.Owned)...)
}
