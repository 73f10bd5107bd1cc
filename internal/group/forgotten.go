package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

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

// sessionExpired reports a member that has fallen silent. By the time of an alert, only the log can tell who that was.
func (g *group) sessionExpired(kind, client, host string) {
	cfg := &g.s.m.cfg
	if cfg.Events.SessionExpired != nil {
		cfg.Events.SessionExpired(kind)
	}

	if cfg.Queues.Logger != nil {
		cfg.Queues.Logger.Info("a member's session has expired", "group", fmt.Sprintf("%.300s", g.id),
			"client", fmt.Sprintf("%.300s", client), "host", host)
	}
}

// left calls Events.Left, unless neither from nor to is an offset.
func (s *shard) left(id string, k tpKey, from, to int64) {
	if tell := s.m.cfg.Events.Left; tell != nil && max(from, to) >= 0 {
		topicID, _, _ := s.m.topics.Lookup(k.topic)
		tell(id, TP{k.topic, topicID, k.partition}, from, to)
	}
}

// created calls Events.Created for a group that is about to enter the shard, unless that is being loaded.
func (s *shard) created(id string) {
	if tell := s.m.cfg.Events.Created; tell != nil && s.ready.Load() && s.groups[id] == nil {
		tell(id)
	}
}

// resetting notes the committed offsets that a reset is about to replace. The result logs those that it did replace,
// given the commit's codes.
func (s *shard) resetting(in *CommitIn, codes []*kerr.Error) (log func([]*kerr.Error)) {
	g, logger := s.groups[in.Group], s.m.cfg.Queues.Logger
	if g != nil && in.Sender == "" {
		g.offsets.setOutside = nil
	}
	if logger == nil || in.Sender == "" {
		return func([]*kerr.Error) {}
	}

	former := map[int]int64{} // by the place in the commit
	for i, tp := range in.TPs {
		k := tpKey{tp.Topic, tp.Partition}
		if g != nil && codes[i] == nil && g.offsets.isReset(k, in.Offsets[i].Offset, in.FromTool) {
			former[i] = g.offsets.live[k].offset
		}
	}

	return func(codes []*kerr.Error) {
		s.noteSetOutside(in, codes)

		from, to := map[string][]string{}, map[string][]string{}
		byPartition := func(i, j int) int { return cmp.Compare(in.TPs[i].Partition, in.TPs[j].Partition) }
		for _, i := range slices.SortedFunc(maps.Keys(former), byPartition) {
			if codes[i] != nil {
				continue
			}

			tp := in.TPs[i]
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

// isReset reports whether a commit from outside the group resets a partition's offset.
//
// On the wire, a jump over unread records is the same as the progress of a consumer that assigns its partitions itself.
// A move forward therefore counts as progress if the offset that it replaces came from outside too, unless a known tool
// sends it. Where an offset came from is not stored, so the first move after the group was loaded counts as a reset.
func (t *offsetTable) isReset(k tpKey, to int64, fromTool bool) bool {
	was, committed := t.live[k]
	if !committed || to == was.offset {
		return false
	}
	return to < was.offset || fromTool || !t.setOutside[k]
}

// noteSetOutside remembers the partitions for which a commit from outside the group has succeeded.
func (s *shard) noteSetOutside(in *CommitIn, codes []*kerr.Error) {
	g := s.groups[in.Group]
	if g == nil {
		return
	}
	if g.offsets.setOutside == nil {
		g.offsets.setOutside = map[tpKey]bool{}
	}

	for i, tp := range in.TPs {
		if codes[i] == nil {
			g.offsets.setOutside[tpKey{tp.Topic, tp.Partition}] = true
		}
	}
}
