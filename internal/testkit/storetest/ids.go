package storetest

import (
	"fmt"
	"testing"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// TopicPay is the topic of FillRuns, and PayIDs the number of its records.
const (
	TopicPay = "pay"
	PayIDs   = 40
)

// TinyIDTables makes a store move message ids into runs as soon as a partition has a few.
func TinyIDTables(c *store.Config) { c.IDSizes = idmap.Sizes{FirstRun: 4, NextRun: 4} }

// FillRuns gives a store with TinyIDTables the topic TopicPay, whose first ids lie in several runs. Record n has the
// key, value and id "p" and n.
func (h *Home) FillRuns(t testing.TB) {
	t.Helper()
	set := map[string]string{"sekali.dedup.window.ms": "86400000", "internal.segment.bytes": "1024"}
	if err := h.Create(TopicPay, 1, set); err != nil {
		t.Fatal(err)
	}

	for n := range PayIDs {
		if !h.Pay(t, n) {
			t.Fatalf("the new record %d was dropped", n)
		}
		if n == 19 || n == 29 || n == 35 { // each run is smaller than the one before, so none is merged
			h.Tick(3)
		}
	}

	l, err := h.Log(TopicPay, 0)
	if err != nil || l.IDState().Runs < 2 {
		t.Fatalf("the ids are not in several runs: %v", err)
	}
}

// Pay sends record n of TopicPay, waits until it is durable, and reports whether it was stored or else dropped.
func (h *Home) Pay(t testing.TB, n int) (stored bool) {
	t.Helper()
	l, err := h.Log(TopicPay, 0)
	if err != nil {
		t.Fatal(err)
	}

	id, b := fmt.Append(nil, "p", n), batch.Builder{BaseTime: h.Clock.Wall()}
	b.Add(batch.Record{Key: id, Value: id, Headers: []batch.Header{{Key: "message-id", Value: id}}})
	in := plog.AppendIn{Batch: b.Done(0, -1, -1, -1), Version: 9}
	in.Checked, err = in.Batch.Validate(batch.Limits{Deep: true})
	if err != nil {
		t.Fatal(err)
	}

	out, err := l.Append(in)
	if err == nil {
		err = h.Wait(l, out.Until)
	}
	if err != nil {
		t.Fatalf("record %d: %v", n, err)
	}
	return out.Drops == nil
}
