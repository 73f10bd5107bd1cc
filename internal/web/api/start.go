package api

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"sekali/internal/front"
)

// parseSince reads milliseconds since 1970, or a time of RFC 3339.
func parseSince(text string) (ms int64, _ error) {
	if n, err := strconv.ParseUint(text, 10, 63); err == nil {
		return int64(n), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0, invalid("since must be milliseconds since 1970, or a time such as 2026-12-01T08:00:00Z; write + as %%2B")
	}
	return max(t.UnixMilli(), 0), nil
}

// findStart applies since or last to a read.
func (c *call) findStart(from *front.Position, o *front.ReadOptions) error {
	since, last := c.query.Has("since"), c.query.Has("last")
	switch {
	case !since && !last:
		return nil
	case since && last, c.query.Has("offset"):
		return invalid("give only one of offset, since and last")
	}
	if err := c.authorizeRead(from.Topic); err != nil {
		return err
	}

	if since {
		ms, err := parseSince(c.query.Get("since"))
		if err == nil {
			from.Offset, err = c.as.FirstSince(c.ctx, from.Topic, from.Partition, ms, o.Uncommitted)
		}
		return err
	}

	n, err := c.number("last", 0, 1, int64(c.Records))
	if err != nil {
		return err
	}
	from.Offset, err = c.startOfLast(*from, *o, n)
	if o.MaxRecords == 0 || int(n) < o.MaxRecords {
		o.MaxRecords = int(n)
	}
	return err
}

// startOfLast returns where the last n records begin, or as many of them as fit into o.MaxBytes. Offsets have gaps, so
// it reads backwards in spans, which double while one page covers them.
func (c *call) startOfLast(at front.Position, o front.ReadOptions, n int64) (int64, error) {
	b, err := c.as.BoundsOf(c.ctx, at.Topic, at.Partition)
	if err != nil {
		return 0, err
	}
	if !o.Uncommitted {
		b.End = max(b.Stable, b.Start)
	}

	memory := lease{pool: c.pages}
	start, room := b.End, o.MaxBytes
	defer memory.release()
	o.MaxBytes, o.MaxRecords = min(room, readPiece), 0

	for end, span := b.End, n; end > b.Start; {
		if c.ctx.Err() != nil {
			return 0, newProblem(front.ErrUnavailable, "the last records were not found in time; read from an offset")
		}

		span = min(span, end-b.Start)
		at.Offset = end - span
		page, err := c.readPage(at, o, &memory, readPatience)
		if e, ok := errors.AsType[*front.Error](err); ok && e.Start > b.Start { // retention came between
			b.Start = e.Start
			continue
		} else if err != nil {
			return 0, err
		}

		// The page has not reached the end of the span, whose last records are the ones wanted.
		if page.Next.Offset < end && span > 1 {
			span /= 2
			continue
		}

		for _, r := range slices.Backward(page.Records) {
			if r.At.Offset >= end {
				continue
			}
			room -= r.Bytes
			if room < 0 && start < b.End {
				return start, nil
			}
			start = r.At.Offset
			n--
			if n == 0 {
				return start, nil
			}
		}
		end = at.Offset
		span = max(span, 2*span) // the product may overflow
	}
	return max(start, b.Start), nil
}
