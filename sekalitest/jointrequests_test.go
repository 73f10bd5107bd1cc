package sekalitest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

// transact runs a transaction with the client behind the Go API and /v1/writes.
func (d *desk) transact(fn func(*front.Tx) error) error {
	d.t.Helper()
	client, err := front.Connect(d.ctx, front.Remote{Addrs: d.Addrs(), Dial: d.DialContext})
	d.must(err)
	defer client.Close()

	writer, err := client.As(front.Owner).Writer(d.ctx, "joint", time.Minute)
	d.must(err)
	return writer.Transact(d.ctx, fn)
}

func TestARoundWritesManyTopicsAtOnce(t *testing.T) {
	var names []string
	var topics []sekalitest.Option
	for i := range 12 {
		names = append(names, fmt.Sprint("customer", i))
		topics = append(topics, sekalitest.Topic(names[i], 1))
	}

	inBubble(t, func(d *desk) {
		d.ensure()
		d.Inject(sekalitest.Rule{Times: -1, Do: sekalitest.Delay(600 * time.Millisecond)}) // two in a row would end a round
		d.behindARound(names, func(job *sekali.Job) {
			if topic := string(job.Value); topic != "first" {
				job.Append(topic, sekali.Record{})
			}
		})

		d.settled(0, 0)
		for _, topic := range names {
			if got := d.Records(topic); len(got) != 1 || got[0].At.Offset != 0 {
				t.Errorf("%s has %+v, want one record behind no aborted one", topic, got)
			}
		}
	}, topics...)
}

func TestJointWritesKeepTheirOrderThroughRetries(t *testing.T) {
	write := func(topic, keys string) front.Write {
		w := front.Write{Topic: topic}
		for _, key := range []byte(keys) {
			w.Records = append(w.Records, front.Record{Key: []byte{key}, Value: make([]byte, 600)})
		}
		return w
	}

	inBubble(t, func(d *desk) {
		d.LoseAcks(2)
		d.Inject(sekalitest.Rule{Skip: 1, Do: sekalitest.Refuse(kerr.NotLeaderForPartition.Code)})

		var results [][]front.Result
		writes := []front.Write{write("small", "abc"), write("large", "de"), write("out", ""), write("small", "f")}
		d.must(d.transact(func(tx *front.Tx) (err error) {
			results, _, err = tx.AppendAll(d.ctx, writes, true)
			return err
		}))

		var offsets []int64
		for _, r := range slices.Concat(results...) {
			offsets = append(offsets, r.Offset)
		}
		if !slices.Equal(offsets, []int64{0, 1, 2, 0, 1, 3}) {
			t.Errorf("the results have the offsets %v", offsets)
		}

		// The broker rejects a record without a key in a compacted topic.
		writes = []front.Write{write("small", "x"), {Topic: "large", Records: []front.Record{{}}}}
		d.fails(d.transact(func(tx *front.Tx) error {
			if _, failed, _ := tx.AppendAll(d.ctx, writes, true); failed != 1 {
				t.Errorf("write %d has the error", failed)
			}
			return nil
		}), front.ErrRejected)

		keys := ""
		for _, r := range append(d.Records("small"), d.Records("large")...) {
			keys += string(r.Key)
		}
		if keys != "abcfde" {
			t.Errorf("the topics have the keys %s", keys)
		}
	}, sekalitest.Topic("small", 1, "max.message.bytes=1000"), sekalitest.Topic("large", 1, "cleanup.policy=compact"))
}

func TestTheOffsetsOfAGroupShareARequest(t *testing.T) {
	move := func(topic string, partition int32, from, to int64) front.Advance {
		return front.Advance{Group: "g", From: front.Position{Topic: topic, Partition: partition, Offset: from},
			To: front.Position{Topic: topic, Partition: partition, Offset: to}}
	}

	inBubble(t, func(d *desk) {
		for _, p := range []sekali.Position{{Topic: "in"}, {Topic: "in", Partition: 1}, {Topic: "out"}} {
			_, err := d.db.AppendAt(d.ctx, p, make([]sekali.Record, 7)...)
			d.must(err)
		}

		d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Times: -1, Do: sekalitest.Delay(time.Second)})
		var failed, requests int
		advance := func(all ...front.Advance) error {
			return d.transact(func(tx *front.Tx) (err error) {
				began := time.Now()
				failed, err = tx.AdvanceAll(d.ctx, all)
				requests = int(time.Since(began) / time.Second)
				return err
			})
		}

		d.must(advance(move("in", 0, -1, 1), move("out", 0, -1, 2), move("in", 1, -1, 3)))
		if requests != 1 {
			t.Errorf("three offsets took %d requests", requests)
		}

		d.fails(advance(move("in", 0, 1, 5), move("out", 0, 0, 5), move("in", 1, 3, 5)), front.ErrMoved)
		if failed != 1 {
			t.Errorf("offset %d has the error", failed)
		}

		// That has moved nothing, and a partition may be named twice.
		d.must(advance(move("in", 0, 1, 5), move("out", 0, 2, 5), move("in", 1, 3, 5), move("in", 0, 5, 6)))
		d.must(advance(move("in", 0, 6, 7)))
	})
}
