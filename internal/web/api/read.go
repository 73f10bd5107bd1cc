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
	// readPiece is how much of a large page is read at a time, and so held for a client that does not take it.
	readPiece = 1 << 20
	// readStall is how long a read may hold memory without a result.
	readStall = time.Second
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
	case "earliest", "start", "-1": // -1 is the offset of a group that has none
		return front.Earliest, true
	case "latest", "end":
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
	from.Partition, err = parsePartition(c.r.PathValue("partition"))
	if err != nil {
		return from, o, err
	}
	if c.query.Has("offset") {
		var ok bool
		from.Offset, ok = parseOffset(c.query.Get("offset"))
		if !ok {
			return from, o, invalid("offset must be earliest, latest or a whole number from -1")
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
	limit, err := c.number("limit", 0, 1, math.MaxInt32)
	o.MaxRecords = int(limit)
	if err != nil {
		return from, o, err
	}
	most, err := c.number("max_bytes", int64(min(readBytesDefault, c.ReadBytes)), 1, int64(c.ReadBytes))
	o.Wait = time.Duration(waitMs) * time.Millisecond
	o.MaxBytes = int(most)
	return from, o, err
}

// read responds with records of one partition, after a wait for the first if that is asked for. A large response is
// read and sent in pieces of readPiece, so that a slow client holds little memory.
func (c *call) read() error {
	from, o, err := c.parseRead()
	if err == nil {
		err = c.findStart(&from, &o)
	}
	if err != nil {
		return err
	}

	memory, left := lease{pool: c.pages}, o.MaxBytes
	defer memory.release()
	o.MaxBytes = min(left, readPiece)
	page, err := c.readPage(from, o, &memory, readPatience)
	if err == nil && len(page.Records) == 0 && o.Wait > 0 {
		o.TopicID = page.TopicID
		if from, err = c.awaitRecord(page.Next, o); err != nil {
			return err
		}
		page, err = c.readPage(from, o, &memory, c.Timeout) // one record wakes many polls at once
	}
	if err != nil {
		return err
	}

	c.w.Header().Set("Content-Type", "application/json")
	text, sent := []byte(`{"records":[`), 0
	for {
		for i := range page.Records {
			text = c.appendStored(comma(text, sent), &page.Records[i])
			sent++
			if !c.sendIfFull(&text) {
				return nil
			}
		}

		// A Fetch counts markers and aborted records too, so one may not reach the last records.
		fetchedAll := o.MaxBytes == left && !c.query.Has("last")
		if fetchedAll || page.Bytes >= left || page.Next.Offset >= page.End || len(page.Records) == o.MaxRecords {
			break
		}

		left -= page.Bytes
		o.MaxRecords = max(o.MaxRecords-len(page.Records), 0)
		o.MaxBytes = min(left, readPiece)
		o.TopicID = page.TopicID
		page.Records = nil
		more, err := c.readPage(page.Next, o, &memory, readPatience)
		if err != nil || more.Bytes == 0 || more.Bytes > left { // the next request meets an error that lasts
			break
		}
		page = more
	}

	text = appendInt(appendInt(text, `],"next":`, page.Next.Offset), `,"end":`, page.End)
	if page.HeldBack {
		text = append(text, `,"held_back":true`...)
	}
	return c.send(append(text, "}\n"...))
}

// readPage reads without waiting for records. The page takes the place of what memory has held.
func (c *call) readPage(from front.Position, o front.ReadOptions, memory *lease,
	patience time.Duration) (front.Page, error) {
	if gate.Revoked(c.r.Context()) {
		return front.Page{}, errRevoked()
	}

	ctx, cancel := context.WithTimeout(c.r.Context(), c.Timeout)
	defer cancel()
	o.Wait = 0
	o.MemoryMax = 3*o.MaxBytes + sendPiece

	// A whole batch is fetched, however little is asked for.
	for need, limit := max(o.MemoryMax+sendPiece, readPiece), readStall; ; {
		memory.release()
		if err := memory.acquire(ctx, need, patience); err != nil {
			return front.Page{}, err
		}

		attempt, cancel := context.WithTimeout(ctx, limit)
		page, err := c.as.Read(attempt, from, o)
		stalled := err != nil && attempt.Err() != nil && ctx.Err() == nil
		cancel()

		switch used := pageMemory(&page); {
		case stalled: // readers of a partition without a leader must not hold the memory that others need
			memory.release()
			if _, err := c.seek(ctx, from, o); err != nil {
				return front.Page{}, err
			}
			limit = c.Timeout
		case used <= need || memory.tryGrow(used):
			memory.shrink(used)
			return page, err
		default: // a large record
			need = used
		}
	}
}

func errRevoked() error {
	return problem.New(http.StatusUnauthorized, "unauthenticated",
		"the token has expired, or the user was deleted, or has another password")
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
