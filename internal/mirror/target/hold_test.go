package target_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/batch"
	"sekali/coord"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/target"
)

// TestHoldLeavesNoDecisionInFlight holds a producer that commits without a pause.
func TestHoldLeavesNoDecisionInFlight(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, s *site) {
		var producer sync.WaitGroup
		defer producer.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		want(t, s.DB().EnsureTopic(ctx, "own", 1, nil), nil)
		writer, err := s.DB().Writer(ctx, "x")
		want(t, err, nil)
		topics, err := s.c.Topics(ctx)
		want(t, err, nil)
		log := target.Partition{Topic: engine.TxnTopic, Partition: coord.Partition("x", topics[engine.TxnTopic].Partitions)}
		committed := make(chan struct{})
		producer.Go(func() {
			for ctx.Err() == nil {
				if writer.Transact(t.Context(), func(tx *sekali.Tx) error {
					_, err := tx.Append(t.Context(), "own", sekali.Record{})
					return err
				}) == nil {
					select {
					case committed <- struct{}{}:
					default:
					}
				}
			}
		})
		for range 10 {
			<-committed
			want(t, settled(func() error { return s.heldRound(log) }), nil)
		}
	})
}

// heldRound requires that the last record before a hold is no decision, and that none follows until its release.
func (s *site) heldRound(log target.Partition) error {
	held, before, err := s.list(log.Topic, log.Partition, fronttag.Hold{Token: 1}.Attach)
	if !held || err != nil {
		return errors.New("no hold")
	}
	foreign, _, _ := s.list(log.Topic, log.Partition, fronttag.Hold{Token: 2, Release: true}.Attach)
	equal(s.t, foreign, false)
	page, err := s.c.Read(s.t.Context(), log, before.Offset-1, 1<<20)
	if held, _, _ = s.list(log.Topic, log.Partition, fronttag.Hold{Token: 1, Release: true}.Attach); !held || err != nil {
		return errors.New("the hold has not lasted")
	}
	for v, rest, err := batch.Next(page.Batches); err == nil; v, rest, err = batch.Next(rest) {
		want(s.t, v.Records(func(r batch.Record) error {
			var txn kmsg.TxnMetadataValue
			err := txn.ReadFrom(r.Value)
			if txn.State == kmsg.TransactionStatePrepareCommit {
				return errors.New("a decision is in flight")
			}
			return err
		}), nil)
	}
	return nil
}
