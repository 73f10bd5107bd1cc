package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/compat/client"
	"sekali/internal/testkit/rawclient"
)

// view is what can be seen of the data that moves: lines by what they are about.
type view map[string][]string

var movedGroups = []string{"moved-readers", "moved-processors", "moved-live"}

// look reads everything: each batch by its bytes, what is committed, where a time is found, and where the groups stand.
// Of the table, which is compacted at any time, it is the newest value of each key. A tombstone counts as no value,
// since compaction may remove it.
func (m *mover) look() (view, error) {
	v := view{}
	table := map[string]string{}
	s, err := newSide(m.addr, "moved")
	if err != nil {
		return nil, err
	}
	defer s.close()
	for topic, n := range movedTopics {
		committed, middle := map[int32][]string{}, int64(0)
		err := client.ReadAll(m.ctx, m.addr, topic, kgo.ReadCommitted(), func(r *kgo.Record) {
			if topic == "moved-table" {
				table[string(r.Key)] = fmt.Sprintf("%s: %d %q", r.Key, r.Offset, r.Value)
				if r.Value == nil {
					delete(table, string(r.Key))
				}
				return
			}
			if r.Offset == 1000 {
				middle = r.Timestamp.UnixMilli()
			}
			committed[r.Partition] = append(committed[r.Partition], fmt.Sprintf("%d %d %q %.40q %d", r.Offset,
				r.Timestamp.UnixMilli(), r.Key, r.Value, len(r.Headers)))
		})
		if err != nil {
			return nil, err
		}
		for p := range n {
			v["committed in "+topic] = append(v["committed in "+topic], committed[p]...)
		}
		if topic == "moved-table" {
			v["newest in "+topic] = slices.Sorted(maps.Values(table))
			continue
		}
		if err := m.places(s, v, topic, middle); err != nil {
			return nil, err
		}
	}
	for _, g := range movedGroups {
		o, err := m.adm.FetchOffsets(m.ctx, g)
		if err != nil {
			return nil, fmt.Errorf("group %s: %w", g, err)
		}
		for _, r := range o.Sorted() {
			v["offsets of "+g] = append(v["offsets of "+g], fmt.Sprintf("%s-%d %d %q %v", r.Topic, r.Partition, r.At, r.Metadata,
				r.Err))
		}
	}
	return v, nil
}

// places tells where the partitions of a topic begin, where they have a time, and what lies in them.
func (m *mover) places(s *side, v view, topic string, middle int64) error {
	starts, err := m.adm.ListStartOffsets(m.ctx, topic)
	if err != nil {
		return err
	}
	at, err := m.adm.ListOffsetsAfterMilli(m.ctx, middle, topic)
	if err != nil {
		return err
	}
	for p := range movedTopics[topic] {
		what := fmt.Sprintf("%s-%d", topic, p)
		start, _ := starts.Lookup(topic, p)
		found, _ := at.Lookup(topic, p)
		v["start and time of "+what] = []string{fmt.Sprint(start.Offset, " ", found.Offset, " ", found.Timestamp)}
		if v["batches of "+what], err = batchesFrom(s, topic, p, start.Offset); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	return nil
}

// batchesFrom describes the batches of a partition from an offset on.
func batchesFrom(s *side, topic string, p int32, next int64) (all []string, err error) {
	for {
		resp, err := s.c.Call(rawclient.Fetch(12, topic, p, next))
		if err != nil {
			return nil, err
		}
		f := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if f.ErrorCode != 0 {
			return nil, fmt.Errorf("fetch from %d: code %d", next, f.ErrorCode)
		}
		if len(f.RecordBatches) == 0 {
			return append(all, fmt.Sprintf("end %d", f.HighWatermark)), nil
		}
		for b := f.RecordBatches; len(b) > 0; {
			var text string
			if text, next, b = describe(b); b == nil {
				return append(all, text), nil
			}
			all = append(all, text)
		}
	}
}

// differs says where another view is not this one; "": nowhere.
func (v view) differs(w view) string {
	var all []string
	for _, what := range slices.Sorted(maps.Keys(v)) {
		a, b := v[what], w[what]
		for i := range max(len(a), len(b)) {
			x, y := "nothing", "nothing"
			if i < len(a) {
				x = a[i]
			}
			if i < len(b) {
				y = b[i]
			}
			if x != y {
				all = append(all, fmt.Sprintf("%s (%d lines, %d), line %d: %s, then %s", what, len(a), len(b), i+1, x, y))
				break
			}
		}
	}
	return strings.Join(all, "\n")
}
