package replica

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

// lane is a kind of traffic on a link. Each has a window of its own, so that followers that catch up never delay those
// that commits wait for.
type lane int

const (
	live lane = iota
	bulk
	lanes
)

// How many bytes of each lane may be unacknowledged. Together they stay well below peer.QueueMax.
const (
	liveWindow = 64 << 20
	bulkWindow = 16 << 20
)

// readsMax is how many logs a worker reads in one go.
const readsMax = 64

// feed is what a leader has sent in a follower's session.
type feed struct {
	link        *link
	next        int64 // the offset to send next
	credited    int64 // the appends below it have been set off against the throttle
	stride      int64 // the offsets in the latest read that was charged to it
	high, start int64
	idFloor     int64
	asked       int64    // the latest confirm round
	flights     []flight // batches not yet acknowledged
	waiting     bool     // in one of the link's queues, or being read for
}

type flight struct {
	next, bytes int64
	lane        lane
}

// release opens the window by what lies below an offset.
func (d *feed) release(offset int64) {
	n := 0
	for ; n < len(d.flights) && d.flights[n].next <= offset; n++ {
		d.link.unacked[d.flights[n].lane] -= d.flights[n].bytes
	}
	d.flights = slices.Delete(d.flights, 0, n)
}

// tail is one read of a log, shared by the frames that carry it.
type tail struct {
	fetch      plog.Fetch
	from, next int64
	users      atomic.Int32
}

var tails = sync.Pool{New: func() any { return new(tail) }}

func readTail(l *Leader, from int64) (*tail, error) {
	t := tails.Get().(*tail)
	t.users.Store(1)
	next, err := l.Log.ReadTail(l.Epoch, from, frameBytes, &t.fetch)
	if err != nil {
		t.release()
		return nil, err
	}

	t.from, t.next = from, next
	return t, nil
}

// release ends one use of t, which may be nil.
func (t *tail) release() {
	if t != nil && t.users.Add(-1) == 0 {
		t.fetch.Release()
		tails.Put(t)
	}
}

// payload is the reads that one frame carries.
type payload struct {
	tails   []*tail
	bytes   int
	release func()
}

var payloads sync.Pool

func newPayload() *payload {
	if p, ok := payloads.Get().(*payload); ok {
		return p
	}

	p := new(payload)
	p.release = func() {
		for _, t := range p.tails {
			t.release()
		}
		clear(p.tails)
		p.tails, p.bytes = p.tails[:0], 0
		payloads.Put(p)
	}
	return p
}

// feed sends each follower what it lacks. Followers that stand at the same offset share one read. It takes over
// last, a read that was made for them, which may be nil.
func (m *Manager) feed(p *partition, at plog.Position, last *tail) {
	idFloor := p.log.IDProgress(0, 0).Floor
	for _, f := range p.lead.followers {
		d := &f.feed
		if f.session != 0 && d.next < at.End && !d.waiting {
			last = m.feedBatches(p, f, at, last)
		}
		if f.session == 0 {
			continue
		}

		// A new high watermark rides with the next batches, unless none come soon or consumers may wait for it.
		highDue := d.high < at.High && (p.expired || f.offers)
		if d.start < at.Start || d.idFloor != idFloor || highDue {
			d.tell(p, f.session, peer.Batches{From: d.next, Next: d.next, High: at.High, Start: at.Start})
		} else if d.high < at.High {
			m.wakeAt(p, m.now+tick)
		}

		if out := &d.link.out; d.asked < p.lead.round {
			d.asked = p.lead.round
			out.Confirms = append(out.Confirms, peer.Confirm{TP: p.tp, Epoch: p.lead.shown.Epoch, Round: d.asked})
		}
		m.sendFull(d.link)
	}

	last.release()
}

// feedBatches sends a follower batches, or queues it. It takes over the last read and returns the new last one. Only
// the uncommitted tail is read here; what is older may have left the page cache, and is left to a worker.
func (m *Manager) feedBatches(p *partition, f *progress, at plog.Position, last *tail) *tail {
	d, k := &f.feed, f.feed.link
	on := bulk
	if p.lead.counts(f) || f.joining {
		on = live
	}

	// A follower that has to wait goes into one of the link's queues, which catchUp serves.
	switch open := k.unacked[on] < m.windows[on]; {
	case on == live && !open:
		d.waiting = true
		k.blocked = append(k.blocked, backlog{p: p, f: f, session: f.session})
		return last
	case on == bulk && (!open || d.next < at.High):
		d.waiting = true
		k.behind = append(k.behind, backlog{p: p, f: f, session: f.session})
		return last
	}

	if last == nil || last.from != d.next {
		last.release()
		var err error
		last, err = readTail(p.lead.shown, d.next)
		if err != nil {
			m.readFailed(p, f, err)
			return nil
		}
	}

	d.carry(p, f.session, last, on)
	if last.fetch.More {
		m.touch(p)
	}
	return last
}

