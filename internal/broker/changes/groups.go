package changes

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/broker/api"
	"sekali/internal/share/reset"
)

func deleteGroups(c *change, req *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse) {
	for _, g := range resp.Groups {
		c.note(g.Group, g.ErrorCode)
	}
	for _, id := range req.Groups {
		c.record(groupResource, id, c.take(id), nil)
	}
}

// commitOffsets records a commit from outside the group. It is routine, because an operator's reset looks like the
// commit of a consumer that assigns its own partitions.
func commitOffsets(c *change, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			c.note(partition{c.topicName(t.Topic, t.TopicID), p.Partition}, p.ErrorCode)
		}
	}

	// Partitions with the same outcome share one event.
	for _, t := range req.Topics {
		topic, byCode := c.topicName(t.Topic, t.TopicID), map[int16]audit.Details{}
		for _, p := range t.Partitions {
			code := c.take(partition{topic, p.Partition})
			if byCode[code] == nil {
				byCode[code] = audit.Details{}
			}
			byCode[code][decimal(p.Partition)] = p.Offset
		}
		for code, offsets := range byCode {
			c.recordRoutine(groupResource, req.Group, code, audit.Details{"topic": topic}, offsets)
		}
	}
}

func deleteOffsets(c *change, req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse) {
	c.noteWhole(resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			c.note(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}

	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			c.record(groupResource, req.Group, c.take(partition{t.Topic, p.Partition}),
				audit.Details{"topic": t.Topic, "partition": p.Partition})
		}
	}
}

// removeMembers records the members that do not leave by themselves. An administrator names them by their instance id
// alone or several at once, or Kafka's admin client says so in the reason.
func removeMembers(c *change, req *kmsg.LeaveGroupRequest, resp *kmsg.LeaveGroupResponse) {
	c.noteWhole(resp.ErrorCode)
	for i, m := range resp.Members {
		c.note(i, m.ErrorCode)
	}

	for i, m := range req.Members {
		if m.MemberID == "" || len(req.Members) > 1 || strings.Contains(api.OrEmpty(m.Reason), "admin") {
			c.record(groupResource, req.Group, c.take(i),
				audit.Details{"member": m.MemberID, "instance": api.OrEmpty(m.InstanceID)})
		}
	}
}

func alterShareOffsets(c *change, req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse) {
	c.noteWhole(resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			c.note(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}

	// A redrive or a dismissal travels in this request too. Its event has the range from its first span to its last.
	if r, _ := reset.RedriveOf(req); r != nil {
		order := "redrive"
		if r.Dismiss {
			order = "dismiss"
		}
		if n := len(r.Spans); !r.Dry && n > 0 {
			c.record(groupResource, r.Group, c.take(partition{r.Topic, r.Partition}), audit.Details{"topic": r.Topic,
				"partition": r.Partition, order + "_first": r.Spans[0].First, order + "_last": r.Spans[n-1].Last})
		}
		return
	}

	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			c.record(groupResource, req.GroupID, c.take(partition{t.Topic, p.Partition}),
				audit.Details{"topic": t.Topic, "partition": p.Partition, "offset": p.StartOffset})
		}
	}
}

func deleteShareOffsets(c *change, req *kmsg.DeleteShareGroupOffsetsRequest,
	resp *kmsg.DeleteShareGroupOffsetsResponse) {
	c.noteWhole(resp.ErrorCode)
	for _, t := range resp.Topics {
		c.note(t.Topic, t.ErrorCode)
	}
	for _, t := range req.Topics {
		c.record(groupResource, req.GroupID, c.take(t.Topic), audit.Details{"topic": t.Topic})
	}
}
