package replica

import (
	"cmp"
	"sync"
	"time"

	"sekali/internal/cluster"
)

// Bytes a second, unless configured.
const (
	// MoveRate is what a node sends, and what it receives, for replicas that a reassignment adds.
	MoveRate = 32 << 20
	seedRate = 64 << 20 // sent as images that replace a copy
)

// pauseMax is how soon a transfer that waits notices another rate.
const pauseMax = 200 * time.Millisecond

// class is a kind of transfer that shares one rate.
type class int

const (
	repair class = iota // an image that replaces a copy
	move                // for a replica that is being added
	listed              // for a replica that its topic lists as throttled
)

// budget names a pacer: of all that this node sends in a class, or of what it sends to one node.
type budget struct {
	class class
	to    int32 // NoNode: all
}

// limit is a rate that a transfer must keep.
type limit struct {
	budget
	rate int64
}

// throttle paces what the node sends to followers outside the ISR. The sender keeps the receiver's rate too, divided
// among the leaders that copy to it, so nothing piles up in the link. Any goroutine may call its methods.
type throttle struct {
	self     int32
	view     func() *cluster.View
	moveRate func() int64 // may be nil
	seedRate int64

	mu     sync.Mutex
	pacers map[budget]*pacer
	// Derived from one view.
	of    *cluster.View
	nodes map[int32]*nodeRates
}

// nodeRates is what a view says about copying to and from one node.
type nodeRates struct {
	sending, receiving int64 // Kafka's settings; 0: not set
	sources            int64 // leaders that copy to it; at least 1
}

func newThrottle(c *Config) *throttle {
	return &throttle{self: c.ID, view: c.View, moveRate: c.MoveRate, seedRate: cmp.Or(c.SeedRate, seedRate),
		pacers: map[budget]*pacer{}, nodes: map[int32]*nodeRates{}}
}

func (t *throttle) ratesOf(v *cluster.View, id int32) *nodeRates {
	if v != t.of {
		t.of = v
		clear(t.nodes)
	}
	if r := t.nodes[id]; r != nil {
		return r
	}

	leaders := map[int32]bool{}
	for p := range v.Partitions() {
		if p.Leader != cluster.NoNode && len(p.ISR) < len(p.Replicas) && p.HasReplica(id) && !p.InISR(id) {
			leaders[p.Leader] = true
		}
	}
	t.nodes[id] = &nodeRates{v.ThrottledRate(cluster.LeaderRateSetting, id),
		v.ThrottledRate(cluster.FollowerRateSetting, id), int64(max(len(leaders), 1))}
	return t.nodes[id]
}

// limits returns what holds for copying a partition to a node; a rate of 0 is no limit. Kafka's settings replace the
// defaults, so they can also speed a move up.
func (t *throttle) limits(tp TP, to int32, image bool) (out [2]limit) {
	v := t.view()
	all, one := &out[0], &out[1]
	// shared is this node's part of a receiver's rate. It never rounds a limit down to 0, which would lift it.
	shared := func(rate int64) int64 { return max(rate/t.ratesOf(v, to).sources, min(rate, 1)) }

	sending, receiving := v.Throttled(tp, t.self, to)
	if sending {
		*all = limit{budget{listed, cluster.NoNode}, t.ratesOf(v, t.self).sending}
	}
	if receiving {
		*one = limit{budget{listed, to}, shared(t.ratesOf(v, to).receiving)}
	}

	switch p := v.Partition(tp); {
	case all.rate > 0 || one.rate > 0:
	case p != nil && p.Adds(to):
		rate := int64(MoveRate)
		if t.moveRate != nil {
			rate = cmp.Or(t.moveRate(), rate)
		}
		*all, *one = limit{budget{move, cluster.NoNode}, rate}, limit{budget{move, to}, shared(rate)}
	case image:
		*all = limit{budget{repair, cluster.NoNode}, t.seedRate}
	}
	return out
}

// charge counts n bytes that were sent, and returns how long to wait before asking again; 0: more may be sent.
func (t *throttle) charge(tp TP, to int32, image bool, n int64, now time.Duration) (wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.limits(tp, to, image) {
		if l.rate == 0 {
			continue
		}
		if t.pacers[l.budget] == nil {
			t.pacers[l.budget] = new(pacer)
		}
		wait = max(wait, t.pacers[l.budget].charge(n, l.rate, now))
	}
	return wait
}

// pacer spreads bytes over time. It keeps bytes rather than a deadline, so another rate holds at once.
type pacer struct {
	debt float64 // sent ahead of the rate; below 0 by one tick's worth at most, so small files pass without a pause
	at   time.Duration
}

func (p *pacer) charge(n, rate int64, now time.Duration) time.Duration {
	now = max(now, p.at)
	// Time pays the debt off at the rate, and the new bytes add to it.
	p.debt = max(p.debt-float64(rate)*(now-p.at).Seconds(), -float64(rate)*tick.Seconds()) + float64(n)
	p.at = now

	if p.debt < 1 {
		return 0
	}
	return max(time.Duration(min(p.debt/float64(rate), pauseMax.Seconds())*float64(time.Second)), time.Microsecond)
}

// pause reports whether the throttle holds a follower that is behind back, and notes when the link is to ask again.
// A read that will be free does not wait for the debt of earlier ones, since retention does not wait either.
func (m *Manager) pause(k *link, p *partition, d *feed) bool {
	if d.stride > 0 && p.log.Offsets().End-d.credited >= d.stride {
		return false
	}

	wait := m.throttle.charge(p.tp, k.id, false, 0, m.cfg.Clock.Mono())
	if until := m.now + wait; wait > 0 && (len(k.paused) == 0 || until < k.pausedUntil) {
		k.pausedUntil = until
	}
	return wait > 0
}

// chargeRead counts a read for a follower that is behind. As much as was appended meanwhile is free: the throttle
// limits how fast the backlog shrinks, so a follower catches up under any load.
func (m *Manager) chargeRead(k *link, b *backlog) {
	d, t := &b.f.feed, b.tail
	offsets := t.next - t.from
	d.stride = offsets
	free := min(offsets, b.leader.Log.Offsets().End-d.credited)
	d.credited += free

	if free < offsets {
		n := float64(t.fetch.Size) * float64(offsets-free) / float64(offsets)
		m.throttle.charge(b.p.tp, k.id, false, int64(n), m.cfg.Clock.Mono())
	}
}
