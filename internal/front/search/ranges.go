package search

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The timestamps with which ListOffsets asks for the ends of a log.
const latest, earliest = -1, -2

// TailDelayMax is how long a reader from the end may take to learn the ends, before it has to tell what it may have
// missed.
const TailDelayMax = 2 * time.Second

var (
	errDeleted = errors.New("the records were deleted before the search reached them")
	errLate    = errors.New("the partition responded late; these records have timestamps from before the search began, " +
		"but the last of them may have arrived since")
)

func (s *Search) spansWhere(wanted func(*span) bool) []*span {
	return slices.DeleteFunc(slices.Clone(s.spans), func(p *span) bool { return !wanted(p) })
}

// list gives each unlisted span its offsets, or an error.
func (s *Search) list(ctx context.Context) error {
	err := s.topic.retry(ctx, func() (failed error) {
		spans := s.spansWhere(func(p *span) bool { return p.end == unlisted })
		// Ends come first: if no record has the time afterwards, none below those ends has.
		ends := s.topic.offsets(ctx, spans, question{time: latest, stable: s.query.Stable})
		var timed map[int32]listed
		if s.from.Kind == AtTime || s.lateTail() {
			timed = s.topic.offsets(ctx, spans, question{time: max(s.from.N, 0)})
		}
		starts := s.topic.offsets(ctx, spans, question{time: earliest})

		for _, p := range spans {
			start, end := starts[p.partition], ends[p.partition]
			p.err = cmp.Or(end.err, start.err, timed[p.partition].err)
			if p.err != nil {
				failed = p.err
				continue
			}

			p.next, p.end = max(p.next, start.offset), s.clip(end.offset)
			switch {
			case timed != nil:
				s.skipTo(p, timed[p.partition].offset)
			case s.from.Kind == AtEnd:
				p.next = max(p.next, end.offset)
			case s.from.Kind == AtOffset:
				p.next = max(p.next, s.from.N)
			}
		}
		return failed
	})
	if fatal(err) {
		return err
	}
	return ctx.Err()
}

// lateTail reports whether the search follows from the end, and the present ends cannot stand for those at its start.
func (s *Search) lateTail() bool {
	return s.from.Kind == AtEnd && (s.query.Cursor != "" || s.topic.failed ||
		s.topic.Clock.Wall()-s.from.N > TailDelayMax.Milliseconds()) && s.follows()
}

func (s *Search) follows() bool {
	return slices.ContainsFunc(s.spans, func(p *span) bool { return p.kind == growing })
}

// skipTo begins a span at the first record of the search's time, or at its end if first is negative. Timestamps need
// not rise, so the offsets before it get a span of their own.
func (s *Search) skipTo(p *span, first int64) {
	if first < 0 || first > p.end {
		first = p.end
	}
	if first <= p.next {
		return
	}

	before := &span{partition: p.partition, next: p.next, end: first, kind: earlier}
	if s.from.Kind == AtEnd {
		before.kind, before.err = missed, errLate
	}
	s.spans = append(s.spans, before)
	p.next = first
}

// clip applies an upper bound that is an offset. A time cannot end a range, since timestamps need not rise.
func (s *Search) clip(end int64) int64 {
	if s.until.Kind == AtOffset {
		return min(end, max(s.until.N, 0))
	}
	return end
}

// Extend adds the records and partitions that have arrived to a search that follows, and lets it try again where a
// partition has failed.
func (s *Search) Extend(ctx context.Context) error {
	clear(s.topic.silent)
	if err := s.topic.describe(ctx); fatal(err) {
		return err
	}
	s.addPartitions(0)

	spans := s.spansWhere(func(p *span) bool { return p.kind == growing })
	ends := s.topic.offsets(ctx, spans, question{time: latest, stable: s.query.Stable})
	if ctx.Err() != nil {
		return ctx.Err()
	}

	for _, p := range spans {
		p.err = ends[p.partition].err
		if p.err == nil && p.end != unlisted {
			p.end = max(p.end, s.clip(ends[p.partition].offset))
		}
	}
	return nil
}

// beginWithRemembered moves the offsets that the leaders' id tables name to the front, so that their hits come at once.
// The rest is still read, because a table lacks the copies that were aborted or have left the deduplication window.
func (s *Search) beginWithRemembered(ctx context.Context) error {
	wanted := func(p *span) bool { return p.readable() && p.kind == fixed }
	tables := s.topic.offsets(ctx, s.spansWhere(wanted), question{time: latest, id: s.query.Filter.terms.ID})

	var first, rest []*span
	for _, p := range s.spans {
		for _, at := range tables[p.partition].copies {
			if wanted(p) && p.next <= at && at < p.end {
				first = append(first, &span{partition: p.partition, next: at, end: at + 1})
				rest = append(rest, &span{partition: p.partition, next: p.next, end: at})
				p.next = at + 1
			}
		}
		rest = append(rest, p)
	}

	s.spans = append(first, rest...)
	return ctx.Err()
}

// setAside marks the beginning of a span as unread, up to where reading can go on, or else all of it.
func (s *Search) setAside(ctx context.Context, p *span, err error) {
	resume := p.next
	if bad, ok := errors.AsType[*batchError](err); ok {
		resume = bad.end
	} else if errors.Is(err, kerr.KafkaStorageError) {
		resume = s.pastDamage(ctx, p)
	} else if errors.Is(err, kerr.OffsetOutOfRange) {
		start := s.topic.offsets(ctx, []*span{p}, question{time: earliest})[p.partition]
		if start.err == nil && start.offset > p.next {
			resume, err = start.offset, errDeleted
		}
	}

	// The span is split only if something can be read behind the bad part. Otherwise it takes the error as a whole.
	resume = min(resume, p.end)
	nothingLeft := resume == p.end && p.kind != growing
	if resume <= p.next || nothingLeft {
		p.err = err
		return
	}

	s.spans = append(s.spans, &span{partition: p.partition, next: p.next, end: resume, err: err})
	p.next = resume
}

// pastDamage returns a readable offset that follows an unreadable one, or p.next if it finds none. It doubles its
// stride until a read succeeds, and then bisects.
func (s *Search) pastDamage(ctx context.Context, p *span) int64 {
	bad, good := p.next, p.end
	for stride := int64(1); good-bad > 1; stride *= 2 {
		stride = min(stride, (good-bad)/2)
		switch _, err := s.topic.fetch(ctx, p.partition, bad+stride, 1, false); {
		case err == nil:
			good = bad + stride
		case errors.Is(err, kerr.KafkaStorageError):
			bad += stride
		default:
			return p.next
		}
	}

	if good == p.end {
		return p.next
	}
	return good
}
