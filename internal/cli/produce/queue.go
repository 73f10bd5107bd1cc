package produce

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"sekali/internal/cli/recordio"
)

// The input is read ahead up to queueBytes. After an interrupt, a read in progress gets interruptGrace to deliver
// lines that it has already taken from the input.
const (
	queueBytes     = 4 << 20
	interruptGrace = 50 * time.Millisecond
)

// guardedInput keeps an interrupt from passing for the end of the input. Ctrl-C also ends the program before the pipe,
// and its end can arrive a moment before the signal: half a line would be stored, or half a transaction committed.
type guardedInput struct {
	ctx     context.Context
	src     io.Reader
	whole   bool // every early end does harm
	midLine bool
}

func (g *guardedInput) Read(p []byte) (int, error) {
	n, err := g.src.Read(p)
	if n > 0 {
		g.midLine = p[n-1] != '\n'
	}
	if errors.Is(err, io.EOF) && (g.whole || g.midLine) {
		// Give a signal that is on its way the time to arrive.
		grace, cancel := context.WithTimeout(g.ctx, interruptGrace)
		defer cancel()
		<-grace.Done()
		if g.ctx.Err() != nil {
			err = ErrInterrupted
		}
	}
	return n, err
}

// queue reads the input in a goroutine of its own, so that waiting for a line never delays a response or a signal.
type queue struct {
	filled chan struct{} // records or end may have changed

	mu      sync.Mutex
	room    *sync.Cond
	records []recordio.Record
	bytes   int
	end     error
	closed  bool
}

func newQueue(r *recordio.Reader) *queue {
	q := &queue{filled: make(chan struct{}, 1)}
	q.room = sync.NewCond(&q.mu)
	go func() {
		for q.put(r.Read()) {
		}
	}()
	return q
}

// put adds records, waits for room, and reports whether to read on.
func (q *queue) put(records []recordio.Record, end error) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.records, q.end = append(q.records, records...), end
	for i := range records {
		q.bytes += records[i].Size()
	}

	select {
	case q.filled <- struct{}{}:
	default:
	}

	for end == nil && !q.closed && (q.bytes > queueBytes || len(q.records) >= roundRecords) {
		q.room.Wait()
	}
	return end == nil && !q.closed
}

// take waits for records and returns all there are, with the error that follows them if the input has ended.
func (q *queue) take(ctx context.Context) ([]recordio.Record, error) {
	select {
	case <-q.filled:
	case <-ctx.Done():
	}

	// A read in progress may have taken lines from the input already. Wait for it briefly, so that they are not dropped.
	interrupted := ctx.Err() != nil
	if interrupted {
		q.close()
		grace, cancel := context.WithTimeout(context.Background(), interruptGrace)
		<-grace.Done()
		cancel()
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	records := q.records
	q.records, q.bytes = make([]recordio.Record, 0, len(records)), 0
	q.room.Signal()

	if interrupted {
		return records, ErrInterrupted
	}
	return records, q.end
}

// close stops the reading after the read in progress.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.room.Signal()
}
