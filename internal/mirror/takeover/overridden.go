package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/keep"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// tails returns what a finished cut leaves out: the transactions that will be aborted, and the batches still held. The
// source has committed some of these, and if it is lost, no other copy of them exists.
func (o openSet) tails(copies []*standby.Copy) (all []journal.Tail) {
	for _, c := range copies {
		if t := c.Tail(o[c.At]); t.Held || len(t.Open) > 0 {
			all = append(all, t)
		}
	}
	return all
}

// keep saves the overridden records, and shortens the journal once it is not their only copy. The clients need not
// wait for that, so it follows the release, and a failure does not fail the promotion.
func (p *promotion) keep(ctx context.Context) {
	s := p.audit.State
	if len(s.Promotion.Tails) > 0 {
		var ranges []journal.Range
		err := retry.Briefly(ctx, func() (err error) {
			ranges, err = keep.Keeper{Client: p.c, Journal: p.journal.Reader}.Keep(ctx, s.Promotion.Tails)
			if errors.Is(err, keep.ErrUnreadable) {
				p.plan.Overridden = ranges
				return retry.Final(err)
			}
			if err != nil {
				if o, _ := p.c.Obstruction(ctx, p.name); o.DiskFull {
					return retry.Final(target.ErrDiskFull) // the operator waits to hear that the topics are writable
				}
			}
			return err
		})
		if err == nil {
			s.Promotion.Tails, s.Promotion.Overridden = nil, ranges
			err = p.journal.Save(ctx, s)
		}
		if err != nil {
			p.plan.Notes = append(p.plan.Notes, fmt.Sprintf("%v; %s", err, standby.Unkept(p.name, p.c.Flags)))
			return
		}
		p.plan.Overridden = ranges
	}

	if !slices.ContainsFunc(s.Promotion.Accepted, standby.IsDamage) { // what it could not read may be mended
		_ = p.journal.Shorten(ctx) // this only frees space
	}
}
