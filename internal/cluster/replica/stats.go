package replica

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
)

// Stats is the gauges and counters of a Manager.
type Stats struct {
	Leaders, Followers, Seeding int64 // replicas in each role at present

	BytesSent, BytesReceived, FramesSent    int64 // of batches
	Truncations, TruncationsRejected        int64 // rejected: it would have cut committed records
	Seeds, SeedBytesSent, SeedBytesReceived int64 // seeds: images received whole
	ShrinksLink, ShrinksStall, ShrinksLag   int64 // removals from an ISR that were proposed, by cause
	Expands                                 int64 // admissions that were proposed
	Resignations, ConfirmRounds             int64
}

type counters struct {
	leaders, followers, seeding             atomic.Int64
	bytesSent, bytesReceived, framesSent    atomic.Int64
	truncations, truncationsRejected        atomic.Int64
	seeds, seedBytesSent, seedBytesReceived atomic.Int64
	shrinks                                 [causes]atomic.Int64
	expands, resignations, confirmRounds    atomic.Int64
}

// Stats returns the present values.
func (m *Manager) Stats() Stats {
	c := &m.count
	return Stats{
		Leaders: c.leaders.Load(), Followers: c.followers.Load(), Seeding: c.seeding.Load(),
		BytesSent: c.bytesSent.Load(), BytesReceived: c.bytesReceived.Load(), FramesSent: c.framesSent.Load(),
		Truncations: c.truncations.Load(), TruncationsRejected: c.truncationsRejected.Load(),
		Seeds: c.seeds.Load(), SeedBytesSent: c.seedBytesSent.Load(), SeedBytesReceived: c.seedBytesReceived.Load(),
		ShrinksLink: c.shrinks[unreachable].Load(), ShrinksStall: c.shrinks[stalled].Load(),
		ShrinksLag: c.shrinks[lagging].Load(), Expands: c.expands.Load(),
		Resignations: c.resignations.Load(), ConfirmRounds: c.confirmRounds.Load(),
	}
}

// Lag is how far one follower of a partition trails this node.
type Lag struct {
	TP      TP
	Topic   string
	Node    int32
	InSync  bool
	Offsets int64         // the leader's end less the follower's latest acknowledgement, or what it had when last in sync
	Behind  time.Duration // for how long it has lacked what the leader had
	// For a replica that a reassignment adds: the bytes of the leader's log, and an estimate of those still to be copied.
	Size, Left int64
}

// Lags lists the followers of all partitions that the node leads, by topic, partition and node. It waits for the
// manager's goroutine, and returns nil if that does not run.
func (m *Manager) Lags() []Lag {
	m.mu.Lock()
	started := m.started
	m.mu.Unlock()

	result := make(chan []Lag, 1)
	if !started || !m.call(func() { result <- m.lags() }) {
		return nil
	}

	out := <-result
	slices.SortFunc(out, func(a, b Lag) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.TP.Partition, b.TP.Partition), cmp.Compare(a.Node, b.Node))
	})
	return out
}

// noteReached runs before the partition's key changes to next. A new leader never hears from a node that is down, and
// can tell its lag only from what it has seen itself while both were in sync.
func (p *partition) noteReached(next *cluster.Partition) {
	if p.key == nil || p.log == nil {
		return
	}
	if p.reached == nil {
		p.reached = map[int32]int64{}
	}

	at := p.log.Offsets()
	for _, id := range p.key.Replicas {
		switch {
		case !next.HasReplica(id) || slices.Contains(next.Damaged, id):
			delete(p.reached, id)
		case !p.key.InISR(id): // it stays where it was
		case id == p.key.Leader: // this copy came from it
			p.reached[id] = at.End
		case p.highIsCurrent(at):
			p.reached[id] = max(p.reached[id], at.High)
		default:
			delete(p.reached, id)
		}
	}
}

// highIsCurrent is false while the high watermark may be a stored one, which a crash leaves far behind.
func (p *partition) highIsCurrent(at plog.Offsets) bool {
	if p.lead != nil {
		return at.High >= p.lead.start
	}
	return p.follow != nil && p.follow.phase == streaming
}

// heldBy returns the offset below which a follower has the leader's records. One that this node knows nothing of
// is taken to lack only those of the leader's epoch, which it certainly does.
func (p *partition) heldBy(f *progress, at plog.Offsets) int64 {
	id := f.node.id
	reached, seen := p.reached[id]
	beginsEmpty := p.key.Adds(id) || slices.Contains(p.key.Damaged, id)

	offset := max(f.needs, at.Start)
	switch {
	case p.key.InISR(id) && (f.fetched || p.highIsCurrent(at)):
		return max(offset, at.High)
	case f.fetched || beginsEmpty:
		return offset
	case seen:
		return max(offset, min(reached, p.lead.start))
	}
	return max(offset, p.lead.start)
}

func (m *Manager) lags() (out []Lag) {
	for _, p := range m.partitions {
		if p.lead == nil {
			continue
		}

		at := p.log.Offsets()
		for _, f := range p.lead.followers {
			lag := Lag{TP: p.tp, Topic: p.place.Topic, Node: f.node.id, InSync: p.key.InISR(f.node.id)}
			lag.Offsets = at.End - p.heldBy(f, at)
			lag.Behind = m.now - min(f.behindSince, m.now)
			if p.key.Adds(lag.Node) {
				lag.Size = p.log.Size() + p.log.IDState().RunBytes
				lag.Left = int64(float64(lag.Size) * float64(lag.Offsets) / float64(max(at.End-at.Start, 1)))
				if s := m.link(lag.Node).images[p.tp]; s != nil {
					lag.Left = max(lag.Size-s.received.Load()-s.kept.Load(), 0)
				}
			}
			out = append(out, lag)
		}
	}
	return out
}

// warnEvery is the least time between two warnings of one kind.
const warnEvery = time.Second

// warning counts the warnings of one kind that were left out since the last.
type warning struct {
	next    time.Duration
	omitted int
}

// warn logs what may happen to all partitions at once, without flooding the log.
func (m *Manager) warn(text string, p *partition, args ...any) {
	w := m.warnings[text]
	if m.now < w.next {
		m.warnings[text] = warning{w.next, w.omitted + 1}
		return
	}

	args = append([]any{"partition", p.place.String()}, args...)
	if w.omitted > 0 {
		args = append(args, "omitted", w.omitted)
	}

	m.warnings[text] = warning{next: m.now + warnEvery}
	m.log.Warn(text, args...)
}
