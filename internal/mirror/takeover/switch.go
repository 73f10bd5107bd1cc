package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

const (
	defaultTimeout = 2 * time.Minute
	pollMin        = 10 * time.Millisecond
	pollMax        = 200 * time.Millisecond

	// copyPatience is the rest after which the mirror is named as the reason to wait, and no longer the writers.
	copyPatience = 10 * time.Second
	// deletionsPatience bounds the search for deleted group offsets, during which the clients are down.
	deletionsPatience = 15 * time.Second
)

var (
	// ErrNotQuiet means that a switch gave up, and changed nothing.
	ErrNotQuiet = errors.New("the source is not at rest, or not copied completely")
	// ErrSourceMoved means that the target is promoted, and may lack something that the source has.
	ErrSourceMoved = errors.New("the target is promoted, but the source may have moved meanwhile")
)

// SwitchOptions configure Switch.
type SwitchOptions struct {
	Quiet   time.Duration       // how long the source must rest
	Timeout time.Duration       // of the wait for that; 0 is two minutes
	Waiting func(reason string) // called when the reason to wait changes
	// Removing is told of the positions on the target that the switch removes, before it does.
	Removing  func([]target.GroupPosition)
	Positions Choice
}

// PreviewSwitch returns what Switch would do if the source were at rest and copied. It changes and awaits nothing.
func PreviewSwitch(
	ctx context.Context, src *source.Client, c *target.Client, name string, positions Choice,
) (plan Plan, err error) {
	v := verdicts{deletionsOf(src), positions}
	err = retry.Briefly(ctx, func() error {
		a, err := standby.Inspect(ctx, c, name, standby.Inspection{Quiet: true})
		if err != nil {
			return err
		}

		now, err := observe(ctx, src, a.State)
		if err != nil {
			return err
		}
		_, err = now.askCoordinators(ctx, src, a.State.Scope.Loose)
		if err != nil {
			return err
		}

		if cut := a.State.Cut; cut != nil { // a source at rest leaves no doubt
			a.Risks = slices.DeleteFunc(a.Risks, func(risk string) bool { return risk == cut.Doubt })
		}
		plan, err = outline(ctx, c, a, v)
		if err == nil {
			plan.Problems, err = standby.Blockers(ctx, c, name, a.State)
		}
		plan.Notes = append(plan.Notes, now.notes(ctx, src)...)
		return err
	})
	return plan, err
}

