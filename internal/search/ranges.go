package search

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The timestamps with which ListOffsets asks for the ends of a log.
const latest, earliest = -1, -2

var errDeleted = errors.New("the records were deleted before the search reached them")

func (s *Search) spansWhere(wanted func(*span) bool) []*span {
	return slices.DeleteFunc(slices.Clone(s.spans), func(p *span) bool { return !wanted(p) })
}

// list gives each unlisted span its offsets, or an error.
func (s *Search) list(ctx context.Context) error {
	err := s.topic.retry(ctx, func() (failed error) {
		spans := s.spansWhere(func(p *span) bool { return p.end == unlisted })
		// Ends come first: if no record has the time afterwards, none below those ends has.
		ends := s.topic.offsets(ctx, spans, question{time: latest, stable: s.query.Stable})
		starts := s.starts(ctx, spans, ends)
		for _, p := range spans {
			start, end := starts[p.partition], ends[p.partition]
			if p.err = cmp.Or(end.err, start.err); p.err != nil {
				failed = p.err
				continue
			}
			switch s.from.Kind {
			case AtEnd:
				start.offset = end.offset
			case AtOffset:
				start.offset = max(start.offset, s.from.N)
			}
			p.next, p.end = max(p.next, start.offset), s.clip(end.offset)
		}
		return failed
	})
	if fatal(err) {
		return err
	}
	return ctx.Err()
}

// starts lists where the spans begin. For a time that is one offset early: the records that a repair has discarded have
// no time, so the leader passes over them although they may have been in the range.
func (s *Search) starts(ctx context.Context, spans []*span, ends map[int32]listed) map[int32]listed {
	starts := s.topic.offsets(ctx, spans, question{time: earliest})
	if s.from.Kind != AtTime {
		return starts
	}
	for p, timed := range s.topic.offsets(ctx, spans, question{time: max(s.from.N, 0)}) {
		if timed.offset < 0 {
			timed.offset = ends[p].offset
		}
		if !s.query.exactStart {
			timed.offset--
		}
		starts[p] = listed{offset: max(starts[p].offset, timed.offset), err: cmp.Or(starts[p].err, timed.err)}
	}
	return starts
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
	spans := s.spansWhere(func(p *span) bool { return p.last })
	ends := s.topic.offsets(ctx, spans, question{time: latest, stable: s.query.Stable})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, p := range spans {
		if p.err = ends[p.partition].err; p.err == nil && p.end != unlisted {
			p.end = max(p.end, s.clip(ends[p.partition].offset))
		}
	}
	return nil
}

// lookUpID narrows the search to the offsets that the leaders' id tables name, if one of them is a hit. Otherwise the
// whole range stays, because a table has neither aborted nor expired ids. So does a partition without a table.
func (s *Search) lookUpID(ctx context.Context) error {
	tables := s.topic.offsets(ctx, s.spansWhere((*span).readable), question{time: latest, id: s.query.Filter.terms.ID})
	var narrow []*span
	for _, p := range s.spans {
		table := tables[p.partition]
		if !table.hasTable {
			narrow = append(narrow, p)
		}
		for _, at := range table.copies {
			if at < p.next || at >= p.end {
				continue
			}
			one := span{partition: p.partition, next: at, end: at + 1}
			narrow = append(narrow, new(one))
			err := s.scan(ctx, &one, func(h *Hit) bool {
				s.indexed = s.indexed || h.State != Aborted
				return false
			})
			if fatal(err) {
				return err
			}
		}
	}
	if s.hits = 0; s.indexed {
		s.spans = narrow
	}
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
	if resume = min(resume, p.end); resume <= p.next || resume == p.end && !p.last {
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
