package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
	"sekali/internal/twophase"
)

// A database decides a prepared transaction, and may have committed already. So a promotion does not end such a
// transaction, but hands it to the target's coordinator, where its program's next recover finds it.

// prepared returns the transactions that stay prepared, with the partitions in which they are open.
func (o openSet) prepared(a *standby.Audit) (all []target.Prepared) {
	if !a.State.Consistent() {
		return nil
	}

	for _, noted := range a.State.Cut.Prepared {
		token, err := twophase.ParseToken(noted.Token)
		if err != nil {
			continue
		}

		t := target.Prepared{ID: string(noted.ID), Token: token, Offsets: standby.Groups(noted.Offsets, a.Copies)}
		for _, c := range a.Copies {
			if slices.ContainsFunc(o[c.At], func(open target.Transaction) bool { return is(open, t) }) {
				t.Partitions = append(t.Partitions, c.At)
			}
		}
		all = append(all, t)
	}
	return all
}

func is(open target.Transaction, t target.Prepared) bool {
	return open.ProducerID == t.Token.PID && open.Epoch == t.Token.Epoch
}

// ending returns the open transactions that do not stay prepared.
func (o openSet) ending(a *standby.Audit) openSet {
	prepared := o.prepared(a)
	stays := func(open target.Transaction) bool {
		return slices.ContainsFunc(prepared, func(t target.Prepared) bool { return is(open, t) })
	}

	rest := openSet{}
	for at, list := range o {
		rest[at] = slices.DeleteFunc(slices.Clone(list), stays)
	}
	return rest
}

// inherit hands the prepared transactions to the target. One that the target rejects is a risk, and is then aborted.
func (p *promotion) inherit(ctx context.Context, open openSet) error {
	var rejected []string
	for _, t := range open.prepared(p.audit) {
		err := p.journal.Target.Inherit(ctx, t)
		if err := p.passOverPrepared(t, "is aborted even if its database has committed", err); err != nil {
			return err
		}
		if err != nil {
			rejected = append(rejected, t.Token.String())
		}
	}

	if len(rejected) > 0 {
		cut := p.audit.State.Cut
		cut.Prepared = slices.DeleteFunc(cut.Prepared, func(t journal.Prepared) bool {
			return slices.Contains(rejected, t.Token)
		})
	}
	return nil
}

// stageOffsets gives the prepared transactions their offsets. It follows every commit of the cut's offsets, since a
// coordinator keeps the offset that was written last.
func (p *promotion) stageOffsets(ctx context.Context) error {
	for _, t := range openSet(nil).prepared(p.audit) {
		err := p.journal.Target.StageOffsets(ctx, t)
		if err := p.passOverPrepared(t, "lacks offsets, so its groups may repeat work", err); err != nil {
			return err
		}
	}
	return nil
}

// finishInheriting lets the programs recover their prepared transactions.
func (p *promotion) finishInheriting(ctx context.Context) error {
	for _, t := range openSet(nil).prepared(p.audit) {
		if err := p.journal.Target.FinishInheriting(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// passOverPrepared makes a risk of an error that a repeat would meet too. It returns nil if the promotion may go on.
func (p *promotion) passOverPrepared(t target.Prepared, effect string, err error) error {
	if err == nil || retry.Temporary(err) || errors.Is(err, target.ErrFenced) || errors.Is(err, context.Canceled) {
		return err
	}

	risk := fmt.Sprintf("the prepared transaction %s of %q %s: %v", t.Token, t.ID, effect, err)
	p.audit.Risks = append(p.audit.Risks, risk)
	if err := p.checkRisks(); err != nil {
		return err
	}

	p.plan.Risks = risksOf(p.audit)
	p.audit.State.Promotion.Accepted = p.plan.Risks
	return nil
}