// Switch waits until the source rests and a running mirror has copied all of it, promotes the target, and checks that
// the source has not moved. It accepts no risk, not even one that an earlier promotion accepted.
func Switch(ctx context.Context, src *source.Client, c *target.Client, name string, o SwitchOptions) (Plan, error) {
	topics, err := c.Topics(ctx)
	w := &watch{SwitchOptions: o, src: src, c: c, journal: journal.NewReader(c, name), names: map[int64]string{}}
	err = cmp.Or(err, w.journal.Exists(topics))
	if err != nil {
		return Plan{}, err
	}
	if err := w.await(ctx); err != nil {
		return Plan{}, err
	}

	p := promotion{c: c, name: name, note: journal.Promotion{Switch: true}, removing: o.Removing}
	p.verdicts = verdicts{deletionsOf(src), o.Positions}
	if w.base != nil {
		p.note.OffsetEnds = w.base.offsetEnds
	}
	if err := p.run(ctx); err != nil {
		return p.plan, err
	}

	// Something may have written to the source since it was last seen at rest, so it is compared once more.
	s := p.audit.State
	err = retry.Briefly(ctx, func() error {
		now, err := observe(ctx, src, s)
		if err != nil {
			return err
		}
		groups, err := now.movedGroups(ctx, src, s, s.Promotion.OffsetEnds)
		queues, unread := now.movedQueues(ctx, src, c, s, s.Promotion.OffsetEnds)
		if moved := slices.Concat(now.uncopied(s), groups, queues); len(moved) > 0 {
			return retry.Final(errors.New(some(moved)))
		}

		err = cmp.Or(err, unread)
		if err == nil {
			p.plan.Notes = append(p.plan.Notes, now.notes(ctx, src)...)
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrSourceMoved, err)
	}
	return p.plan, err
}

// deletionsOf reads the source's log of group offsets once, on first use. If that fails, or compaction has dropped a
// tombstone, the deletion is not proven.
func deletionsOf(src *source.Client) func(context.Context, cut.OffsetKey) bool {
	var logged map[cut.OffsetKey]cut.Offset
	tried := false
	return func(ctx context.Context, key cut.OffsetKey) bool {
		if !tried {
			tried = true
			ctx, cancel := context.WithTimeout(ctx, deletionsPatience)
			defer cancel()
			_ = retry.Do(ctx, func() error {
				m, err := src.Metadata(ctx)
				if err == nil {
					logged, err = src.Commits(ctx, m, nil)
				}
				return err
			})
		}
		return logged[key].Offset == journal.Deleted
	}
}

// watch waits for the source to rest.
type watch struct {
	SwitchOptions
	src     *source.Client
	c       *target.Client
	journal *journal.Reader

	base   *view            // the source when it was last seen to move
	mark   int64            // the end of the journal after that
	copied *journal.State   // the first state whose round began after the mark
	since  time.Time        // when that was read, or else the base
	movers []string         // what moved last
	names  map[int64]string // of producers
}

func (w *watch) await(parent context.Context) error {
	ctx, cancel := context.WithTimeout(parent, cmp.Or(w.Timeout, defaultTimeout))
	defer cancel()

	var reason string
	for {
		err := w.poll(ctx)
		if _, denied := errors.AsType[*source.RightError](err); denied || errors.Is(err, policy.ErrDenied) ||
			errors.Is(err, source.ErrOmitted) || !retry.Temporary(err) {
			return err
		}

		// An error that the timeout itself has caused must not replace the real reason.
		if err.Error() != reason && (reason == "" || ctx.Err() == nil) {
			reason = err.Error()
			if w.Waiting != nil {
				w.Waiting(reason)
			}
		}
		if !retry.Sleep(ctx, min(max(w.Quiet/4, pollMin), pollMax)) {
			return cmp.Or(parent.Err(), fmt.Errorf("%w: %s", ErrNotQuiet, reason))
		}
	}
}

// poll returns nil if the promotion can begin or go on, and otherwise why not.
func (w *watch) poll(ctx context.Context) error {
	s, _, err := w.journal.Latest(ctx)
	switch {
	case err != nil:
		return err
	case s.Promotion.Step == journal.NotBegun:
	case !s.Promotion.Switch || len(s.Promotion.Accepted) > 0:
		return retry.Final(errors.New("this mirror was taken over by promote, so a switch cannot vouch for it; " +
			"if that was interrupted, repeat promote"))
	default:
		return nil
	}

	if risks := standby.TopicRisks(s, w.c.Flags); len(risks) > 0 {
		return errors.New(some(risks))
	}

	// The quiet time is taken before the source is read, so that the reading vouches for all of that time.
	rested := w.copied != nil && time.Since(w.since) >= w.Quiet
	now, err := observe(ctx, w.src, s)
	if err != nil {
		return err
	}
	moved, err := w.moved(ctx, now, s)
	if err != nil {
		return err
	}

	// Each movement starts the wait anew: first for a cut whose round began after it, and then for Quiet.
	if w.base == nil || len(moved) > 0 {
		_, mark, err := w.journal.Latest(ctx)
		if err != nil {
			return err
		}
		w.base, w.mark = now, mark
		w.copied = nil
		w.movers = moved
		w.since = time.Now()
		rested = false
	} else if w.copied == nil && s.Cut != nil && s.Applied > w.mark {
		w.copied, w.since = s, time.Now()
	}

	switch {
	case rested:
		return cmp.Or(w.src.CheckNamed(ctx, s.Scope.Topics), w.checkPolicy(ctx, now, s))
	case len(w.movers) > 0 && (w.copied != nil || time.Since(w.since) < copyPatience):
		return errors.New(some(w.movers))
	case w.copied == nil && time.Since(w.since) < min(copyPatience, cmp.Or(w.Timeout, defaultTimeout)/2):
		return errors.New(cmp.Or(s.Progress.Obstacle, "the mirror's next cut is due"))
	case w.copied == nil:
		return errors.New(cmp.Or(s.Progress.Obstacle, "the mirror has not caught up, or is not running"))
	}
	return fmt.Errorf("the source has not rested for %s yet", w.Quiet)
}

// moved names the writers that were active since the base.
func (w *watch) moved(ctx context.Context, now *view, latest *journal.State) ([]string, error) {
	if latest.Cut != nil {
		for _, t := range latest.Cut.Transactions { // the source lists only the ids that the user may describe
			w.names[t.ProducerID] = writerName(t)
		}
	}

	moved := w.writers(ctx, now)
	if len(moved) > 0 || w.copied == nil {
		return moved, nil
	}

	for _, t := range w.copied.Cut.Transactions {
		moved = append(moved, writerName(t)+" has an open transaction")
	}
	groups, err := now.movedGroups(ctx, w.src, w.copied, w.base.offsetEnds)
	queues, unread := now.movedQueues(ctx, w.src, w.c, w.copied, w.base.offsetEnds)
	return slices.Concat(moved, now.uncopied(w.copied), groups, queues), cmp.Or(err, unread)
}

// checkPolicy returns what differs in settings and ACLs.
func (w *watch) checkPolicy(ctx context.Context, now *view, s *journal.State) error {
	var names []string
	for _, t := range s.Topics {
		names = append(names, t.Name)
	}

	want, unread := policy.ReadSettings(ctx, w.src, names)
	for _, name := range names {
		if unread[name] != nil {
			return unread[name]
		}
	}

	differ, err := policy.SettingsDiffer(ctx, w.c.Kafka(), want)
	if err == nil && len(differ) == 0 && !s.Scope.NoACLs {
		var acls []policy.ACL
		scope := policy.Scope{Topic: now.filter.Topic, Group: now.filter.Group}
		acls, err = policy.ReadACLs(ctx, w.src, scope)
		if err == nil {
			differ, err = policy.ACLsDiffer(ctx, w.c.Kafka(), acls, s.ACLs)
		}
	}
	if err == nil && len(differ) == 0 {
		differ, err = now.uncopiedGroupHolds(ctx, w.src, w.c)
	}
	if len(differ) > 0 {
		return errors.New(some(differ))
	}
	return err
}
