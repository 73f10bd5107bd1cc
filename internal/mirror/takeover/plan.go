// Package takeover turns the copies of a mirror into ordinary topics: by a switch while the source is at rest, or by a
// promotion without it. Both can be interrupted at any point and repeated.
//
// A Plan takes its risks from standby/audit.go, so that the status shows the same ones. This package adds only those
// that appear while a cut is applied. cmd/sekali prints the plan, and most tests are in fuzz/sim/mirror.
//
// promotion.judge (promote.go) holds the checks that stop a promotion. Risks are those that --accept-torn overrides.
// The status and a preview list other obstacles through standby.Blockers, which stops nothing.
package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sekali/batch"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/keep"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// Plan is what a promotion would do, or did.
type Plan struct {
	CutTime      time.Time     `json:"cut_time,omitzero"` // zero without a cut
	Topics       []string      `json:"topics"`
	Partitions   int           `json:"partitions"`
	Groups       int           `json:"groups"`
	Queues       []string      `json:"queues,omitempty"`
	Transactions []Transaction `json:"transactions"` // prepared ones first
	Risks        []string      `json:"risks"`        // each needs --accept-torn
	BusyGroups   []string      `json:"busy_groups"`  // their members on the target stop a promotion
	AlreadyDone  bool          `json:"already_done"`
	Notes        []string      `json:"notes,omitempty"`    // what the operator must know, and stops nothing
	Problems     []string      `json:"problems,omitempty"` // in a preview: what on the target would hold it up

	// Overridden are the records that the mirror has fetched and the cut leaves out. Without KeptIn they stay in their
	// partition as aborted records, and the mirror has seen no commit of them there.
	Overridden []journal.Range `json:"overridden,omitempty"`
	// These are the positions in the copies that do not come from the source.
	RemovedPositions   []target.GroupPosition `json:"removed_positions,omitempty"`
	RemainingPositions []target.GroupPosition `json:"remaining_positions,omitempty"`
	// UnsetPositions are those of the cut in the groups that the target has rejected.
	UnsetPositions []target.GroupPosition `json:"unset_positions,omitempty"`
	// UndecidedPositions may be stale or not. They stop a switch until it is told what to do with them.
	UndecidedPositions []target.GroupPosition `json:"undecided_positions,omitempty"`
}

// Transaction is a transaction that a promotion finds open.
type Transaction struct {
	ID         string   `json:"transactional_id"` // empty if it began after the cut
	ProducerID int64    `json:"producer_id"`
	Commit     bool     `json:"commit"`
	Prepared   bool     `json:"prepared"`
	Token      string   `json:"token,omitzero"` // if it is prepared
	Partitions []string `json:"partitions"`

	StaysPrepared bool `json:"stays_prepared"` // it is neither committed nor aborted
}

// Preview returns what Promote would do now, and changes nothing.
func Preview(ctx context.Context, c *target.Client, name string) (plan Plan, err error) {
	if _, err := c.Check(ctx); err != nil {
		return plan, err
	}

	err = retry.Briefly(ctx, func() error {
		a, err := standby.Inspect(ctx, c, name, standby.Inspection{Held: true})
		if err != nil {
			return err
		}

		plan, err = outline(ctx, c, a, verdicts{})
		if err != nil {
			return err
		}
		plan.Problems, err = standby.Blockers(ctx, c, name, a.State)
		if err != nil {
			return err
		}

		k := keep.Keeper{Client: c, Journal: journal.NewReader(c, name)}
		if a.State.Promotion.Step >= journal.Sealed {
			return plan.noteUnkept(ctx, k, a.State.Promotion.Tails)
		}

		open, err := openTransactions(ctx, c, a.Copies)
		if err != nil {
			return err
		}
		return plan.simulate(ctx, k, a, open)
	})
	return plan, err
}

// noteUnkept adds what a repeat of a promotion would still keep.
func (plan *Plan) noteUnkept(ctx context.Context, k keep.Keeper, tails []journal.Tail) error {
	ranges, err := k.Measure(ctx, tails)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil { // the rest of the plan holds without them
		plan.Notes = append(plan.Notes, err.Error())
	}

	for _, r := range ranges {
		if r.KeptIn != "" {
			plan.Notes = append(plan.Notes, fmt.Sprintf("would keep %s-%d, %s in topic %s",
				r.Topic, r.Partition, standby.Range(r.First, r.Last+1), r.KeptIn))
		}
	}
	if len(tails) > 0 {
		plan.Notes = append(plan.Notes, "the records beyond the cut are not kept yet; to keep them, add --execute")
	}
	return nil
}

// simulate adds what finishing the cut and sealing would do.
func (plan *Plan) simulate(ctx context.Context, k keep.Keeper, a *standby.Audit, open openSet) (err error) {
	tails := a.State.Promotion.Tails
	ends := map[target.Partition]journal.Partition{}
	if a.State.Promotion.Step < journal.Finished {
		for _, c := range a.Copies {
			if !c.Stranded.Held {
				ends[c.At] = c.Partition
			}
		}
		if err := finishCut(ctx, k.Journal, open, a); err != nil {
			return err
		}
		plan.Risks = risksOf(a)
		tails = open.ending(a).tails(a.Copies)
	}

	plan.Transactions = open.describe(a)

	k.Unapplied = ends
	plan.Overridden, err = k.Measure(ctx, tails)
	if errors.Is(err, journal.ErrShortened) { // a repeat may be as slow
		plan.Overridden, err = nil, nil
		plan.Notes = append(plan.Notes, "the mirror has moved on, so the records beyond this cut could not be measured")
	} else if errors.Is(err, keep.ErrUnreadable) {
		plan.Notes = append(plan.Notes, err.Error())
		err = nil
	}
	return err
}

