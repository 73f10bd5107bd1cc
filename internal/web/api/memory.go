package api

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/front"
	"sekali/internal/web/problem"
)

const (
	// budgetMin is the least that each of the API's budgets has, however low queued.max.request.bytes is.
	budgetMin = 16 << 20
	// How long a request waits for memory before it is rejected. A write has sent its body by then.
	readPatience, writePatience = time.Second, 5 * time.Second
	// smallWrite is the memory up to which a write is not counted, so that it never waits behind large ones.
	smallWrite = 128 << 10
)

// What a write takes beside its body.
const (
	bodyCopies   = 3   // decoded, as batches, and as Produce requests
	recordMemory = 512 // with its id and its result
	headerMemory = 128 // also of any name in an object, while the decoder looks for a repeated one
)

// lease is what one request holds of a budget.
type lease struct {
	pool  *buf.Pool
	bytes int64
}

// acquire waits for n bytes, or for the whole budget if that is less. The lease must be empty.
func (l *lease) acquire(ctx context.Context, n int, patience time.Duration) error {
	var ok bool
	l.bytes, ok = l.pool.TryAcquire(int64(n))
	if ok {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var err error
	l.bytes, err = l.pool.Acquire(ctx, int64(n))
	if err != nil {
		return errBusy()
	}
	return nil
}

// tryGrow raises the lease to n bytes if that needs no wait.
func (l *lease) tryGrow(n int) bool {
	more, ok := l.pool.TryAcquire(int64(n) - l.bytes)
	l.bytes += more
	return ok
}

// shrink gives back all but n bytes.
func (l *lease) shrink(n int) {
	if excess := l.bytes - int64(n); excess > 0 {
		l.pool.Release(excess)
		l.bytes -= excess
	}
}

func (l *lease) release() { l.shrink(0) }

func errBusy() error {
	return problem.New(http.StatusTooManyRequests, "busy",
		"the node holds too many requests or responses; try again, or raise queued.max.request.bytes")
}

// reserve waits for the most that the body can come to take: each record has a brace, and each name a colon. To ask
// for more later could leave all requests waiting for each other.
func (c *call) reserve() error {
	braces, colons := bytes.Count(c.body, []byte("{")), bytes.Count(c.body, []byte(":"))
	most := c.writeMemory(braces, colons)
	if most <= smallWrite {
		return nil
	}
	return c.memory.acquire(c.r.Context(), most, min(writePatience, c.Timeout))
}

func (c *call) writeMemory(records, headers int) int {
	return bodyCopies*len(c.body) + recordMemory*min(records, c.chunkRecords()) + placedMemory*records +
		headerMemory*headers
}

// decoded gives back what the body has turned out not to need.
func (c *call) decoded(writes ...write) {
	records, headers := 0, 0
	for _, w := range writes {
		for i := range w.records {
			records++
			headers += len(w.records[i].Headers)
		}
	}
	c.memory.shrink(c.writeMemory(records, headers))
}

// pageMemory is what a page takes while it is sent: its records, and the text of the largest.
func pageMemory(p *front.Page) int {
	const headerText = len(`{"name":{"base64":""},"value":{"base64":""}},`)
	largest := 0
	for i := range p.Records {
		r := &p.Records[i]
		n := textLen(r.Key) + textLen(r.Value)
		for _, h := range r.Headers {
			n += headerText + textLen(h.Name) + textLen(h.Value)
		}
		largest = max(largest, n)
	}
	return p.Memory + largest
}

// textLen is at least the length of v as JSON or as base64. Only a long v is worth looking at.
func textLen[T string | []byte](v T) int {
	const escapeLen, long = len(`\u0000`), 4 << 10
	if len(v) < long {
		return escapeLen * len(v)
	}

	n := len(v) + len(v)/3
	for i := range len(v) {
		if c := v[i]; c < ' ' {
			n += escapeLen - 1
		} else if c == '"' || c == '\\' {
			n++
		}
	}
	return n
}
