package group

import (
	"fmt"
	"slices"
	"strings"
)

const whyExpired = "they have expired"

// forgetting notes the committed offsets of g that are about to be removed. The result logs them, with a line for each
// topic, once they are gone: the log is then the only place from which an operator can set them again.
func (s *shard) forgetting(g *group, keys []tpKey, why string) (log func()) {
	logger, byTopic := s.m.cfg.Queues.Logger, map[string][]string{}
	for _, k := range keys {
		if c, ok := g.offsets.live[k]; ok && logger != nil {
			byTopic[k.topic] = append(byTopic[k.topic], fmt.Sprintf("%d:%d", k.partition, c.offset))
		}
	}
	return func() {
		for _, topic := range sortedStrings(byTopic) {
			slices.Sort(byTopic[topic])
			logger.Info("a group's offsets were removed", "group", fmt.Sprintf("%.300s", g.id), "topic", topic,
				"partition_offsets", strings.Join(byTopic[topic], ","), "cause", why)
		}
	}
}
