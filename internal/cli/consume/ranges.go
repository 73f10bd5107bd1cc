package consume

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rangesShown is how many partitions one message names.
const rangesShown = 5

func (p Partition) rangeText(start, end int64) string {
	return fmt.Sprintf("%s-%d starts at offset %d and ends at %d", p.Topic, p.Number, start, end)
}

// checkFrom names the partitions that lack the offset of c.From. That is an error if the run could read nothing.
func (c *Config) checkFrom(starts, ends Offsets) error {
	var outside []string
	beyond := 0
	for _, p := range slices.SortedFunc(maps.Keys(ends), func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	}) {
		if c.From.n > ends[p] {
			beyond++
		}
		if c.From.n > ends[p] || c.From.n < starts[p] {
			outside = append(outside, p.rangeText(starts[p], ends[p]))
		}
	}
	if len(outside) == 0 {
		return nil
	}

	if more := len(outside) - rangesShown; more > 0 {
		outside = append(outside[:rangesShown], fmt.Sprintf("and %d more", more))
	}
	text := fmt.Sprintf("--from %d is out of range: %s", c.From.n, strings.Join(outside, "; "))
	if c.AtEnd && c.Group == "" && beyond == len(ends) {
		return errors.New(text)
	}
	c.Notice(text)
	return nil
}

// advance notes that the records of f up to last are passed on, and reports those that were deleted before them.
func (s *session) advance(f *kgo.FetchTopicPartition, last *kgo.Record) {
	p := Partition{f.Topic, f.Partition}
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, ok := s.next[p]; ok {
		s.missed(p, at, min(f.LogStartOffset, f.Records[0].Offset))
		s.next[p] = last.Offset + 1
	}
}

// missed reports the offsets in [from, to), if there are any.
func (s *session) missed(p Partition, from, to int64) {
	if from < to {
		s.Notice(fmt.Sprintf("%s-%d: offsets %d to %d were deleted before they were read", p.Topic, p.Number, from, to-1))
	}
}
