package replica

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

const (
	fetchesMax    = 4                // images that a node receives at a time
	fetchPatience = 30 * time.Second // for a leader to fetch from; then the files so far are dropped
)

// Why a session of a fetch ends without a whole image.
var (
	errInterrupted = errors.New("the link to the leader broke")
	errRejected    = errors.New("the leader cannot send an image")
	errCanceled    = errors.New("the transfer was canceled")
	errImage       = errors.New("the leader's image is malformed")
)

// fetch is the receiving end of seeding. An image holds committed batches only, so its transfer outlasts changes of
// leader. If the link breaks, the next session keeps the segments that have arrived whole.
type fetch struct {
	sample bool // the image is not stored

	// The manager's goroutine owns these.
	from, epoch     int32
	session         int64 // 0: none
	running, queued bool
	canceled        bool
	idleSince       time.Duration
	retry           backoff

	mu      sync.Mutex
	events  []fetchEvent
	arrived signal
}

// fetchEvent is what the manager hands to the worker of a fetch: one of its fields.
type fetchEvent struct {
	begin *request
	chunk *peer.SeedChunk
	end   *peer.SeedEnd
	err   error

	buffer *chunkBuffer // that the chunk's data lies in; may be nil
}

// request is a session of a fetch.
type request struct {
	to       int32
	revision int64
	peer.SeedRequest
}

func newFetch(sample bool) *fetch {
	return &fetch{sample: sample, arrived: newSignal(), idleSince: never}
}

// expects reports whether an entry belongs to the present session. f may be nil.
func (f *fetch) expects(from int32, session int64) bool {
	return f != nil && session != 0 && from == f.from && session == f.session
}

func (f *fetch) deliver(p fetchEvent) {
	f.mu.Lock()
	f.events = append(f.events, p)
	f.mu.Unlock()
	f.arrived.send()
}

// next waits for an event.
func (f *fetch) next(stop <-chan struct{}) fetchEvent {
	for {
		f.mu.Lock()
		if len(f.events) > 0 {
			p := f.events[0]
			f.events[0], f.events = fetchEvent{}, f.events[1:]
			f.mu.Unlock()
			return p
		}
		f.mu.Unlock()

		select {
		case <-f.arrived:
		case <-stop:
			return fetchEvent{err: errCanceled}
		}
	}
}

// stepFetch begins a session when there is a leader to ask and a worker to receive.
func (m *Manager) stepFetch(p *partition) {
	f, leader := p.fetch, p.key.Leader
	switch {
	case f.session != 0 || f.canceled || f.queued: // under way, ending, or waiting for a worker
	case f.running && m.now-f.idleSince >= fetchPatience:
		m.cancelFetch(p)
	case leader == cluster.NoNode || leader == m.cfg.ID || m.nodeEpoch == 0 || !m.link(leader).up:
		if f.running {
			m.wakeAt(p, f.idleSince+fetchPatience)
		}
	case m.now < f.retry.until:
		m.wakeAt(p, f.retry.until)
	case !f.running && m.copies.fetching >= fetchesMax:
		f.queued = true
		m.copies.queued = append(m.copies.queued, p)
	default:
		f.from, f.epoch = leader, p.key.LeaderEpoch
		f.session = m.newSession()
		f.deliver(fetchEvent{begin: &request{leader, int64(m.view.Rev()), peer.SeedRequest{
			TP: p.tp, Epoch: f.epoch, Session: f.session, NodeEpoch: m.nodeEpoch,
		}}})

		if !f.running {
			f.running, f.idleSince = true, never
			m.copies.fetching++

			diverged := p.copy.diverged
			keep := func() error { return m.keepReplaced(p.tp, p.place, diverged, false) }
			m.running.Go(func() {
				// After a failure to keep, no image is fetched until that has worked. Otherwise keeping comes last: until
				// then the key may list another election, or one may call on this copy and make its records current again.
				var err error
				if _, failed := m.unkept.Load(p.tp); failed {
					err = keep()
				}
				if err == nil {
					err = (&receiver{m: m, fetch: f, files: map[string]peer.SeedFile{}}).run(p.place, keep)
				}

				m.call(func() { m.seeded(p, err) })
			})
		}
	}
}

// interrupt ends the session of a fetch.
func (m *Manager) interrupt(p *partition, why error) {
	if f := p.fetch; f.session != 0 {
		f.session = 0
		f.idleSince = min(f.idleSince, m.now)
		f.retry.fail(m.now, retryMin, troubleMax)
		f.deliver(fetchEvent{err: why})
	}
}

// cancelFetch ends a fetch: at once, or when its worker has.
func (m *Manager) cancelFetch(p *partition) {
	if f := p.fetch; !f.running {
		m.endFetch(p)
	} else if !f.canceled {
		f.canceled = true
		f.deliver(fetchEvent{err: errCanceled})
	}
}

func (m *Manager) endFetch(p *partition) {
	if f := p.fetch; f.session != 0 {
		m.link(f.from).cancelRemote(p.tp, f.epoch, f.session)
	}
	p.fetch = nil
	m.count.seeding.Add(-1)
}

func (k *link) cancelRemote(tp TP, epoch int32, session int64) {
	k.out.SeedAcks = append(k.out.SeedAcks, peer.SeedAck{TP: tp, Epoch: epoch, Session: session, Cancel: true})
}

