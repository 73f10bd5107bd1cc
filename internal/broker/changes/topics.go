package changes

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/broker/api"
)

func createTopics(c *change, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	for _, t := range resp.Topics {
		c.note(t.Topic, t.ErrorCode)
	}

	for _, t := range req.Topics {
		code, d := c.take(t.Topic), audit.Details{"partitions": t.NumPartitions, "replicas": t.ReplicationFactor}
		if placed := t.ReplicaAssignment; len(placed) > 0 {
			d["partitions"], d["replicas"] = len(placed), len(placed[0].Replicas)
		}
		for _, s := range t.Configs {
			addSetting(d, "set", s.Name, s.Value, code)
		}
		c.record(topicResource, t.Topic, code, d)
	}
}

func deleteTopics(c *change, req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
	for _, t := range resp.Topics {
		c.record(topicResource, c.topicName(api.OrEmpty(t.Topic), t.TopicID), t.ErrorCode, nil)
	}

	// After an error of the whole request the response lists no topics, so they are taken from the request.
	if c.whole == 0 {
		return
	}
	for _, name := range req.TopicNames {
		c.record(topicResource, name, c.whole, nil)
	}
	for _, t := range req.Topics {
		c.record(topicResource, c.topicName(api.OrEmpty(t.Topic), t.TopicID), c.whole, nil)
	}
}

func createPartitions(c *change, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	for _, t := range resp.Topics {
		c.note(t.Topic, t.ErrorCode)
	}
	for _, t := range req.Topics {
		c.record(topicResource, t.Topic, c.take(t.Topic), audit.Details{"partitions": t.Count})
	}
}

func deleteRecords(c *change, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
	starts := map[partition]int64{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			at := partition{t.Topic, p.Partition}
			c.note(at, p.ErrorCode)
			starts[at] = max(starts[at], p.LowWatermark)
		}
	}

	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			at := partition{t.Topic, p.Partition}
			code, before := c.take(at), p.Offset
			if code == 0 && before == -1 { // the high watermark
				before = starts[at]
			}
			if c.mirror != "" { // it follows the retention of its source, and trims its journal
				c.recordRoutine(topicResource, t.Topic, code, nil, audit.Details{decimal(p.Partition): before})
			} else {
				c.record(topicResource, t.Topic, code, audit.Details{"partition": p.Partition, "before": before})
			}
		}
	}
}
