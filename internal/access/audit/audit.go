// Package audit writes the audit log (docs/audit.md): one JSON line for each login, denial and administrative change.
// Recording an event never waits for the destination. Lines wait in a bounded queue for one goroutine, which retries
// what it could not write; events that do not fit are counted as lost. Whoever acknowledges a change calls Flush first.
package audit

import (
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"sekali/internal/clock"
)

const (
	// queueBytesMax bounds the lines that wait. Countable events get half of it, so that they cannot displace changes.
	queueBytesMax = 32 << 20
	// tickEvery is how often a failed write is retried and a file is flushed.
	tickEvery = time.Second
	// waitMax is how long Open, Flush and Close wait for the destination.
	waitMax = 2 * time.Second
)

// Destination takes the lines, from one goroutine. Its calls may block. vfs.LineFile implements it.
type Destination interface {
	// Open is called before each series of lines.
	Open() error
	// WriteLine gets the same line again after an error.
	WriteLine([]byte) error
	Sync() error
	Close() error
}

// Config is what a Log needs.
type Config struct {
	To      Destination
	Cluster string
	Node    int32
	Clock   clock.Clock
	Log     *slog.Logger
}

// Stats count events, of which a line may stand for several.
type Stats struct {
	Written, Waiting, Lost int64
	WriteErrors            int64
	Stalled                time.Duration // for how long events have waited without any being written
}

// Log is the audit log of a node. Any goroutine may call it. A nil Log records nothing.
type Log struct {
	cfg  Config
	wake chan struct{}
	done chan struct{} // closed when the writer has ended

	mu         sync.Mutex
	queue      []*entry
	queueBytes int
	repeats    repeats
	windowEnds time.Duration
	progressAt time.Duration // of the last write, or of the arrival of a line in the empty queue
	unreported int64         // lost events that no line mentions yet
	flushed    chan struct{} // closed after the writer's next pass; nil if nobody waits for that
	stats      Stats
	ticker     clock.Timer
	closed     bool
}

// Open starts a log. It fails if the destination is misconfigured, but not if it is full, slow or without a reader.
func Open(c Config) (*Log, error) {
	l := &Log{cfg: c, wake: make(chan struct{}, 1), done: make(chan struct{}), windowEnds: c.Clock.Mono() + repeatWindow}

	// The writer opens the destination, because that may block. If it takes too long, the log starts all the same.
	var err error
	opened := make(chan struct{})
	go func() {
		defer close(l.done)
		err = c.To.Open()
		close(opened)
		(&writer{log: l}).run()
	}()
	if late := clock.SleepUnless(c.Clock, waitMax, opened); !late && misconfigured(err) {
		close(l.wake)
		return nil, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.ticker = c.Clock.AfterFunc(tickEvery, l.tick)
	l.note(kindStart, nil)
	return l, nil
}

func misconfigured(err error) bool {
	for _, cause := range []error{fs.ErrNotExist, fs.ErrPermission, syscall.EISDIR, syscall.ENOTDIR, syscall.EROFS,
		syscall.ENAMETOOLONG, syscall.ELOOP, syscall.EINVAL} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return false
}

// Record queues or counts an event. It keeps none of the event's maps. It reports whether it has queued a line.
func (l *Log) Record(e Event) (queued bool) {
	if l == nil {
		return false
	}

	line := &entry{facts: factsOf(&e), latest: bounded(e.Latest), count: 1}
	l.mu.Lock()
	defer l.mu.Unlock()
	line.lastMs = l.cfg.Clock.Wall()
	switch {
	case l.closed:
		l.stats.Lost++
	case !e.countable():
		queued = l.offer(line, queueBytesMax)
	case !l.repeats.count(line, e.rejected()):
		queued = l.offer(line, queueBytesMax/2)
	}

	if l.repeats.bytes > repeatBytesMax {
		l.endWindow()
	}
	return queued
}

// Flush waits until the queued lines are on disk, or the attempt has failed. A destination that blocks delays it by
// waitMax at most, and not at all once lines have waited for that long.
func (l *Log) Flush() {
	l.mu.Lock()
	if l.closed || len(l.queue) > 0 && l.cfg.Clock.Mono()-l.progressAt >= waitMax {
		l.mu.Unlock()
		return
	}

	if l.flushed == nil {
		l.flushed = make(chan struct{})
	}
	flushed := l.flushed
	l.signal()
	l.mu.Unlock()

	clock.SleepUnless(l.cfg.Clock, waitMax, flushed)
}

// offer queues a line unless the queue would exceed the limit; under mu.
func (l *Log) offer(e *entry, limit int) bool {
	if l.queueBytes+e.size() > limit {
		l.stats.Lost += e.count
		l.unreported += e.count
		return false
	}
	l.push(e)
	return true
}

// push queues a line; under mu.
func (l *Log) push(e *entry) {
	if len(l.queue) == 0 {
		l.progressAt = l.cfg.Clock.Mono()
		l.signal()
	}
	l.queue = append(l.queue, e)
	l.queueBytes += e.size()
	l.stats.Waiting += e.count
}

// note queues a line about the log itself; under mu.
func (l *Log) note(kind Kind, d Details) {
	l.push(&entry{facts: facts{Kind: kind, Details: encode(d)}, count: 1, lastMs: l.cfg.Clock.Wall()})
}

// noteLoss marks the gap that lost events have left; under mu.
func (l *Log) noteLoss() {
	if l.unreported > 0 {
		l.note(kindLost, Details{"events": l.unreported})
		l.unreported = 0
	}
}

// endWindow queues the counts of repeats; under mu.
func (l *Log) endWindow() {
	for _, sum := range l.repeats.take() {
		l.offer(sum, queueBytesMax/2)
	}
	l.windowEnds = l.cfg.Clock.Mono() + repeatWindow
}

func (l *Log) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *Log) tick() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}

	now := l.cfg.Clock.Mono()
	if now >= l.windowEnds {
		l.endWindow()
	}

	// The line about a loss is exempt from the queue's limit, so none is added while the writer is stuck.
	if len(l.queue) == 0 || now-l.progressAt < tickEvery {
		l.noteLoss()
	}

	l.signal()
	l.ticker.Reset(tickEvery)
}

// Stats returns the counts since Open.
func (l *Log) Stats() Stats {
	if l == nil {
		return Stats{}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	stats := l.stats
	if len(l.queue) > 0 {
		stats.Stalled = l.cfg.Clock.Mono() - l.progressAt
	}
	return stats
}

// Close writes what is left, and logs how many events it had to give up. If the destination blocks, Close returns after
// waitMax, and the writer ends when that call does.
func (l *Log) Close() {
	if l == nil {
		return
	}

	l.mu.Lock()
	if !l.closed {
		l.closed = true
		l.ticker.Stop()
		l.endWindow()
		l.noteLoss()
		l.note(kindStop, nil)
		l.signal()
		close(l.wake)
	}
	l.mu.Unlock()
	clock.SleepUnless(l.cfg.Clock, waitMax, l.done)

	l.mu.Lock()
	l.stats.Lost += l.stats.Waiting
	l.stats.Waiting = 0
	l.queue = nil
	lost := l.stats.Lost
	l.mu.Unlock()

	if lost > 0 {
		l.cfg.Log.Error("the audit log lacks events of this run", "events", lost)
	}
}
