package front

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// Holds reports whether a topic remembers the id of a record with the same content, where Append would look for it. It
// stores no record; as any duplicate, one that is found takes an offset.
func (c Caller) Holds(ctx context.Context, topic string, r Record) (bool, error) {
	t, failed := c.topic(ctx, topic)
	if failed != nil {
		return false, failed
	}

	// No log ends there, and only a batch of duplicates passes an expected end that is wrong.
	never := Position{Partition: partitionOf(&r, int32(len(t.Partitions)), 0), Offset: math.MaxInt64}
	_, err := c.Append(ctx, topic, []Record{r}, AppendOptions{Expect: &never, NoWait: true})
	if e, _ := errors.AsType[*Error](err); e.is(ErrMoved) || e.is(ErrConflict) || e.is(ErrFull) || e.is(ErrTooLarge) {
		return false, nil
	}
	return err == nil, err
}

// PastRetention returns a warning if the timestamp of a record is already past the topic's retention.ms, and else "".
// After an Append to the topic it usually needs no request.
func (c Caller) PastRetention(ctx context.Context, topic string, records []Record) (warning string) {
	if !anyDated(records) {
		return ""
	}

	to, _, err := c.route(ctx, topic)
	if err != nil || to.RetentionMs < 0 {
		return ""
	}

	oldest := c.c.clk.Wall() - to.RetentionMs
	i := slices.IndexFunc(records, func(r Record) bool { return !r.Time.IsZero() && r.Time.UnixMilli() < oldest })
	if i < 0 {
		return ""
	}

	at := records[i].Time.UTC()
	return fmt.Sprintf("record %d has the timestamp %d (%s), which is past retention.ms=%d of topic %q, so it may be "+
		"deleted within a day; timestamps are in milliseconds",
		i, at.UnixMilli(), at.Format(time.DateOnly), to.RetentionMs, topic)
}

// anyDated runs for every append, so it does not copy the records as slices.ContainsFunc would.
func anyDated(records []Record) bool {
	for i := range records {
		if !records[i].Time.IsZero() {
			return true
		}
	}
	return false
}
