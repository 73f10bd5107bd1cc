package plog

import (
	"iter"
	"sync/atomic"
)

// Seen is the state of a log as a reader found it.
type Seen struct {
	Log                 *Log
	Epoch               int32 // the leader epoch; ignored unless the log is replicated
	Start, Stable, High int64
}

// Inbox collects the subscriptions whose logs have changed, so that a reader of many logs need not look at the others.
// Its methods may be called from any goroutine.
type Inbox struct {
	// Readable is called like Waiter.Fn when a subscribed log has more to read, loses its role or goes down. The
	// subscription is in the inbox by then.
	Readable func(error)

	top atomic.Pointer[Subscription]
}

// Subscription waits for one change of one log: of its offsets, of its role, or its going down. It enters its inbox
// before the change is visible to anyone, so a reader that starts after an acknowledgement finds it there.
type Subscription struct {
	Owner any // the subscriber's

	log      *Log
	inbox    *Inbox
	index    int           // in Log.subscribers, or -1; under Log.mu
	below    *Subscription // in the inbox
	readable Waiter
}

// Subscribe returns a subscription to the next change after seen. It returns nil if the log has changed already, or is
// locked and may be about to. With committed, only a rise of the stable offset counts as more to read.
func (in *Inbox) Subscribe(seen Seen, committed bool, owner any) *Subscription {
	l := seen.Log
	if !l.mu.TryLock() {
		return nil
	}
	defer l.mu.Unlock()

	at := Tiered(l).Offsets()
	if at.Start != seen.Start || at.Stable != seen.Stable || at.High != seen.High || l.Err() != nil {
		return nil
	}
	if l.rep != nil && !l.rep.role.Load().leads(seen.Epoch) && !AdmitsReaders(l, seen.Epoch) {
		return nil
	}

	s := &Subscription{Owner: owner, log: l, inbox: in, index: len(l.subscribers)}
	l.subscribers = append(l.subscribers, s)
	s.readable.Fn = in.Readable
	if committed {
		l.arm(&l.stableWait, at.Stable, &s.readable)
	} else {
		l.arm(&l.highWait, at.High, &s.readable)
	}
	return s
}

// Take empties the inbox. A subscription that it yields may still call Readable until it is canceled.
func (in *Inbox) Take() iter.Seq[*Subscription] {
	return func(yield func(*Subscription) bool) {
		for s := in.top.Swap(nil); s != nil && yield(s); {
			s = s.below
		}
	}
}

// Cancel ends a subscription. It may be in the inbox already, and a call of Readable may be under way.
func (s *Subscription) Cancel() {
	l := s.log
	if !l.cancel(&s.readable) {
		return // whatever fired the waiter has delivered the subscription first
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.subscribers.remove(s)
}

// subscribers are the subscriptions that wait for a change of one log; under Log.mu.
type subscribers []*Subscription

func (all *subscribers) remove(s *Subscription) {
	if s.index < 0 {
		return
	}
	list, last := *all, len(*all)-1
	list[last].index = s.index
	list[s.index] = list[last]
	list[last], s.index = nil, -1
	*all = list[:last]
}

// deliver moves every subscription into its inbox. It comes before the change is stored.
func (all *subscribers) deliver() {
	for _, s := range *all {
		// Push the subscription on the inbox's stack, which other logs push on too.
		s.index, s.below = -1, nil
		for !s.inbox.top.CompareAndSwap(s.below, s) {
			s.below = s.inbox.top.Load()
		}
	}
	clear(*all)
	*all = (*all)[:0]
}