// carry puts a read into the link's next frame.
func (d *feed) carry(p *partition, session int64, t *tail, on lane) {
	k, read := d.link, &t.fetch
	d.tell(p, session, peer.Batches{From: t.from, Next: t.next, High: read.High, Start: read.Start, Parts: read.Parts})

	if k.payload == nil {
		k.payload = newPayload()
	}

	t.users.Add(1)
	k.payload.tails = append(k.payload.tails, t)
	k.payload.bytes += read.Size

	k.unacked[on] += int64(read.Size)
	d.flights = append(d.flights, flight{t.next, int64(read.Size), on})
}

// tell adds an entry to the link's next frame, and notes what the follower will know from it.
func (d *feed) tell(p *partition, session int64, b peer.Batches) {
	b.TP = p.tp
	b.Epoch, b.Session = p.lead.shown.Epoch, session
	addIDs(&b, p.log)

	d.idFloor = b.IDFloor
	d.next = b.Next
	d.high, d.start = max(d.high, b.High), max(d.start, b.Start)
	d.link.out.Batches = append(d.link.out.Batches, b)
}

// readFailed ends a session that cannot go on. Copying never skips what was deleted or compacted (R13).
func (m *Manager) readFailed(p *partition, f *progress, err error) {
	k, epoch := f.feed.link, p.lead.shown.Epoch
	if errors.Is(err, plog.ErrSparse) {
		k.out.Seeds = append(k.out.Seeds, peer.Seed{TP: p.tp, Epoch: epoch, Session: f.session})
	} else {
		k.reject(p.tp, epoch, f.session, peer.Unavailable)
		m.warn("cannot read for a follower", p, "node", k.id, "error", err)
		m.copyFailed(p, k.id, err)
	}

	m.closeSession(f)
	m.touch(p)
}

// backlog is a follower in a queue of its link. It is void once its session has ended.
type backlog struct {
	p       *partition
	f       *progress
	session int64

	leader *Leader // what a worker reads, from where, and what it gets
	from   int64
	tail   *tail
	err    error
}

func (b *backlog) void() bool { return b.f.session != b.session }

// catchUp serves a link's queues as far as its windows allow.
func (m *Manager) catchUp(k *link) {
	if k.unacked[live] < m.windows[live] {
		for _, b := range k.blocked {
			if !b.void() {
				b.f.feed.waiting = false
				m.touch(b.p)
			}
		}
		k.blocked = nil
	}

	if k.reading || k.unacked[bulk] >= m.windows[bulk] {
		return
	}

	// One worker at a time reads for the followers that are behind, except those that the throttle holds back.
	var reads []backlog
	if m.now >= k.pausedUntil {
		k.behind, k.paused = append(k.behind, k.paused...), nil
	}

	for ; len(k.behind) > 0 && len(reads) < readsMax; k.behind = k.behind[1:] {
		switch b := k.behind[0]; {
		case b.void():
		case m.pause(k, b.p, &b.f.feed):
			k.paused = append(k.paused, b)
		default:
			b.leader, b.from = b.p.lead.shown, b.f.feed.next
			reads = append(reads, b)
		}
	}

	if len(k.paused) > 0 {
		m.due = min(m.due, k.pausedUntil)
	}
	if len(reads) > 0 {
		k.reading = true
		m.readBehind(k, reads)
	}
}

// readBehind reads about a frame's worth for followers that are behind, beside the manager's goroutine.
func (m *Manager) readBehind(k *link, reads []backlog) {
	m.running.Go(func() {
		n := 0
		for bytes := 0; n < len(reads) && bytes < frameBytes; n++ {
			b := &reads[n]
			b.tail, b.err = readTail(b.leader, b.from)
			if b.err == nil {
				bytes += b.tail.fetch.Size
			}
		}

		if m.call(func() { m.sendBehind(k, reads[:n], reads[n:]) }) {
			return
		}
		for _, b := range reads {
			b.tail.release()
		}
	})
}

func (m *Manager) sendBehind(k *link, read, unread []backlog) {
	k.reading = false
	k.behind = append(k.behind, unread...)

	for _, b := range read {
		switch {
		case b.void():
		case b.err != nil:
			m.readFailed(b.p, b.f, b.err)
		default:
			b.f.feed.waiting = false
			m.chargeRead(k, &b)
			b.f.feed.carry(b.p, b.session, b.tail, bulk)
			m.touch(b.p)
		}
		b.tail.release()
	}
}
