package queues

import "github.com/twmb/franz-go/pkg/kerr"

// refusesTopic reports whether a worker asks for a new topic while the queue reads the one that it was created for.
// A Kafka client may subscribe to several topics, as with any share group, so a session is never refused.
func (c *call) refusesTopic(topic string) bool {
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
