package api

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"sekali/internal/front"
)

type proxyPartitionJSON struct {
	Partition int32              `json:"partition"`
	Leader    int32              `json:"leader"`
	Replicas  []proxyReplicaJSON `json:"replicas"`
}

type proxyReplicaJSON struct {
	Broker int32 `json:"broker"`
	Leader bool  `json:"leader"`
	InSync bool  `json:"in_sync"`
}

// proxyGet makes a GET route of the proxy from a function that returns its response.
func proxyGet(find func(*call) (any, error)) operation {
	return operation{proxy: true, run: func(c *call) error {
		v, err := find(c)
		if err != nil {
			return err
		}
		c.w.Header().Set("Content-Type", proxyResponse)
		return c.respond(v)
	}}
}

// root sends a browser to the console. Probes of the proxy expect an empty object.
func (c *call) root() error {
	if strings.Contains(c.r.Header.Get("Accept"), "text/html") {
		http.Redirect(c.w, c.r, c.Console, http.StatusFound)
		return nil
	}
	c.w.Header().Set("Content-Type", proxyResponse)
	return c.respond(struct{}{})
}

func (c *call) proxyBrokers() (any, error) {
	nodes, err := c.as.Nodes(c.ctx)
	return map[string][]int32{"brokers": nodes}, err
}

func (c *call) proxyTopics() (any, error) {
	topics, err := c.as.Topics(c.ctx)
	var names []string
	for i := range topics {
		if !topics[i].Internal {
			names = append(names, topics[i].Name)
		}
	}
	return names, err
}

func (c *call) proxyTopic() (any, error) {
	t, err := c.topicWith(0)
	if err != nil {
		return nil, err
	}
	settings, err := c.as.Settings(c.ctx, t.Name)
	if err != nil && !errors.Is(err, front.ErrDenied) { // a producer seldom has DescribeConfigs
		return nil, err
	}

	return struct {
		Name       string               `json:"name"`
		Configs    map[string]string    `json:"configs"`
		Partitions []proxyPartitionJSON `json:"partitions"`
	}{t.Name, settings, proxyPartitionsOf(&t)}, nil
}

func (c *call) proxyPartitions() (any, error) {
	t, err := c.topicWith(0)
	return proxyPartitionsOf(&t), err
}

func (c *call) proxyPartition() (any, error) {
	t, n, err := c.pathPartition()
	if err != nil {
		return nil, err
	}
	return proxyPartitionsOf(&t)[n], nil
}

func (c *call) proxyOffsets() (any, error) {
	t, n, err := c.pathPartition()
	if err != nil {
		return nil, err
	}
	b, err := c.as.BoundsOf(c.ctx, t.Name, n)
	return struct {
		Start int64 `json:"beginning_offset"`
		End   int64 `json:"end_offset"`
	}{b.Start, b.End}, err
}

func proxyPartitionsOf(t *front.Topic) []proxyPartitionJSON {
	all := make([]proxyPartitionJSON, len(t.Partitions))
	for i, p := range t.Partitions {
		all[i] = proxyPartitionJSON{Partition: int32(i), Leader: p.Leader}
		for _, id := range p.Replicas {
			all[i].Replicas = append(all[i].Replicas, proxyReplicaJSON{id, id == p.Leader, slices.Contains(p.ISR, id)})
		}
	}
	return all
}

func (c *call) pathPartition() (t front.Topic, n int32, err error) {
	if n, err = parsePartition(c.r.PathValue("partition")); err == nil {
		t, err = c.topicWith(n)
	}
	return t, n, err
}

// topicWith describes the topic of the path, which must have a partition.
func (c *call) topicWith(partition int32) (front.Topic, error) {
	t, err := c.as.Topic(c.ctx, c.r.PathValue("topic"))
	if err == nil && int(partition) >= len(t.Partitions) {
		err = newProblem(front.ErrNotFound, "topic %q has partitions 0 to %d, not %d", t.Name, len(t.Partitions)-1,
			partition).With("error_code", proxyNoPartition)
	}
	return t, err
}
