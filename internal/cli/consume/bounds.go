package consume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"sekali/batch"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Partition names one partition of a topic.
type Partition struct {
	Topic  string
	Number int32
}

// Offsets has one offset for each partition.
type Offsets map[Partition]int64

// Bounds returns the first offsets of the chosen partitions, and those after the last record that the isolation level
// shows.
func (c *Config) Bounds(ctx context.Context, cl *kgo.Client) (starts, ends Offsets, err error) {
	adm := kadm.NewClient(cl)
	starts, err = c.list(ctx, adm.ListStartOffsets)
	if err != nil {
		if NoLeader(err) {
			ctx, cancel := context.WithTimeout(ctx, c.Timeout)
			defer cancel()
			topics, _ := adm.ListTopics(ctx, c.Topics...) // without them the first error stands
			err = cmp.Or(Offline(topics), err)
		}
		return nil, nil, err
	}

	list := adm.ListCommittedOffsets
	if c.Uncommitted {
		list = adm.ListEndOffsets
	}
	ends, err = c.list(ctx, list)
	return starts, ends, err
}

type lister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// list returns the offsets that list reports for the chosen partitions. A missing topic or partition is an error.
func (c *Config) list(ctx context.Context, list lister) (all Offsets, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()

	err = outlastElections(ctx, func() error {
		all, err = c.listOnce(ctx, list)
		return err
	})
	return all, err
}

func (c *Config) listOnce(ctx context.Context, list lister) (Offsets, error) {
	listed, err := list(ctx, c.Topics...)
	if err != nil {
		return nil, err
	}

	all := Offsets{}
	for _, topic := range c.Topics {
		whole := listed[topic][-1].Err // of the topic itself
		if len(listed[topic]) == 0 || errors.Is(whole, kerr.UnknownTopicOrPartition) {
			return nil, fmt.Errorf("%s: UNKNOWN_TOPIC_OR_PARTITION: no such topic; see: sekali topic list", topic)
		}
		if whole != nil {
			return nil, fmt.Errorf("topic %s: %w", topic, whole)
		}
		for _, p := range c.Partitions {
			if _, ok := listed[topic][p]; !ok {
				return nil, fmt.Errorf("%s has no partition %d", topic, p)
			}
		}

		for p, o := range listed[topic] {
			if len(c.Partitions) > 0 && !slices.Contains(c.Partitions, p) {
				continue
			}
			if o.Err != nil {
				return nil, fmt.Errorf("%s-%d: %w", topic, p, o.Err)
			}
			all[Partition{topic, p}] = o.Offset
		}
	}
	return all, nil
}

// resolve turns c.From into offsets.
func (c *Config) resolve(ctx context.Context, cl *kgo.Client, starts, ends Offsets) (Offsets, error) {
	from := maps.Clone(starts)
	switch c.From.kind {
	case atEnd:
		return maps.Clone(ends), nil
	case atOffset:
		highs, err := c.list(ctx, kadm.NewClient(cl).ListEndOffsets) // an offset may lie in a hole or an open transaction
		if err != nil {
			return nil, err
		}
		for p := range from {
			from[p] = min(max(from[p], c.From.n), highs[p]) // the client would reset an offset beyond the end
		}
		return from, c.checkFrom(starts, highs)
	case atLast:
		return c.last(ctx, starts, ends)
	case atTime:
		return c.list(ctx, func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
			// On the wire a negative time means something else: -1 is the end of the log.
			return kadm.NewClient(cl).ListOffsetsAfterMilli(ctx, max(c.From.n, 0), topics...)
		})
	}
	return from, nil
}

// last finds the offset of the Nth record before the end of each partition. Transaction markers, aborted records and
// compaction use up offsets, so it counts records, in windows that grow backwards until they hold enough.
func (c *Config) last(ctx context.Context, starts, ends Offsets) (Offsets, error) {
	found := maps.Clone(starts)
	upto, wanted := Offsets{}, Offsets{}
	for p, end := range ends {
		if c.From.n == 0 {
			found[p] = end
		} else if end-starts[p] > c.From.n {
			upto[p], wanted[p] = end, c.From.n
		}
	}

	// upto has the partitions that still lack records, each with the offset below which the next window lies.
	for window := c.From.n + 64; len(upto) > 0; window *= 4 {
		from, runs := Offsets{}, map[Partition][]run{}
		for p, end := range upto {
			from[p] = max(starts[p], end-window)
		}
		s := &session{Config: c, ends: upto, bounded: true, out: offsetRuns(runs)}
		if err := s.readPartitions(ctx, from); err != nil {
			return nil, err
		}

		for p := range from {
			for _, r := range slices.Backward(runs[p]) {
				if n := min(wanted[p], r.end-r.first); n > 0 {
					found[p] = r.end - n
					wanted[p] -= n
				}
			}
			upto[p] = from[p]
			if wanted[p] == 0 || from[p] == starts[p] {
				delete(upto, p)
			}
		}
	}
	return found, nil
}

// run is consecutive offsets that all hold a record; end is exclusive.
type run struct{ first, end int64 }

// offsetRuns is a Sink that keeps only which offsets it was given.
type offsetRuns map[Partition][]run

func (o offsetRuns) Flush() error { return nil }

func (o offsetRuns) Write(r *kgo.Record) error {
	p := Partition{r.Topic, r.Partition}
	if n := len(o[p]); n > 0 && o[p][n-1].end == r.Offset {
		o[p][n-1].end++
	} else {
		o[p] = append(o[p], run{r.Offset, r.Offset + 1})
	}
	return nil
}

// recordsEnd is the offset after the last record that a batch has below end, or its base offset if it has none there.
// Of a batch that cannot be read it is end: the client will report that one.
func recordsEnd(v batch.View, end int64) int64 {
	found := v.BaseOffset()
	if v.Count() == 0 {
		return found
	}

	v, _, err := batch.Next(v)
	if err != nil || v.Count() == v.LastOffsetDelta()+1 { // in a batch without holes, every offset has a record
		return end
	}

	err = v.Records(func(r batch.Record) error {
		if offset := v.BaseOffset() + int64(r.OffsetDelta); offset < end {
			found = offset + 1
		}
		return nil
	})
	if err != nil {
		return end
	}
	return found
}
