package sekalitest_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"

	"sekali"
	"sekali/sekalitest"
)

// Each function works with 500 records in a transaction, and meets a limit of the broker with 1,000.
func TestGrowthEndsNoWorker(t *testing.T) {
	t.Parallel()
	for name, fn := range map[string]processFunc{
		"one record for all": func(_ context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			tx.Add("small", sekali.Record{Value: noise(10 * len(in))})
			return nil
		},
		"message ids": func(_ context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			for _, r := range in {
				tx.Add("ids", sekali.Record{ID: string(r.Value)})
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := openBank(t, sekalitest.Topic("small", 1, "max.message.bytes=6000"), sekalitest.Topic("ids", 1,
				"sekali.dedup.window.ms=600000", "sekali.dedup.max.ids=600", "sekali.dedup.when.full=forget"))
			b.order(5000, 0)

			b.work(sekali.ProcessOptions{}, func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
				for _, r := range in {
					tx.Add("ledger", sekali.Record{Value: r.Value})
				}
				return fn(ctx, tx, in)
			})

			entries := b.ledger()
			if len(entries) != 5000 {
				t.Fatalf("the ledger has %d entries", len(entries))
			}
			for n, entry := range entries {
				if string(entry.Value) != fmt.Sprint(n) {
					t.Fatalf("entry %d is %q", n, entry.Value)
				}
			}
		})
	}
}

// noise returns bytes that no compression shortens.
func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // it never fails
	return b
}

// The worker is busy with a record that fills a response, and has not yet looked at the next response. That has a
// record which the restore loses, at the offset where the worker then goes on.
func TestWorkerDropsAResponseFromBeforeARestore(t *testing.T) {
	b, stalled, release := openBank(t), make(chan struct{}), make(chan struct{})
	client, backup, restore := b.restorable()
	large := func(transfer string) {
		b.sent["0"] = append(b.sent["0"], transfer)
		_, err := b.db.Append(b.ctx, "in", sekali.Record{Key: []byte("0"), Value: []byte(transfer),
			Partition: new(int32(0)), Headers: []sekali.Header{{Name: "padding", Value: noise(700 << 10)}}})
		b.must(err)
	}
	large("mint ana 1")
	backup()
	large("mint lost 1")

	stall := sync.OnceFunc(func() {
		close(stalled)
		<-release
	})
	b.start(client, withState, func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
		stall()
		return book(ctx, tx, in)
	})

	<-stalled
	func() {
		defer close(release)
		restore()
		_, stop := b.start(b.db, withState, book)
		b.ledger()
		stop()
		b.transfer(0, mint, "budi", 2)
	}()
	b.balanced()
}
