package storetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// HomeDir is the data directory of a Home, and HomeWall its time at the start, in Unix milliseconds.
const (
	HomeDir  = "/data"
	HomeWall = 1_700_000_000_000
)

// Home is one start of a store on a file system, by simulated time.
type Home struct {
	*Opened
	FS    vfs.FS
	Clock *clock.Sim
	Seqs  map[string]int32 // next sequence by partition and producer
	Wall  int64            // timestamp of the last batch
}

// OpenHome starts a store in HomeDir. After an error the Home has no store and holds nothing.
func OpenHome(fs vfs.FS, edit ...func(*store.Config)) (h *Home, err error) {
	h = &Home{FS: fs, Clock: clock.NewSim(HomeWall), Seqs: map[string]int32{}, Wall: HomeWall}
	c := store.Config{Dir: HomeDir, FS: fs, Clock: h.Clock, ProducerExpire: 24 * time.Hour}
	for _, fn := range edit {
		fn(&c)
	}
	h.Opened, err = Open(c)
	return h, err
}

// MustOpenHome is OpenHome that fails the test on an error.
func MustOpenHome(t testing.TB, fs vfs.FS, edit ...func(*store.Config)) *Home {
	t.Helper()
	h, err := OpenHome(fs, edit...)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// MustClose is Close that fails the test on an error.
func (h *Home) MustClose(t testing.TB) {
	t.Helper()
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
}

// Abandon lets a dead process go: its files fail, and so does its stop.
func (h *Home) Abandon() { _ = h.Close() }

// Tick lets seconds pass, one housekeeping each.
func (h *Home) Tick(seconds int) {
	for range seconds {
		h.Clock.Advance(time.Second)
		h.Store.Tick()
	}
}

// Create makes a topic with the given settings.
func (h *Home) Create(name string, partitions int32, set map[string]string) error {
	c, err := store.ParseTopic(set, h.Store.Defaults())
	if err != nil {
		return err
	}
	_, err = h.Store.CreateTopics(store.NewTopic{Name: name, Partitions: partitions, Config: c})
	return err
}

// Log is the log of one partition.
func (h *Home) Log(name string, n int32) (*plog.Log, error) {
	return h.Store.Partition(store.TP{Topic: name, Partition: n})
}

// Put appends one batch of n records of a producer and waits until it is durable. pid -1 is a plain one.
func (h *Home) Put(name string, n int32, pid int64, epoch int16, attrs batch.Attrs, values ...string) (base int64,
	err error) {
	l, err := h.Log(name, n)
	if err != nil {
		return -1, err
	}
	key := fmt.Sprintf("%s-%d/%d/%d", name, n, pid, epoch)
	seq := h.Seqs[key]
	if pid < 0 {
		epoch, seq = -1, -1
	}
	h.Wall += 7
	b := batch.Builder{BaseTime: h.Wall}
	for i, v := range values {
		b.Add(batch.Record{TimeDelta: int64(i % 3), Key: []byte(fmt.Sprint("k", i)), Value: []byte(v),
			Headers: []batch.Header{{Key: "h", Value: nil}}})
	}
	v := b.Done(attrs, pid, epoch, seq)
	checked, err := v.Validate(batch.Limits{Deep: true, AllowZstd: true})
	if err != nil {
		return -1, err
	}
	in := plog.AppendIn{Batch: v, Checked: checked, Version: 9}
	out, err := l.Append(in)
	var rejected *plog.RejectError
	if errors.As(err, &rejected) && rejected.Decision.Guard != 0 {
		in.Guard = rejected.Decision.Guard
		out, err = l.Append(in)
	}
	if err != nil {
		return -1, err
	}
	h.Seqs[key] = batch.SeqAdd(seq, int32(len(values)))
	return out.Base, h.Wait(l, out.Until)
}

// Wait returns when the log is durable up to an offset.
func (h *Home) Wait(l *plog.Log, until int64) error {
	done := make(chan error, 1)
	l.AfterDurable(until, &plog.Waiter{Fn: func(err error) { done <- err }})
	return <-done
}

// End writes the marker of a transaction.
func (h *Home) End(name string, n int32, pid int64, epoch int16, commit bool) error {
	l, err := h.Log(name, n)
	if err != nil {
		return err
	}
	h.Wall += 7
	out, err := l.AppendMarker(0, batch.Marker{PID: pid, Epoch: epoch, CoordEpoch: 3, Commit: commit, Time: h.Wall}, false)
	if err != nil {
		return err
	}
	return h.Wait(l, out.Until)
}

// Topics of a furnished home.
const (
	TopicOrders = "orders" // two partitions, several segments, all codecs, idempotent and plain producers
	TopicTxn    = "bank"   // transactions, committed and aborted, in several segments
	TopicStamp  = "stamps" // LogAppendTime
	TopicTrim   = "trim"   // its head was deleted by DeleteRecords and by retention
	TopicEmpty  = "empty"  // never written
)

// Pad is filler for record values.
var Pad = strings.Repeat("0123456789abcdef", 16)

// Furnish fills a directory with all that logs can hold. It stops at the first error, as a process that dies does.
func (h *Home) Furnish() error {
	small := func(extra ...string) map[string]string {
		set := map[string]string{"internal.segment.bytes": "4096", "index.interval.bytes": "400", "retention.ms": "-1"}
		for i := 0; i+1 < len(extra); i += 2 {
			set[extra[i]] = extra[i+1]
		}
		return set
	}
	for _, topic := range []struct {
		name  string
		parts int32
		set   map[string]string
	}{
		{TopicOrders, 2, small()}, {TopicTxn, 1, small()}, {TopicStamp, 1, small("message.timestamp.type", "LogAppendTime")},
		{TopicTrim, 1, small("retention.bytes", "14000", "cleanup.policy", "delete")}, {TopicEmpty, 1, nil},
		{"gone", 1, nil},
	} {
		if err := h.Create(topic.name, topic.parts, topic.set); err != nil {
			return err
		}
	}
	for _, part := range []func() error{h.FillOrders, h.FillTxn, h.FillStamps, h.FillTrim} {
		if err := part(); err != nil {
			return err
		}
		h.Tick(2)
	}
	if _, err := h.Put("gone", 0, 1, 0, 0, "x"); err != nil {
		return err
	}
	t, ok := h.Store.Catalog().ByName["gone"]
	if !ok {
		return errors.New("no topic to delete")
	}
	return h.Store.DeleteTopic(t.ID, nil)
}

// Values makes n values of some size.
func Values(tag string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprint(tag, "/", i, " ", Pad[:(i*37)%len(Pad)]))
	}
	return out
}

