package shareapi

import (
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
)

// mayAddTopic reports whether a caller may make a queue read a topic. The node writes the queue's dead letters with its
// own rights, and even one without a copy has the worker's reason, which may quote the record. So whoever adds a topic
// must be allowed to write them itself, like one who changes the queue's settings. That check has covered the queue's
// own topic, and those that it reads already.
func (s *Handlers) mayAddTopic(c api.Caller, queue, topic string) bool {
	rights := s.node.Authorizer
	if rights == nil {
		return true
	}

	set := s.node.Settings.OfQueue(queue)
	if set.DeadTopic == "" || set.Topic == topic {
		return true
	}
	if record := s.node.Settings.Spares().Get(queue); record != nil {
		if _, reads := record.Fresh[topic]; reads {
			return true
		}
	}

	if rights.May(c.Who(), auth.Alter, auth.Cluster, auth.ClusterName) ||
		s.guard.May(c, auth.Write, auth.Topic, set.DeadTopic) {
		return true
	}

	s.node.Complaints.Warn("a queue may not begin a further topic for a user who lacks Write on its dead-letter topic",
		"group", api.Clip(queue), "topic", api.Clip(topic), "principal", api.Clip(c.Who().Name),
		"help", "have a user with that right run sekali group reset-offsets for the queue and the topic")
	return false
}
