package main

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The transactional ids of the two prepared transactions on a sekali source.
const (
	decided = "decided-transfer"  // stays prepared through the kills, and then commits
	inDoubt = "doubtful-transfer" // is still prepared when the source is lost, and commits on the target
)

// preparedTxn is the transaction that is prepared on the source now.
type preparedTxn struct {
	token   string
	records []*kgo.Record
}

// prepare leaves a prepared transaction with a record in each partition of the ledger.
func (r *round) prepare(ctx context.Context, id string) error {
	if r.kafka {
		return nil
	}
	return await(ctx, func() error {
		recovered, err := r.command(ctx, "txn", "recover", id, "-b", r.from.bootstrap())
		claim, token, kept := strings.Cut(recovered, " ")
		if err != nil || kept {
			r.prepared.token = token // the attempt before this one has only lost its response
			return err
		}
		r.prepared.records = r.sent.newRecords(ledger, partitions)
		err = r.from.withClient(ctx, []kgo.Opt{kgo.TransactionalID(id)}, func(cl *kgo.Client) error {
			return errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx, r.prepared.records...).FirstErr())
		})
		if err == nil {
			r.prepared.token, err = r.command(ctx, "txn", "prepare", id, "--claim", claim, "-b", r.from.bootstrap())
		}
		return err
	})
}

func (r *round) commitPrepared(ctx context.Context) error {
	return r.commit(ctx, decided, r.from.bootstrap())
}

// commitInDoubt commits on the target what the lost source had prepared.
func (r *round) commitInDoubt(ctx context.Context) error {
	return r.commit(ctx, inDoubt, r.to.bootstrap())
}

func (r *round) commit(ctx context.Context, id, bootstrap string) error {
	if r.kafka {
		return nil
	}
	err := await(ctx, func() error {
		_, err := r.command(ctx, "txn", "complete", id, "--token", r.prepared.token, "--commit", "-b", bootstrap)
		return err
	})
	r.sent.add(outcomeOf(err), r.prepared.records...)
	return err
}
