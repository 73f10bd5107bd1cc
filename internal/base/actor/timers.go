package actor

import (
	"container/heap"
	"sync/atomic"
	"time"
)

// Timer is one function that is due later.
type Timer struct {
	at    time.Duration
	seq   uint64 // of two with the same time the older one fires first
	fn    func()
	index int // in the heap; -1: fired or stopped
}

// FiresBy reports whether t is still armed and due no later than at. A nil timer is not.
func (t *Timer) FiresBy(at time.Duration) bool { return t != nil && t.index >= 0 && t.at <= at }

// Timers orders functions by their monotonic time. It has no clock and no goroutine: the owner's tick takes what is
// due. The zero value is empty. Only the functions of one Queue may use it, except for Due.
type Timers struct {
	heap timerHeap
	seq  uint64
	next atomic.Int64 // the earliest time plus one; 0: no timer
}

// At arms a timer for fn.
func (ts *Timers) At(at time.Duration, fn func()) *Timer {
	ts.seq++
	t := &Timer{at: at, seq: ts.seq, fn: fn}
	heap.Push(&ts.heap, t)
	ts.publish()
	return t
}

// Stop disarms t, which may be nil, fired or stopped.
func (ts *Timers) Stop(t *Timer) {
	if t == nil || t.index < 0 {
		return
	}
	heap.Remove(&ts.heap, t.index)
	ts.publish()
}

// FireNext runs the earliest timer if it is due at now, and reports whether it did.
func (ts *Timers) FireNext(now time.Duration) bool {
	if len(ts.heap) == 0 || ts.heap[0].at > now {
		return false
	}

	t := ts.heap[0]
	ts.Stop(t)
	t.fn()
	return true
}

// Clear disarms all timers.
func (ts *Timers) Clear() {
	for len(ts.heap) > 0 {
		ts.Stop(ts.heap[len(ts.heap)-1])
	}
}

// Len is the number of armed timers.
func (ts *Timers) Len() int { return len(ts.heap) }

// Due reports whether a timer is due at now. Any goroutine may call it.
func (ts *Timers) Due(now time.Duration) bool {
	next := ts.next.Load()
	return next != 0 && next-1 <= int64(now)
}

func (ts *Timers) publish() {
	if len(ts.heap) == 0 {
		ts.next.Store(0)
		return
	}
	ts.next.Store(int64(max(ts.heap[0].at, 0)) + 1)
}

// timerHeap implements heap.Interface.
type timerHeap []*Timer

func (h timerHeap) Len() int { return len(h) }

func (h timerHeap) Less(i, j int) bool {
	if h[i].at != h[j].at {
		return h[i].at < h[j].at
	}
	return h[i].seq < h[j].seq
}

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *timerHeap) Push(x any) {
	t := x.(*Timer)
	t.index = len(*h)
	*h = append(*h, t)
}

func (h *timerHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	t.index = -1
	return t
}
