package queues

import "github.com/twmb/franz-go/pkg/kerr"

// refusesTopic reports whether the queue was created for another topic, and has not begun to read this one. A session
// only gets no records, since an error would end a stock client that also reads the right topic.
func (c *call) refusesTopic(topic string) bool {
	_, begun := c.g.record.Fresh[topic]
	if begun || c.set.Topic == "" || c.set.Topic == topic {
		return false
	}

	c.g.warn("a worker asks a queue for another topic than its own, and gets no records", "group", c.g.id,
		"topic", topic, "own", c.set.Topic)
	if !c.Session {
		c.reply.Code = kerr.InvalidTopicException.Code
	}
	return true
}
