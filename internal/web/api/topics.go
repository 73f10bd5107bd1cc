package api

import (
	"encoding/base64"

	"sekali/internal/front"
)

type topicJSON struct {
	Name       string          `json:"name"`
	ID         string          `json:"id"`
	Internal   bool            `json:"internal"`
	Dedup      *dedupJSON      `json:"dedup"`
	Partitions []partitionJSON `json:"partitions"`
}

type dedupJSON struct {
	WindowMs int64  `json:"window_ms"`
	Header   string `json:"header"`
	Scope    string `json:"scope"`
}

type partitionJSON struct {
	Partition int     `json:"partition"`
	Leader    int32   `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	Start     *int64  `json:"start,omitzero"`
	Stable    *int64  `json:"stable,omitzero"`
	End       *int64  `json:"end,omitzero"`
}

func describe(t *front.Topic, bounds []front.Bounds) topicJSON {
	out := topicJSON{Name: t.Name, ID: base64.RawURLEncoding.EncodeToString(t.ID[:]), Internal: t.Internal}
	if d := t.Dedup; d.WindowMs > 0 {
		out.Dedup = &dedupJSON{d.WindowMs, d.Header, "topic"}
		if d.PerPartition {
			out.Dedup.Scope = "partition"
		}
	}

	for i, p := range t.Partitions {
		one := partitionJSON{Partition: i, Leader: p.Leader, Replicas: p.Replicas}
		if i < len(bounds) {
			one.Start = &bounds[i].Start
			one.Stable, one.End = &bounds[i].Stable, &bounds[i].End
		}
		out.Partitions = append(out.Partitions, one)
	}
	return out
}

// listTopics leaves out the offsets, so that it asks no leader and one offline partition cannot fail it.
func (c *call) listTopics() error {
	topics, err := c.as.Topics(c.ctx)
	if err != nil {
		return err
	}
	all := make([]topicJSON, len(topics))
	for i := range topics {
		all[i] = describe(&topics[i], nil)
	}
	return c.respond(map[string]any{"topics": all})
}

func (c *call) describeTopic() error {
	t, err := c.as.Topic(c.ctx, c.r.PathValue("topic"))
	if err != nil {
		return err
	}
	bounds, err := c.as.Bounds(c.ctx, t.Name)
	if err != nil {
		return err
	}
	return c.respond(describe(&t, bounds))
}
