package queues

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// refusesTopic reports whether a worker asks for a new topic while the queue reads the one that it was created for,
// or for one that the queue may not begin. A session is never refused: a Kafka client may subscribe to several topics,
// as with any share group, and its heartbeat is checked.
func (c *call) refusesTopic(topic string) bool {
	if !c.Session && c.Worker.ID != share.CreatorID && c.g.mayNotBegin(topic) {
		c.reply.Code = kerr.InvalidTopicException.Code
		return true
	}

	_, begun := c.g.record.Fresh[topic]
	own, known := c.g.record.Fresh[c.set.Topic]
	readsOwn := known && !own.NameOnly()
	if c.Session || begun || !readsOwn {
		return false
	}

	c.g.warn("a worker asks a queue for another topic than its own, and gets no records", "group", c.g.id,
		"topic", topic, "own", c.set.Topic)
	c.reply.Code = kerr.InvalidTopicException.Code
	return true
}

// mayNotBegin reports whether a topic is new to the queue, and Config.MayBegin forbids it.
func (g *group) mayNotBegin(topic string) bool {
	_, begun := g.record.Fresh[topic]
	if may := g.service.cfg.MayBegin; begun || may == nil || may(g.id, topic) {
		return false
	}

	g.warn("a worker asks an auto-created queue for a topic that has a created queue, and gets no records",
		"group", g.id, "topic", topic, "help", "check the names, or run sekali group reset-offsets")
	return true
}
