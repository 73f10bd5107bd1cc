// Package firstbatch keeps a producer's pipelined batches from overtaking its first one.
//
// A log lets a producer that it does not know begin at any sequence, because its state may have expired. If the batch
// with sequence 0 fails and will be sent again, the next one must not pass that way. The log cannot see to that alone:
// it may not have existed for the first batch, or have been reopened or replaced since. So the connection remembers.
package firstbatch

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/batch"
	"sekali/internal/storage/store"
)

const (
	// pendingMax bounds the first batches of one connection. Beyond it, only the logs remember rejections.
	pendingMax = 16384
	// lifetime is longer than a client waits for a pipelined request. A batch may have been stored through another
	// connection, and must not hold back its producer once that has expired.
	lifetime = 10 * time.Minute
)

type key struct {
	tp    store.TP
	pid   int64
	epoch int16
}

// Set holds the first batches of one connection that are not known to be stored. The zero value is ready.
type Set struct {
	size    atomic.Int32
	mu      sync.Mutex
	pending map[key]*Pending
	swept   time.Duration
}

// Pending is a first batch in a Set.
type Pending struct {
	set    *Set
	key    key
	header [batch.HeaderLen]byte
	since  time.Duration
}

// Track is called for each batch before it is appended. It adds a first batch to the set and returns it. For a later
// batch it returns the pending first batch of the same producer, if any, and behind is true: pass its Header to the
// log's Refuse, which changes nothing if the log knows the producer.
func (s *Set) Track(tp store.TP, v batch.View, now time.Duration) (p *Pending, behind bool) {
	sequence, _ := v.Sequence()
	pid, epoch := v.Producer()
	nothingToOvertake := sequence != 0 && s.size.Load() == 0
	if nothingToOvertake || pid < 0 || len(tp.Topic) > store.NameBytesMax {
		return nil, false
	}

	s.mu.Lock()
	defer s.unlock()
	if now-s.swept >= lifetime/10 {
		s.swept = now
		maps.DeleteFunc(s.pending, func(_ key, p *Pending) bool { return now-p.since >= lifetime })
	}

	k := key{tp, pid, epoch}
	p = s.pending[k]
	if sequence != 0 {
		return p, p != nil
	}

	if p == nil && len(s.pending) >= pendingMax {
		return nil, false
	}
	if s.pending == nil {
		s.pending = map[key]*Pending{}
	}

	// The key outlives the request, so it must not share the memory of the request's topic name.
	k.tp.Topic = strings.Clone(tp.Topic)
	p = &Pending{set: s, key: k, header: [batch.HeaderLen]byte(v), since: now}
	s.pending[k] = p
	return p, false
}

// unlock releases mu, and first publishes the size, which Track reads without the lock.
func (s *Set) unlock() {
	s.size.Store(int32(len(s.pending)))
	s.mu.Unlock()
}

// Header returns the batch without its records.
func (p *Pending) Header() batch.View { return p.header[:] }

// Remove takes the batch out of its set, once it or a batch behind it is acknowledged, or it will not be sent again.
// Any goroutine may call it.
func (p *Pending) Remove() {
	p.set.mu.Lock()
	defer p.set.unlock()
	if p.set.pending[p.key] == p {
		delete(p.set.pending, p.key)
	}
}
