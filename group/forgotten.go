package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kerr"
)

const whyExpired = "they have expired"

// forgetting notes the committed offsets of g that are about to be removed. The result logs them, with a line for each
// topic, once they are gone: the log is then the only place from which an operator can set them again.
func (s *shard) forgetting(g *group, keys []tpKey, why string) (log func()) {
	logger, byTopic := s.m.cfg.Queues.Logger, map[string][]string{}
	expired := map[tpKey]int64{}
	for _, k := range keys {
		c, ok := g.offsets.live[k]
		if ok && logger != nil {
			byTopic[k.topic] = append(byTopic[k.topic], fmt.Sprintf("%d:%d", k.partition, c.offset))
		}
		if ok && why == whyExpired {
			expired[k] = c.offset
		}
	}

	return func() {
		for _, k := range sortedKeys(expired) {
			s.left(g.id, k, expired[k], -1)
		}

		for _, topic := range sortedStrings(byTopic) {
			slices.Sort(byTopic[topic])
			logger.Info("a group's offsets were removed", "group", fmt.Sprintf("%.300s", g.id), "topic", topic,
				"partition_offsets", strings.Join(byTopic[topic], ","), "cause", why)
		}
	}
}

// left calls Events.Left, unless from is no offset.
func (s *shard) left(id string, k tpKey, from, to int64) {
	if tell := s.m.cfg.Events.Left; tell != nil && from >= 0 {
		tell(id, TP{Topic: k.topic, Partition: k.partition}, from, to)
	}
}

// resetting notes the committed offsets that a commit from outside the group is about to replace. The result logs those
// that it did replace, given the commit's codes.
//
// On the wire a reset is the same as the commit of a consumer that assigns its partitions itself. So the line is
// written for the first commit of each connection to a partition: a tool's every reset, and a consumer's start.
func (s *shard) resetting(in *CommitIn, codes []*kerr.Error) (log func([]*kerr.Error)) {
	g, logger := s.groups[in.Group], s.m.cfg.Queues.Logger
	if g == nil || logger == nil {
		return func([]*kerr.Error) {}
	}
	if in.Sender == "" {
		g.offsets.setBy = nil
		return func([]*kerr.Error) {}
	}

	sender, former := xxhash.Sum64String(in.Sender), map[int]int64{}
	for i, tp := range in.TPs {
		k := tpKey{tp.Topic, tp.Partition}
		was, committed := g.offsets.live[k]
		moves := codes[i] == nil && committed && was.offset != in.Offsets[i].Offset
		if moves && g.offsets.setBy[k] != sender {
			former[i] = was.offset
		}
	}

	return func(codes []*kerr.Error) {
		from, to := map[string][]string{}, map[string][]string{}
		byPartition := func(i, j int) int { return cmp.Compare(in.TPs[i].Partition, in.TPs[j].Partition) }
		for _, i := range slices.SortedFunc(maps.Keys(former), byPartition) {
			if codes[i] != nil {
				continue
			}
			if g.offsets.setBy == nil {
				g.offsets.setBy = map[tpKey]uint64{}
			}

			tp := in.TPs[i]
			g.offsets.setBy[tpKey{tp.Topic, tp.Partition}] = sender
			from[tp.Topic] = append(from[tp.Topic], fmt.Sprintf("%d:%d", tp.Partition, former[i]))
			to[tp.Topic] = append(to[tp.Topic], fmt.Sprintf("%d:%d", tp.Partition, in.Offsets[i].Offset))
		}

		for _, topic := range sortedStrings(from) {
			logger.Info("a group's offsets were set from outside the group", "group", fmt.Sprintf("%.300s", g.id),
				"topic", topic, "partition_offsets", strings.Join(from[topic], ","),
				"new_offsets", strings.Join(to[topic], ","), "client", in.Sender)
		}
	}
}
