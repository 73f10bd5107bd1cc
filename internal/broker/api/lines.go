package api

import (
	"sync"
	"time"

	"sekali/internal/clock"
)

// ComplaintsPerSecond bounds the log lines about bad requests and refused connections.
const ComplaintsPerSecond = 10

// clientTextMax is how much of a text that a client chose goes into a log line, in bytes.
const clientTextMax = 100

// TopicLinesPerMinute bounds each kind of log line about topic creation. It is large because tools such as
// MirrorMaker create hundreds of topics in one request.
const TopicLinesPerMinute = 1000

// LineBudget admits TopicLinesPerMinute log lines a minute.
type LineBudget struct {
	mu            sync.Mutex
	since         time.Duration
	used, skipped int
}

// Allow reports whether a line may be logged, and how many were skipped before it.
func (b *LineBudget) Allow(clk clock.Clock) (skipped int, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now := clk.Mono(); now-b.since >= time.Minute {
		b.since, b.used = now, 0
	}
	if b.used >= TopicLinesPerMinute {
		b.skipped++
		return 0, false
	}
	b.used++
	skipped, b.skipped = b.skipped, 0
	return skipped, true
}
