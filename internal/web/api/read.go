package api

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"time"

	"sekali/internal/front"
	"sekali/internal/web/gate"
	"sekali/internal/web/problem"
)

const (
	readBytesDefault = 1 << 20
	sendPiece        = 64 << 10 // of a response's text, gathered for one write
)

// number reads a query parameter.
func (c *call) number(name string, otherwise, least, most int64) (int64, error) {
	if !c.query.Has(name) {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(c.query.Get(name), 10, 64)
	if err != nil || n < least || n > most {
		return 0, invalid("%s must be a whole number from %d to %d", name, least, most)
	}
	return n, nil
}

func parseOffset(text string) (offset int64, ok bool) {
	switch text {
	case "earliest":
		return front.Earliest, true
	case "latest":
		return front.Latest, true
	}
	n, err := strconv.ParseUint(text, 10, 63)
	return int64(n), err == nil
}

func parsePartition(text string) (int32, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, invalid("the partition %.40q is not a whole number from 0 to %d", text, math.MaxInt32)
	}
	return int32(n), nil
}

func (c *call) parseRead() (from front.Position, o front.ReadOptions, err error) {
	from = front.Position{Topic: c.r.PathValue("topic"), Offset: front.Earliest}
	if from.Partition, err = parsePartition(c.r.PathValue("partition")); err != nil {
		return from, o, err
	}
	if c.query.Has("offset") {
		var ok bool
		if from.Offset, ok = parseOffset(c.query.Get("offset")); !ok {
			return from, o, invalid("offset must be earliest, latest or a whole number from 0")
		}
	}
	switch c.query.Get("isolation") {
	case "", "committed":
	case "uncommitted":
		o.Uncommitted = true
	default:
		return from, o, invalid("isolation must be committed or uncommitted")
	}
	waitMs, err := c.number("wait_ms", 0, 0, c.Wait.Milliseconds())
	if err != nil {
		return from, o, err
	}
	most, err := c.number("max_bytes", int64(min(readBytesDefault, c.ReadBytes)), 1, int64(c.ReadBytes))
	o.Wait, o.MaxBytes = time.Duration(waitMs)*time.Millisecond, int(most)
	return from, o, err
}

func (c *call) read() error {
	from, o, err := c.parseRead()
	if err != nil {
		return err
	}
	page, release, err := c.readPage(from, o)
	if err == nil && len(page.Records) == 0 && o.Wait > 0 {
		release()
		o.TopicID = page.TopicID
		if from, err = c.awaitRecord(page.Next, o); err != nil {
			return err
		}
		page, release, err = c.readPage(from, o)
	}
	if err != nil {
		return err
	}
	defer release()
	c.w.Header().Set("Content-Type", "application/json")
	text := []byte(`{"records":[`)
	for i := range page.Records {
		if text = appendRecord(comma(text, i), &page.Records[i]); len(text) >= sendPiece {
			if _, err := c.w.Write(text); err != nil {
				return nil // the client is gone
			}
			text = text[:0]
		}
	}
	return c.send(append(appendInt(appendInt(text, `],"next":`, page.Next.Offset), `,"end":`, page.End), "}\n"...))
}

// readPage reads without waiting. The records count against the budget of pages until release is called.
func (c *call) readPage(from front.Position, o front.ReadOptions) (_ front.Page, release func(), _ error) {
	if gate.Revoked(c.r.Context()) {
		return front.Page{}, nil, errRevoked()
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), c.Timeout)
	defer cancel()
	held, err := c.pages.Acquire(ctx, int64(o.MaxBytes))
	if err != nil {
		return front.Page{}, nil, problem.New(http.StatusTooManyRequests, "busy",
			"the node holds too many responses; try again, or raise queued.max.request.bytes")
	}
	o.Wait = 0
	page, err := c.as.Read(ctx, from, o)
	used := min(held, pageBytes(&page))
	c.pages.Release(held - used)
	return page, func() { c.pages.Release(used) }, err
}

func errRevoked() error {
	return problem.New(http.StatusUnauthorized, "unauthenticated", "the user was deleted, or has another password")
}

// pageBytes estimates the memory of a page.
func pageBytes(p *front.Page) (n int64) {
	const recordCost, headerCost = 160, 40
	for i := range p.Records {
		r := &p.Records[i]
		n += int64(recordCost + len(r.ID) + len(r.Key) + len(r.Value))
		for _, h := range r.Headers {
			n += int64(headerCost + len(h.Name) + len(h.Value))
		}
	}
	return n
}

// awaitRecord is the wait of a long poll, which holds nothing of the budget.
func (c *call) awaitRecord(from front.Position, o front.ReadOptions) (front.Position, error) {
	leave, err := c.enterStream()
	if err != nil {
		return from, err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(c.r.Context(), max(o.Wait+c.Timeout, o.Wait, c.Timeout))
	defer cancel()
	return c.seek(ctx, from, o)
}

// seek returns the position of the first record at or after from, or where the next one is to be looked for.
func (c *call) seek(ctx context.Context, from front.Position, o front.ReadOptions) (front.Position, error) {
	o.MaxBytes, o.Probe = 1, true
	page, err := c.as.Read(ctx, from, o)
	if len(page.Records) > 0 {
		return page.Records[0].At, err
	}
	return page.Next, err
}
