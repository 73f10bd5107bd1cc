package queue

import (
	"bytes"
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/reset"
	"sekali/internal/vfs"
)

const inputFile = dataDir + "/" + input + "-0/00000000000000000000.log"

// playScene runs a script on one node whose queue has three payments. Workers then drain it under the usual checks.
func playScene(t *testing.T, script func(*world)) {
	inBubble(t, 0, func() *run {
		w := newWorld(0, 1)
		w.config.Store.WAL = false // every batch is in its segment file
		w.calm.Store(true)
		w.live([]*vfs.Mem{vfs.NewMem()}, func() {
			w.insist("set up the queue", w.setUp)
			w.write("pay-0", "pay-1", "pay-2")
			script(w)
			w.startWorkers()
		})
		return w.run
	})
}

func (w *world) write(values ...string) {
	for _, value := range values {
		w.insist("write an input", func(ctx context.Context, c client) error {
			record := front.Record{Value: []byte(value), Partition: new(int32(0))}
			_, err := c.Append(ctx, input, []front.Record{record}, front.AppendOptions{})
			return err
		})
	}
}

// overwrite changes bytes of inputFile.
func (w *world) overwrite(old, changed string) *process {
	p := w.machines[0].current()
	p.harm(func(disk *vfs.Mem) {
		content, err := vfs.ReadFile(disk, inputFile)
		w.must(err)
		f, err := disk.OpenFile(inputFile, os.O_RDWR, 0)
		if w.must(err); err == nil {
			_, err = f.WriteAt([]byte(changed), int64(bytes.Index(content, []byte(old))))
			w.must(errors.Join(err, f.Datasync(), f.Close()))
		}
	})
	return p
}

// Q6: a disk loses a record that the queue has finished, and a new record gets its offset.
func TestLostTailIsForgotten(t *testing.T) {
	playScene(t, func(w *world) {
		w.insist("finish the last record", func(ctx context.Context, c client) error {
			taken, err := c.Take(ctx, queueName, input, front.TakeOptions{MaxRecords: 3})
			if err != nil {
				return err
			}
			return c.Acknowledge(ctx, front.Accept, taken.Receipts[2])
		})
		w.overwrite("pay-2", "XXX-2").die(false)
		w.write("pay-3")
		if in := w.readAll(input, 1); len(in) != 3 || in[2].At.Offset != 2 {
			w.failf("the offset was not used again: %v", in)
		}
	})
}

// Q7: a record that could not be read is still delivered once it can.
func TestDamageIsNotSkipped(t *testing.T) {
	playScene(t, func(w *world) {
		shutDown(w.overwrite("pay-0", "XXX-0"), 0)
		w.insist("meet the damage", func(ctx context.Context, c client) error {
			if _, err := c.Take(ctx, queueName, input, front.TakeOptions{}); !errors.Is(err, front.ErrStorage) {
				w.failf("a take from a damaged batch ends with %v", err)
			}
			return nil
		})
		shutDown(w.overwrite("XXX-0", "pay-0"), 0)
	})
}

// The letter of a damaged record waits until it can have its copy, and holds up no other.
func TestDeadLetterWaitsForItsOriginal(t *testing.T) {
	playScene(t, func(w *world) {
		w.write("invalid-3", "invalid-4", "invalid-5")
		sendTo := func(topic string) {
			w.insist("configure the dead letters", func(ctx context.Context, c client) error {
				return c.ConfigureGroup(ctx, queueName, map[string]string{"errors.deadletterqueue.topic.name": topic})
			})
		}
		sendTo("dlq.missing")
		w.insist("reject three records", func(ctx context.Context, c client) error {
			taken, err := c.Take(ctx, queueName, input, front.TakeOptions{MaxRecords: 6})
			if err != nil {
				return err
			}
			return c.Acknowledge(ctx, front.Reject, taken.Receipts[3:]...)
		})
		shutDown(w.overwrite("invalid-4", "XXXXXXX-4"), 0)
		sendTo(deadLetters)
		time.Sleep(time.Minute)
		if letters := w.readAll(deadLetters, 1); len(letters) != 2 {
			w.failf("%d dead letters beside the damaged record, want 2", len(letters))
		}
		shutDown(w.overwrite("XXXXXXX-4", "invalid-4"), 0)
	})
}

// Q8: after a reset, the commit of an older claim would not finish its record.
func TestResetWaitsForAClaim(t *testing.T) {
	rewind := reset.Requests(share.Queue{Group: queueName, Partitions: []share.Progress{{TP: share.TP{Topic: input}}}})[0]
	playScene(t, func(w *world) {
		w.insist("commit across a reset", func(ctx context.Context, c client) error {
			k := &goWorker{client: c, transact: func(ctx context.Context, work func(*front.Tx) error) error {
				return c.Transact(ctx, func(tx *front.Tx) error {
					w.must(work(tx))
					time.Sleep(2 * lockTime)
					c.Leave() // so that only the claim is in the way
					resp, err := c.Request(ctx, rewind)
					if err == nil && !errors.Is(reset.Err(resp), kerr.NonEmptyGroup) {
						w.failf("a reset beside a claim ends with %v", reset.Err(resp))
					}
					return err
				})
			}}
			jobs, err := k.take(ctx, 1)
			if err != nil {
				return err
			}
			return k.commit(ctx, jobs, "Go")
		})
	})
}