// FillOrders writes the records of TopicOrders.
func (h *Home) FillOrders() error {
	for i := range 140 {
		codec := batch.Attrs(i % 5)
		pid := int64(i%4) - 1
		if _, err := h.Put(TopicOrders, int32(i%2), pid, int16(max(0, i/100)), codec, Values(fmt.Sprint("o", i),
			1+i%7)...); err != nil {
			return err
		}
		if i == 60 {
			h.Tick(70) // a snapshot and a recovery point in the middle
		}
	}
	return nil
}

// FillTxn writes the records of TopicTxn.
func (h *Home) FillTxn() error {
	for i := range 40 {
		pid := int64(100 + i%3)
		if _, err := h.Put(TopicTxn, 0, pid, 0, batch.AttrTransactional|batch.Attrs(i%5), Values(fmt.Sprint("t", i),
			3)...); err != nil {
			return err
		}
		if _, err := h.Put(TopicTxn, 0, 200, 0, 0, Values(fmt.Sprint("p", i), 2)...); err != nil {
			return err
		}
		if i%3 == 2 { // three transactions overlap
			for k := range int64(3) {
				if i == 38 && k == 1 {
					continue // stays open
				}
				if err := h.End(TopicTxn, 0, 100+k, 0, (int(k)+i)%4 == 0); err != nil {
					return err
				}
			}
		}
		if i == 20 {
			h.Tick(70)
		}
	}
	return nil
}

// FillStamps writes the records of TopicStamp.
func (h *Home) FillStamps() error {
	for i := range 60 {
		h.Clock.Advance(5 * time.Millisecond)
		if _, err := h.Put(TopicStamp, 0, 7, 0, batch.Attrs(i%5), Values(fmt.Sprint("s", i), 4)...); err != nil {
			return err
		}
	}
	return nil
}

// FillTrim writes the records of TopicTrim and deletes its head.
func (h *Home) FillTrim() error {
	for i := range 160 {
		if _, err := h.Put(TopicTrim, 0, int64(i%5), 0, 0, Values(fmt.Sprint("r", i), 4)...); err != nil {
			return err
		}
		if i%40 == 39 {
			h.Tick(70)
		}
	}
	l, err := h.Log(TopicTrim, 0)
	if err != nil {
		return err
	}
	return l.DeleteBefore(l.Offsets().End - 60)
}
