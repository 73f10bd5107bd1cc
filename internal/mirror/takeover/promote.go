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

	// Only a switch sets these.
	note     journal.Promotion // what it adds to the first note
	verdicts verdicts
	removing func([]target.GroupPosition)

	journal *journal.Writer
	audit   *standby.Audit
	plan    Plan
}

// run judges the plan, and then fences the mirror and does the steps that remain. If a restarted run takes the journal
// back meanwhile, it fences again.
func (p *promotion) run(ctx context.Context) error {
	// A refusal at this point leaves the mirror running.
	err := retry.Briefly(ctx, func() (err error) {
		p.audit, err = standby.Inspect(ctx, p.c, p.name, standby.Inspection{Quiet: p.note.Switch})
		if err != nil {
			return err
		}
		return p.judge(ctx)
	})
	if err != nil {
		return err
	}
	if p.plan.AlreadyDone && len(p.audit.State.Promotion.Tails) == 0 {
		return nil
	}

	for range fencesMax {
		err = retry.Briefly(ctx, func() error { return p.fence(ctx) })
		if err == nil {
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
	// Only seal lists the transactions, and it is not repeated, so they outlast a new plan.
	ended := p.plan.Transactions
	p.plan, err = outline(ctx, p.c, p.audit, p.verdicts)
	if err != nil {
		return err
	}
	p.plan.Transactions = ended
	return cmp.Or(p.checkRisks(), busyError(p.plan.BusyGroups), undecidedError(p.plan.UndecidedPositions))
}

func (p *promotion) checkRisks() error {
	for _, risk := range p.audit.Risks {
		same := func(accepted string) bool { return standby.SameRisk(accepted, risk) }
		if !p.acceptTorn && !slices.ContainsFunc(p.audit.State.Promotion.Accepted, same) {
			return fmt.Errorf("%w: %s", ErrTorn, some(risksOf(p.audit)))
		}
	}
	return nil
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
	j, s, err := journal.Take(ctx, p.c, p.name, p.audit.NoJournal)
	if err != nil {
		return err
	}

	j.Target.Takeover = true
	if p.audit.NoJournal && s.Generation == 0 {
		s.Damage = p.audit.State.Damage
	}
	p.journal = j
	if s.Promotion.Step == journal.NotBegun {
		s.Promotion = p.note
	}

	if err := standby.Claim(ctx, p.c, j); err != nil {
		return err
	}
	audit, err := standby.Verify(ctx, p.c, j, s)
	if err != nil {
		return err
	}

	p.audit = audit
	return p.judge(ctx)
}

// steps does what remains. A step may be repeated until the next one begins, and its note prevents that later (M12).
func (p *promotion) steps(ctx context.Context) error {
	s := p.audit.State
	if p.removing != nil && s.Promotion.Step < journal.Committed {
		p.removing(p.plan.RemovedPositions)
	}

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

	p.keep(ctx)
	return nil
}

func (p *promotion) begin(ctx context.Context) error {
	note := &p.audit.State.Promotion
	note.Accepted, note.Removed = p.plan.Risks, p.plan.RemovedPositions
	return p.undoShortened(ctx)
}

// finish completes the cut, and fixes in the state where each copy ends. What lies beyond is kept later.
func (p *promotion) finish(ctx context.Context) error {
	if err := finishCut(ctx, p.journal.Reader, p.journal.Target, p.audit); err != nil {
		return err
	}
	if err := p.checkRisks(); err != nil { // only now have the held batches been read
		return err
	}

	open, err := openTransactions(ctx, p.c, p.audit.Copies)
	if err != nil {
		return err
	}

	if err := p.inherit(ctx, open); err != nil {
		return err
	}

	s := p.audit.State
	p.plan.Risks = risksOf(p.audit)
	s.Promotion.Accepted = p.plan.Risks
	s.Promotion.Tails = open.ending(p.audit).tails(p.audit.Copies)

	copies := map[target.Partition]*standby.Copy{}
	for _, c := range p.audit.Copies {
		copies[c.At] = c
		enter(s, c)
	}

	for _, t := range s.Topics {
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

// enter adds a copy to a state that does not know it, so that a repeat reports it too.
func enter(s *journal.State, c *standby.Copy) {
	i := slices.IndexFunc(s.Topics, func(t journal.Topic) bool { return t.Name == c.At.Topic })
	if i < 0 {
		i = len(s.Topics)
		s.Topics = append(s.Topics, journal.Topic{Name: c.At.Topic, TargetID: c.Topic})
	}
	if t := &s.Topics[i]; int(c.At.Partition) == len(t.Partitions) {
		t.Partitions = append(t.Partitions, journal.Partition{})
	}
}

// finishCut appends the held batches that the cut covers, or all of them if there is none. It adds a risk for those
// that the journal has lost, or that their partition rejects. They stay held, and so are kept with the tails.
func finishCut(ctx context.Context, r *journal.Reader, to standby.Appender, a *standby.Audit) error {
	if !a.State.Consistent() {
		for _, c := range a.Copies {
			c.Limit = standby.NoLimit
		}
	}

	endEarly := func(c *standby.Copy, why string) {
		c.Waiting = true
		if c.End < c.Limit {
			c.Commit = nil // what is open there may be another transaction
			a.Risks = append(a.Risks, fmt.Sprintf("%s, so %s lacks %s", why, standby.Name(c.At),
				standby.Range(c.End, c.Stored)))
		}
	}

	// A partition that rejects its batches ends early, and the replay is repeated for the others.
	for {
		losses, err := standby.ReplayReadable(ctx, r, to, a.Copies)
		for _, l := range losses {
			endEarly(l.Copy, journal.Damaged)
		}
		if err == nil {
			return standby.Trim(ctx, to, a.Copies)
		}
		if !errors.Is(err, target.ErrRejected) {
			return err
		}

		for _, c := range a.Copies {
			if errors.Is(c.Err, target.ErrRejected) {
				endEarly(c, c.Err.Error())
				c.Err = nil
			}
		}
	}
}

// seal ends the open transactions, and makes the partitions forget the source's producers (M7). A repeat finds open
// only what was not ended, and adds a seal that changes nothing.
//
// A partition in which a transaction stays prepared gets no seal, which would forget that transaction too. Its source
// is sekali, whose producer ids follow the clock, so the target does not give the same ones out.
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

	remembers, errs := p.c.HaveProducers(ctx, standby.Partitions(copies))
	ending := open.ending(p.audit)
	var appends []target.Append
	now := time.Now().UnixMilli()
	for i, c := range copies {
		if err := cmp.Or(ends[i].Err, errs[i]); err != nil {
			return standby.About(c.At, err)
		}

		offset := ends[i].End
		a := target.Append{Partition: c.At, End: offset, IDFloor: c.IDFloor}

		// Some clients hand a seal to the application as a record. The partition is asked as well as the journal,
		// which is behind it after damage or a restore.
		noProducers := c.NoProducers && !remembers[i]
		if ends[i].End == 0 || noProducers {
			if c.IDFloor > 0 && offset > 0 { // or a new record with an id that has expired would pass for a retry
				appends = append(appends, a)
			}
			continue
		}

		for _, t := range ending[c.At] {
			a.Batches = target.AppendEnd(a.Batches, offset, t, slices.Contains(c.Commit, t.ProducerID), now)
			offset++
		}
		if len(ending[c.At]) == len(open[c.At]) {
			a.Batches = target.AppendSeal(a.Batches, offset, now)
		}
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

func (p *promotion) release(ctx context.Context) error {
	if err := p.finishInheriting(ctx); err != nil {
		return err
	}
	return cmp.Or(p.journal.Target.Release(ctx, p.audit.Owned)...)
}