// risksOf gives no advice to copy a topic anew, which needs the source, and none to discard one once it is too late.
func risksOf(a *standby.Audit) []string {
	all := slices.Sorted(slices.Values(slices.Concat(a.Risks, a.State.Promotion.Accepted)))
	for i, risk := range all {
		if strings.Contains(risk, owner.AdviseAnew) || a.State.Promotion.Step != journal.NotBegun {
			all[i] = owner.WithoutDiscard(risk)
		}
	}
	return slices.CompactFunc(all, standby.SameRisk)
}

// outline returns a plan without its transactions and what it overrides of them.
func outline(ctx context.Context, c *target.Client, a *standby.Audit, v verdicts) (Plan, error) {
	s := a.State
	plan := Plan{
		AlreadyDone: s.Promotion.Step == journal.Done, Risks: risksOf(a), Topics: a.Owned, Partitions: len(a.Copies),
		Overridden: s.Promotion.Overridden, RemovedPositions: slices.Clone(s.Promotion.Removed),
		UnsetPositions: s.Promotion.Unset,
	}
	if s.Cut != nil {
		plan.CutTime = s.Cut.Time
	}

	if s.Consistent() && s.Cut.Legacy && !s.Promotion.Switch {
		plan.Notes = append(plan.Notes, standby.LegacyNote)
	}
	plan.noteShortened(a, v, c.Flags)
	plan.Notes = append(plan.Notes, standby.PossibleLosses(s)...)
	if outside := s.Progress.Outside; len(outside) > 0 {
		plan.Notes = append(plan.Notes, "the target has only a part of the transactions that also wrote to these topics, "+
			"which are not mirrored: "+some(outside))
	}

	if s.Promotion.Step >= journal.Committed { // some may have been released
		plan.Topics = nil
	}
	for _, t := range s.Topics {
		if t.HasCopy() && s.Promotion.Step >= journal.Committed {
			plan.Topics = append(plan.Topics, t.Name)
			plan.Partitions += len(t.Partitions)
		}
	}

	plan.Queues = s.QueueNames()
	groups := map[string]bool{}
	for _, o := range s.Offsets {
		if o.Offset != journal.Deleted {
			groups[string(o.Group)] = true
		}
	}
	plan.Groups = len(groups)
	if s.Promotion.Step >= journal.Committed {
		plan.noteUnlinked(ctx, c, s)
		return plan, nil
	}

	busy, err := c.BusyGroups(ctx)
	plan.BusyGroups = standby.Mirrored(s, slices.Clone(busy))
	if err == nil {
		err = plan.findPositions(ctx, c, a, busy, v)
	}
	return plan, err
}

// openSet is the open transactions of each partition. As a standby.Appender it shows what appends would make of them.
type openSet map[target.Partition][]target.Transaction

func openTransactions(ctx context.Context, c *target.Client, copies []*standby.Copy) (openSet, error) {
	lists, errs := c.OpenTransactions(ctx, standby.Partitions(copies))
	open := openSet{}
	for i, p := range copies {
		if errs[i] != nil {
			return nil, standby.About(p.At, errs[i])
		}
		open[p.At] = lists[i]
	}
	return open, nil
}

// Append opens and ends the transactions of the batches.
func (o openSet) Append(_ context.Context, appends []target.Append) []target.Result {
	for _, a := range appends {
		list := o[a.Partition]
		for v, rest, err := batch.Next(a.Batches); err == nil; v, rest, err = batch.Next(rest) {
			pid, _ := v.Producer()
			same := func(t target.Transaction) bool { return t.ProducerID == pid || target.IsSeal(v) }
			if v.Attrs().Control() {
				list = slices.DeleteFunc(list, same)
			} else if v.Attrs().Transactional() && !slices.ContainsFunc(list, same) {
				list = append(list, target.Transaction{ProducerID: pid, First: v.BaseOffset()})
			}
		}
		o[a.Partition] = list
	}
	return make([]target.Result, len(appends))
}

// Trim has no effect on transactions.
func (o openSet) Trim(_ context.Context, to []target.Position) []error { return make([]error, len(to)) }

// describe lists the open transactions, with whether a promotion commits them. Prepared ones come first, then commits.
func (o openSet) describe(a *standby.Audit) (list []Transaction) {
	type key struct {
		producer int64
		commit   bool
	}

	found := map[key][]string{}
	names := map[int64]string{}
	tokens := map[key]string{}
	if a.State.Cut != nil {
		for _, t := range a.State.Cut.Transactions {
			k := key{t.ProducerID, t.Commit}
			names[t.ProducerID] = t.ID
			if t.Token != "" {
				tokens[k] = t.Token
				found[k] = nil // its owner must learn of it, even if it has only offsets
			}
		}
	}

	for _, p := range a.Copies {
		for _, t := range o[p.At] {
			k := key{t.ProducerID, slices.Contains(p.Commit, t.ProducerID)}
			found[k] = append(found[k], standby.Name(p.At))
		}
	}

	stays := map[string]bool{}
	for _, t := range o.prepared(a) {
		stays[t.Token.String()] = true
	}

	for k, partitions := range found {
		token := tokens[k]
		list = append(list, Transaction{
			ID: names[k.producer], ProducerID: k.producer, Commit: k.commit, Partitions: partitions,
			Prepared: token != "", Token: token, StaysPrepared: stays[token],
		})
	}

	// As a key to sort by, this puts true before false.
	first := map[bool]int{true: -1}
	slices.SortFunc(list, func(a, b Transaction) int {
		return cmp.Or(first[a.Prepared]-first[b.Prepared], first[a.Commit]-first[b.Commit],
			cmp.Compare(a.ID, b.ID), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return list
}
