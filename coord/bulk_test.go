package coord

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/batch"
)

// fakeBulkSink is a fakeSink that notes how many markers come in each call.
type fakeBulkSink struct {
	*fakeSink
	calls []int // partitions of each
}

func (k *fakeBulkSink) Markers(tps []TP, m batch.Marker, redo bool, done func(int, error)) {
	k.calls = append(k.calls, len(tps))
	k.fakeSink.Markers(tps, m, redo, done)
}

// Of markers sent in bulk, only those that failed are still listed and sent again.
func TestBulkMarkersFailOneByOne(t *testing.T) {
	r := newRig(t)
	bulk := &fakeBulkSink{fakeSink: r.sink}
	r.c.sink = bulk
	var tps []TP
	for i := range int32(markersAtOnce + 8) {
		tps = append(tps, tp("a", i))
	}
	failing := []TP{tps[3], tps[markersAtOnce+5]}
	for _, p := range failing {
		r.sink.fail[p] = []error{errors.New("no space")}
	}
	r.sink.fail[tps[markersAtOnce]] = []error{ErrGone}
	at := r.fresh("x")
	r.add("x", at, 2, tps...)
	ended := r.end("x", at, 2, true)
	ended.wantNone(t)
	if left := r.s.entries["x"].info().TPs; !slices.Equal(left, failing) {
		t.Errorf("waiting for %v, want %v", left, failing)
	}

	r.tick(time.Second)
	ended.wantOut(t, at.PID, 1)
	if want := []int{markersAtOnce, 8, 1, 1}; !slices.Equal(bulk.calls, want) {
		t.Fatalf("calls with %v partitions, want %v", bulk.calls, want)
	}
	for i, m := range r.sink.markers()[len(tps):] {
		if m.tp != failing[i] || !m.redo {
			t.Errorf("sent again: %v with redo %v, want %v with redo", m.tp, m.redo, failing[i])
		}
	}
	if state := r.state("x").state; state != CompleteCommit {
		t.Errorf("state %v", state)
	}
}

// Flushes and the deletion of a topic may settle the same partitions at once. Exactly one of them finishes.
func TestOneSettlesLast(t *testing.T) {
	const partitions = 8
	for range 2000 {
		comp := &completion{tps: make([]TP, partitions), settled: make([]atomic.Bool, partitions)}
		comp.left.Store(partitions)
		var lasts atomic.Int32
		var wg sync.WaitGroup
		for first := range 3 {
			wg.Go(func() {
				for i := range partitions {
					if !comp.settle((3*first + i) % partitions) {
						continue
					}
					lasts.Add(1)
					if left := comp.waiting(); len(left) > 0 {
						t.Errorf("the last one leaves %d partitions", len(left))
					}
				}
			})
		}
		wg.Wait()
		if n := lasts.Load(); n != 1 {
			t.Fatalf("%d calls were the last", n)
		}
	}
}
