package queueadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/front"
	"sekali/internal/share"
)

// lookupBytes is how much one read for a single record takes along, since the next one is often close by.
const lookupBytes = 64 << 10

// lookup reads single records, and keeps the page of the last one.
type lookup struct {
	c    front.Caller
	from front.Position // of the page
	page front.Page
}

// at returns the record at a position, or nil if it has been deleted.
func (l *lookup) at(ctx context.Context, at front.Position) (*front.Stored, error) {
	samePartition := at.Topic == l.from.Topic && at.Partition == l.from.Partition
	inPage := samePartition && l.from.Offset <= at.Offset && at.Offset < l.page.Next.Offset
	if !inPage {
		page, err := l.c.Read(ctx, at, front.ReadOptions{MaxBytes: lookupBytes, Uncommitted: true})
		e, _ := errors.AsType[*front.Error](err)
		switch {
		case errors.Is(err, front.ErrOutOfRange) && at.Offset < e.Start:
			page.Next.Offset = e.Start
		case err != nil:
			return nil, err
		case page.Next.Offset <= at.Offset:
			return nil, &front.Error{Kind: front.ErrUnavailable,
				Message: fmt.Sprintf("the leader of %s-%d does not show offset %d", at.Topic, at.Partition, at.Offset)}
		}

		l.from, l.page = at, page
	}

	i, found := slices.BinarySearchFunc(l.page.Records, at.Offset, func(s front.Stored, offset int64) int {
		return cmp.Compare(s.At.Offset, offset)
	})
	if !found {
		return nil, nil
	}
	return &l.page.Records[i], nil
}

// originals are the records of one partition that a queue reads.
type originals struct {
	topicPartition
	front.Bounds
	compacted bool // or the caller may not know
	lookup    *lookup
}

func openOriginals(ctx context.Context, l *lookup, tp topicPartition) (*originals, error) {
	bounds, err := l.c.BoundsOf(ctx, tp.topic, tp.partition)
	if err != nil {
		return nil, err
	}

	settings, err := l.c.Settings(ctx, tp.topic)
	if err != nil && !errors.Is(err, front.ErrDenied) {
		return nil, err
	}

	compacted := err != nil || strings.Contains(settings["cleanup.policy"], "compact")
	return &originals{tp, bounds, compacted, l}, nil
}

// gone reports whether the record at an offset has been deleted. It reads only where compaction may have done that.
func (o *originals) gone(ctx context.Context, offset int64) (bool, error) {
	if offset < o.Start || offset >= o.End || !o.compacted {
		return offset < o.Start, nil
	}

	record, err := o.lookup.at(ctx, front.Position{Topic: o.topic, Partition: o.partition, Offset: offset})
	return record == nil, err
}

// checkTime sets BadTime, with its reason, in a letter that the queue has listed. The queue parks a record for its due
// time without a delivery, which leaves it with a count of 1.
func (o *originals) checkTime(ctx context.Context, l *Letter) {
	if l.Parked && l.Count == 1 {
		l.Reason = o.badTime(ctx, l.Offset)
		l.BadTime = l.Reason != ""
	}
}

// unknownDueTime stands in for a reason. It says nothing about the record, so no filter matches it.
const unknownDueTime = "the record cannot be read now, so its due time is not known"

// badTime returns what is wrong with the due time of the record at an offset, if anything is. A record that cannot be
// read does not pass for one with a good time.
func (o *originals) badTime(ctx context.Context, offset int64) (reason string) {
	record, err := o.lookup.at(ctx, front.Position{Topic: o.topic, Partition: o.partition, Offset: offset})
	if err != nil {
		return unknownDueTime
	}
	if record == nil {
		return ""
	}

	for _, h := range record.Headers {
		if h.Name != share.NotBeforeHeader {
			continue
		}
		if _, err := share.ParseNotBefore(h.Value); err != nil {
			return err.Error() + "; produce it again with the right time, then dismiss it"
		}
	}
	return ""
}
