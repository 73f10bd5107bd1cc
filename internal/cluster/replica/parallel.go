package replica

import (
	"runtime"
	"sync"
	"sync/atomic"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

// Moving batches into and out of logs is most of what a busy manager does, and about a third of its node's work. A pass
// therefore gathers both kinds and spreads them over the cores. The manager waits meanwhile and each partition goes to
// one goroutine, so its state needs no lock.

const (
	// callBytes is the fixed cost of an append or a read, as a number of bytes that cost the same.
	callBytes = 8 << 10
	// shareBytes is the least work that is worth another goroutine.
	shareBytes = 128 << 10
	// gatheredMax bounds the bytes that wait to be appended or sent until others have been dealt with.
	gatheredMax = 8 << 20
)

// spread calls fn with 0 to n-1, on as many goroutines as the cost in bytes justifies. A goroutine stops when fn
// returns false. spread returns after all calls with their number; they had the lowest arguments.
func spread(n, cost int, fn func(i int) (more bool)) int {
	if n < 2 || cost < 2*shareBytes {
		for i := range n {
			if !fn(i) {
				return i + 1
			}
		}
		return n
	}

	s := &shared{n: n, fn: fn}
	var helpers sync.WaitGroup
	for range min(n, cost/shareBytes, runtime.GOMAXPROCS(0)) - 1 {
		helpers.Go(s.work)
	}
	s.work()
	helpers.Wait()
	return min(int(s.next.Load()), n)
}

// shared is the calls of one spread.
type shared struct {
	n    int
	fn   func(int) bool
	next atomic.Int64
}

func (s *shared) work() {
	for {
		i := int(s.next.Add(1)) - 1
		if i >= s.n || !s.fn(i) {
			return
		}
	}
}

// arrivals is the batches that were received in this pass and are not appended yet.
type arrivals struct {
	partitions    []*partition // each has its entries in follower.arrived
	messages      []*peer.Replication
	entries, cost int
}

func (a *arrivals) add(p *partition, b *peer.Batches) {
	if len(p.follow.arrived) == 0 {
		a.partitions = append(a.partitions, p)
	}
	p.follow.arrived = append(p.follow.arrived, b)
	a.entries++
	for _, part := range b.Parts {
		a.cost += callBytes + len(part)
	}
}

// onlyStreams reports whether a message has nothing for the manager that could look at a follower or change one, apart
// from batches.
func onlyStreams(r *peer.Replication) bool {
	return len(r.Follows)+len(r.Refused)+len(r.Diverged)+len(r.Seeds)+len(r.Confirms)+len(r.Positions)+
		len(r.SeedRequests)+len(r.SeedChunks)+len(r.SeedAcks)+len(r.SeedEnds) == 0
}

// storeArrivals appends what has arrived, within one commit round. It comes before anything else that concerns a
// follower, so the outcome is that of handling each entry as it came.
func (m *Manager) storeArrivals() {
	a := &m.arrivals
	if a.entries > 1 {
		m.cfg.Store.Expect()
		defer m.cfg.Store.Arrived()
	}

	if a.entries > 0 {
		spread(len(a.partitions), a.cost, func(i int) bool {
			p := a.partitions[i]
			for _, b := range p.follow.arrived {
				p.follow.storeErr = m.storeBatches(p, b)
				if p.follow.storeErr != nil {
					break
				}
			}
			return true
		})
	}

	for _, p := range a.partitions {
		f := p.follow
		f.arrived = emptied(f.arrived)
		if f.storeErr != nil {
			m.storeFailed(p, f.storeErr)
		}
	}
	for _, r := range a.messages {
		r.Done()
	}
	*a = arrivals{partitions: emptied(a.partitions), messages: emptied(a.messages)}
}

func emptied[T any](list []T) []T {
	clear(list)
	return list[:0]
}

// departure is a leader that was stepped in this pass and has batches for a follower.
type departure struct {
	p    *partition
	at   plog.Position
	tail *tail
}

// awaitedFrom returns an offset from which a follower that commits wait for can be sent batches now.
func (m *Manager) awaitedFrom(p *partition, at plog.Position) (from int64, ok bool) {
	for _, f := range p.lead.followers {
		d := &f.feed
		if f.session != 0 && d.next < at.End && !d.waiting && p.lead.counts(f) && d.link.unacked[live] < m.windows[live] {
			return d.next, true
		}
	}
	return 0, false
}

// feedInPass feeds a leader's followers: at once, or with feedDepartures if that takes a read. That needs a session,
// which a new leader lacks, so departures come only from the steps of a pass, during which no role ends.
func (m *Manager) feedInPass(p *partition, at plog.Position) {
	if _, ok := m.awaitedFrom(p, at); ok {
		m.departures = append(m.departures, departure{p: p, at: at})
	} else {
		m.feed(p, at, nil)
	}
}

func (m *Manager) feedDepartures() {
	for rest := m.departures; len(rest) > 0; {
		n := m.readDepartures(rest)
		for _, d := range rest[:n] {
			m.feed(d.p, d.at, d.tail)
		}
		rest = rest[n:]
	}
	m.departures = emptied(m.departures)
}

// readDepartures reads for the first departures, and returns for how many. A read that fails is repeated by feed, which
// handles the error.
func (m *Manager) readDepartures(all []departure) int {
	cost := 0
	for i := 0; i < len(all) && cost < gatheredMax; i++ {
		cost += callBytes + all[i].p.lead.lastRead
	}

	var bytes atomic.Int64
	return spread(len(all), cost, func(i int) bool {
		d, t := &all[i], all[i].p.lead
		if from, ok := m.awaitedFrom(d.p, d.at); ok {
			d.tail, _ = readTail(t.shown, from)
		}
		if d.tail == nil {
			return true
		}

		t.lastRead = d.tail.fetch.Size
		return bytes.Add(int64(t.lastRead)) < gatheredMax
	})
}
