package notice

import (
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"sekali/internal/metrics/telemetry"
)

const (
	// An id gets a notice from so many disruptive takeovers on, unless takeoverPause passes between two of them. That
	// is longer than the five minutes that Kubernetes waits between the restarts of a failing container.
	takeoversLeast = 5
	takeoverPause  = 10 * time.Minute
)

// takeovers follows who takes transactional ids over. A takeover alone is no fault: Flink initialises its ids anew at
// every checkpoint, and a script at every run. It is disruptive if the former holder's last transaction was aborted,
// or if that holder still runs and finds itself fenced.
type takeovers struct {
	mu    sync.Mutex
	slots [1024]succession
}

// succession is the latest takeover of one id. Another id takes its slot only while it has no recent disruption.
type succession struct {
	hash           uint64 // of the transactional id
	holder, former telemetry.Client
	counted        bool // this takeover is among the disruptions

	disruptions int
	disrupted   time.Duration // when the latest was
}

// slot returns the place of an id, which may be another's; under mu.
func (t *takeovers) slot(txnID string, now time.Duration) (_ *succession, hash uint64) {
	hash = maphash.String(seed, txnID)
	s := &t.slots[hash%uint64(len(t.slots))]
	if now-s.disrupted > takeoverPause {
		s.disruptions = 0
	}
	return s, hash
}

// NoteTakeover remembers that a new producer has got a transactional id. afterAbort says that the id's last
// transaction was aborted, by this takeover or before it.
func (b *Board) NoteTakeover(txnID string, client telemetry.Client, afterAbort bool) {
	client = Subject{Client: client}.withNames(Clip).withNames(strings.Clone).Client

	b.takeovers.mu.Lock()
	s, hash := b.takeovers.slot(txnID, b.clk.Mono())
	if s.hash != hash && s.disruptions == 0 {
		*s = succession{hash: hash}
	}
	if s.hash == hash {
		s.former, s.holder, s.counted = s.holder, client, false
	}
	b.takeovers.mu.Unlock()

	if afterAbort {
		b.noteDisruption(txnID, "whose last transaction was aborted")
	}
}

// NoteFenced remembers that a request of a former holder of a transactional id was rejected.
func (b *Board) NoteFenced(txnID string) { b.noteDisruption(txnID, "which still ran and was fenced") }

// noteDisruption counts the latest takeover of an id, once, and posts a notice if it is one of many.
func (b *Board) noteDisruption(txnID, fate string) {
	now := b.clk.Mono()

	b.takeovers.mu.Lock()
	slot, hash := b.takeovers.slot(txnID, now)
	news := slot.hash == hash && !slot.counted
	if news {
		slot.counted, slot.disrupted = true, now
		slot.disruptions++
	}
	s := *slot
	b.takeovers.mu.Unlock()

	if !news || s.disruptions < takeoversLeast {
		return
	}

	n := Notice{Kind: TakenOver, Subject: Subject{Client: s.holder, TxnID: txnID}}
	n.Detail = fmt.Sprintf("taken from the client %s at %s, %s", s.former.ID, s.former.Host, fate)
	if s.disruptions == takeoversLeast {
		n.Count = takeoversLeast
	}
	b.Post(n)
}