// receiveImages handles the entries of a message that belong to seeding.
func (m *Manager) receiveImages(k *link, r *peer.Replication) {
	m.onBlame(k, r.Refused)
	for _, req := range r.SeedRequests {
		m.onSeedRequest(k, req)
	}
	for _, a := range r.SeedAcks {
		m.onSeedAck(k, a)
	}

	for _, c := range r.SeedChunks {
		if p := m.partitions[c.TP]; p != nil && p.fetch.expects(k.id, c.Session) {
			buffer := newChunkBuffer()
			c.Data = append(buffer[:0], c.Data...)
			p.fetch.idleSince = never
			p.fetch.deliver(fetchEvent{chunk: &c, buffer: buffer})
		} else {
			k.cancelRemote(c.TP, c.Epoch, c.Session)
		}
	}

	for _, e := range r.SeedEnds {
		if p := m.partitions[e.TP]; p != nil && p.fetch.expects(k.id, e.Session) {
			p.fetch.deliver(fetchEvent{end: &e})
		}
	}
}

// receiver is the worker of a fetch.
type receiver struct {
	m     *Manager
	fetch *fetch
	files map[string]peer.SeedFile // all that were put; Size is unknown unless the file can be kept

	request         *request
	received, acked int64
	file            *peer.SeedChunk // the latest chunk; Data is what has not been read of it
	buffer          *chunkBuffer    // of that chunk
	sum             *xxhash.Digest
}

// next waits for an event, and is done with the one before.
func (r *receiver) next() fetchEvent {
	p := r.fetch.next(r.m.stop)
	r.buffer.release()
	r.buffer = p.buffer
	return p
}

// run calls keep when the image is whole, and the old copy is about to go.
func (r *receiver) run(place store.TP, keep func() error) error {
	fill := func(put plog.PutFile) (store.Marks, error) {
		marks, err := r.fill(put)
		if err == nil {
			err = keep()
		}
		return marks, err
	}

	if !r.fetch.sample {
		return r.m.cfg.Store.Seed(place, fill)
	}

	_, err := fill(func(_ string, size int64, content io.Reader) error {
		_, err := io.CopyN(io.Discard, content, size)
		return err
	})
	return err
}

// fill receives sessions until one has brought a whole image.
func (r *receiver) fill(put plog.PutFile) (store.Marks, error) {
	for {
		p := r.next()
		if p.begin == nil {
			return store.Marks{}, errors.Join(errCanceled, p.err)
		}

		marks, err := r.session(p.begin, put)
		if errors.Is(err, errRejected) { // perhaps because a file differs from its namesake
			for name := range r.files {
				r.files[name] = peer.SeedFile{Size: unknown}
			}
		} else if !errors.Is(err, errInterrupted) {
			return marks, err
		}
	}
}

// session asks for an image, offering the whole segment files of earlier sessions, and puts the files that arrive. At
// the end it removes those that the image lacks.
func (r *receiver) session(req *request, put plog.PutFile) (store.Marks, error) {
	r.request = req
	r.received, r.acked = 0, 0

	// left is the files of earlier sessions that this image has not named yet.
	left := maps.Clone(r.files)
	for _, name := range slices.Sorted(maps.Keys(left)) {
		if left[name].Size > 0 && strings.HasSuffix(name, ".log") {
			req.Have = append(req.Have, left[name])
		}
	}

	r.m.cfg.Net.Send(req.to, &peer.Replication{Revision: req.revision, SeedRequests: []peer.SeedRequest{req.SeedRequest}})
	for {
		p := r.next()
		switch c, e := p.chunk, p.end; {
		case e != nil:
			for name := range left {
				if err := put(name, 0, nil); err != nil { // it belonged to an earlier image
					return store.Marks{}, err
				}
			}
			return store.Marks{Start: e.Start, End: e.End, Recovery: e.Recovery, FirstDirty: e.FirstDirty}, nil
		case c == nil:
			return store.Marks{}, p.err
		case c.Offset != 0 || c.Size < 0, c.Keep && r.files[c.Name].Size != c.Size:
			return store.Marks{}, fmt.Errorf("%w: file %q", errImage, c.Name)
		case !c.Keep:
			r.file, r.sum = c, xxhash.New()
			r.files[c.Name] = peer.SeedFile{Size: unknown} // it cannot be kept until it has arrived whole
			if err := put(c.Name, c.Size, r); err != nil {
				return store.Marks{}, err
			}
			r.files[c.Name] = peer.SeedFile{Name: c.Name, Size: c.Size, Sum: int64(r.sum.Sum64())}
		}
		delete(left, p.chunk.Name)
	}
}

// Read gives the content of the file whose first chunk has arrived.
func (r *receiver) Read(b []byte) (int, error) {
	c := r.file
	if c.Offset >= c.Size {
		return 0, io.EOF
	}

	if len(c.Data) == 0 {
		p := r.next()
		if p.err != nil {
			return 0, p.err
		}
		if p.chunk == nil || p.chunk.Name != c.Name || p.chunk.Offset != c.Offset || len(p.chunk.Data) == 0 {
			return 0, fmt.Errorf("%w: file %q at %d", errImage, c.Name, c.Offset)
		}
		c.Data = p.chunk.Data
	}

	n := copy(b, c.Data)
	_, _ = r.sum.Write(b[:n]) // never fails
	c.Data, c.Offset = c.Data[n:], c.Offset+int64(n)
	r.m.count.seedBytesReceived.Add(int64(n))

	// The sender's window is opened a quarter at a time.
	r.received += int64(n)
	if r.received-r.acked >= seedWindow/4 {
		r.acked = r.received
		req := r.request
		r.m.cfg.Net.Send(req.to, &peer.Replication{Revision: req.revision, SeedAcks: []peer.SeedAck{
			{TP: req.TP, Epoch: req.Epoch, Session: req.Session, Received: r.received},
		}})
	}
	return n, nil
}
