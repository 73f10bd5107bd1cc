package adminapi

import "sekali/store"

// warnOfMovedKeys logs each ordered queue that reads a topic which has just got more partitions.
func (s *Handlers) warnOfMovedKeys(topic string) {
	for _, id := range s.configuredGroups() {
		g := s.settings.Spares().Get(id)
		if g == nil || !s.settings.OfQueue(id, g.ByTake).Ordered {
			continue
		}

		if _, reads := g.Fresh[topic]; reads {
			s.log.Warn("the topic of an ordered queue has more partitions, so keys move; a key's new records may be "+
				"delivered before its unfinished ones", "group", clipTo(id, store.NameBytesMax), "topic", topic)
		}
	}
}
