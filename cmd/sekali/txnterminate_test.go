package main

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// The producer commits between the command's look at the transaction and its abort.
func TestTerminateAfterACommitChangesNothing(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "ledger", "-p", "1")
	admin := x.client()
	for id, opts := range map[string][]kgo.Opt{"new": nil, "old": {kgo.MaxVersions(kversion.V2_8_0())}} {
		t.Run(id, func(t *testing.T) {
			cl := x.client(append(opts, kgo.TransactionalID(id))...)
			begin := func() *txnState {
				ok(t, cl.BeginTransaction())
				ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "ledger"}).FirstErr())
				seen, err := describeUnprepared(t.Context(), admin, id)
				ok(t, err)
				return seen
			}
			first := begin()
			tooLate := func() {
				if abortTransaction(t.Context(), admin, first) == nil {
					t.Error("a committed transaction was reported as aborted")
				}
			}
			ok(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
			x.comesToShow("CompleteCommit", "txn", "describe", id)
			tooLate()
			again, err := (&kmsg.EndTxnRequest{TransactionalID: id, ProducerID: first.ProducerID,
				ProducerEpoch: first.ProducerEpoch, Commit: true}).RequestWith(t.Context(), cl)
			ok(t, err)
			if err := kerr.ErrorForCode(again.ErrorCode); err != nil {
				t.Fatal("the commit, repeated as after a lost response:", err)
			}
			begin()
			tooLate()
			ok(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
		})
	}
}

// oldNode ignores every tag, and notes the keys of its requests.
type oldNode struct{ keys []int16 }

func (n *oldNode) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	n.keys = append(n.keys, req.Key())
	return req.ResponseKind(), nil
}

func TestTerminateFencesNobodyOnAnOldCoordinator(t *testing.T) {
	var node oldNode
	err := sendAbort(t.Context(), &node, &kmsg.InitProducerIDRequest{TransactionalID: new("pay")})
	if !errors.Is(err, errOldCoordinator) || slices.Contains(node.keys, kmsg.InitProducerID.Int16()) {
		t.Fatalf("%v after the requests %v", err, node.keys)
	}
}
