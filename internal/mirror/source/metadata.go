package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/cut"
)

// Metadata is one broker's view of the source. It is never changed.
type Metadata struct {
	ClusterID string
	Topics    map[string]Topic // those that the user may see, internal ones too
	Hidden    error            // a RightError if an internal topic may not be seen

	brokers []int32
	inSync  map[cut.Partition][]int32
	sole    map[cut.Partition]bool // it has one replica
}

// Topic is a topic of the source.
type Topic struct {
	ID         [16]byte
	Partitions []Leader
	Err        error

	QueueRules bool // the source is sekali, at feature level 6 or above
	Held       bool // retention by time waits for a queue
	GroupHeld  bool // or for a consumer group

	level int // the feature level of a sekali source, or 0
}

// Leader is the leader of a partition. Node is -1 if there is none.
type Leader struct{ Node, Epoch int32 }

var noLeader = Leader{Node: -1, Epoch: -1}

// Leader returns the leader of a partition.
func (m *Metadata) Leader(p cut.Partition) Leader {
	if leaders := m.Topics[p.Topic].Partitions; p.Index >= 0 && int(p.Index) < len(leaders) {
		return leaders[p.Index]
	}
	return noLeader
}

// Sole reports whether a partition has one replica.
func (m *Metadata) Sole(p cut.Partition) bool { return m.sole[p] }

// Replica returns a value that changes whenever a partition's leader may have another replica's log. A node can lose
// its log and fetch another one while it does not lead, so the epoch counts too, unless there is no other replica.
func (m *Metadata) Replica(p cut.Partition) Leader {
	leader := m.Leader(p)
	if m.sole[p] {
		leader.Epoch = -1
	}
	return leader
}

// Internal returns the partitions of both internal topics. Kafka creates these on first use.
func (m *Metadata) Internal() []cut.Partition {
	return append(m.partitions(cut.OffsetsTopic), m.partitions(cut.StateTopic)...)
}

func (m *Metadata) partitions(topic string) []cut.Partition {
	list := make([]cut.Partition, len(m.Topics[topic].Partitions))
	for i := range list {
		list[i] = cut.Partition{Topic: topic, Index: int32(i)}
	}
	return list
}

// Metadata asks any broker, whose view may be out of date. A topic that it lacks may also be hidden: see Gone.
func (c *Client) Metadata(ctx context.Context) (*Metadata, error) {
	m, err := readMetadata(ctx, c.kafka, nil)
	if err != nil {
		return nil, err
	}

	absent := slices.DeleteFunc([]string{cut.StateTopic, cut.OffsetsTopic}, func(name string) bool {
		return len(m.Topics[name].Partitions) > 0
	})
	denied, err := c.denied(ctx, absent)
	if err != nil {
		return nil, err
	}
	m.Hidden = errors.Join(denied...)
	return m, nil
}

// plainName is an alternative of a pattern that spells out one topic.
var plainName = regexp.MustCompile(`^([\w-]|\\?\.){1,249}$`)

// CheckNamed returns a RightError for each hidden topic that a regular expression spells out, as `orders|pay-.*` does
// with orders. Other hidden topics cannot be found.
func (c *Client) CheckNamed(ctx context.Context, pattern string) error {
	whole, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return err
	}

	var names []string
	for part := range strings.SplitSeq(pattern, "|") {
		if name := strings.ReplaceAll(part, `\`, ""); plainName.MatchString(part) && whole.MatchString(name) {
			names = append(names, name)
		}
	}
	return c.CheckVisible(ctx, names)
}

// CheckVisible returns a RightError for each of the topics that the user may not see, whether it exists or not.
func (c *Client) CheckVisible(ctx context.Context, topics []string) error {
	denied, err := c.denied(ctx, topics)
	return errors.Join(append(denied, err)...)
}

// denied asks for topics by name, since the list of all silently omits those that the user may not see.
func (c *Client) denied(ctx context.Context, topics []string) (rights []error, err error) {
	if len(topics) == 0 {
		return nil, nil
	}

	m, err := readMetadata(ctx, c.kafka, topics)
	if err != nil {
		return nil, err
	}
	for _, name := range topics {
		if right, ok := errors.AsType[*RightError](m.Topics[name].Err); ok {
			rights = append(rights, right)
		}
	}
	return rights, nil
}

// readMetadata asks for the named topics, or with nil for all.
func readMetadata(ctx context.Context, from kmsg.Requestor, topics []string) (*Metadata, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	req := &kmsg.MetadataRequest{}
	fronttag.Mark(&req.UnknownTags)
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, from)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err == nil && (resp.ClusterID == nil || len(resp.Brokers) == 0) {
		err = kerr.BrokerNotAvailable
	}
	if err != nil {
		return nil, fmt.Errorf("metadata of the source: %w", err)
	}

	m := &Metadata{
		ClusterID: *resp.ClusterID, Topics: map[string]Topic{},
		inSync: map[cut.Partition][]int32{}, sole: map[cut.Partition]bool{},
	}
	for _, b := range resp.Brokers {
		m.brokers = append(m.brokers, b.NodeID)
	}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			m.addTopic(*t.Topic, t)
		}
	}
	return m, nil
}

func (m *Metadata) addTopic(name string, t kmsg.MetadataResponseTopic) {
	leaders := slices.Repeat([]Leader{noLeader}, len(t.Partitions))
	for _, p := range t.Partitions {
		if p.Partition >= 0 && int(p.Partition) < len(leaders) {
			leaders[p.Partition] = Leader{Node: p.Leader, Epoch: p.LeaderEpoch}
			id := cut.Partition{Topic: name, Index: p.Partition}
			m.inSync[id] = p.ISR
			m.sole[id] = len(p.Replicas) == 1
		}
	}
	m.Topics[name] = Topic{ID: t.TopicID, Partitions: leaders, Err: topicError(name, t.ErrorCode),
		QueueRules: fronttag.QueueRules(&t.UnknownTags), Held: fronttag.QueueHold(&t.UnknownTags),
		GroupHeld: fronttag.GroupHold(&t.UnknownTags), level: fronttag.LevelOf(&t.UnknownTags)}
}

// survey returns the view of each broker that responds.
func (c *Client) survey(ctx context.Context, m *Metadata, topics []string) map[int32]*Metadata {
	var mu sync.Mutex
	var wg sync.WaitGroup
	views := map[int32]*Metadata{}
	for _, node := range m.brokers {
		wg.Go(func() {
			if view, err := readMetadata(ctx, c.kafka.Broker(int(node)), topics); err == nil {
				mu.Lock()
				defer mu.Unlock()
				views[node] = view
			}
		})
	}
	wg.Wait()
	return views
}

// Gone reports whether every live broker says that it has no topic of this name and id. It tells a topic that was
// deleted or re-created from one broker's old view, and from a right that was withdrawn.
func (c *Client) Gone(ctx context.Context, m *Metadata, topic string, id [16]byte) (bool, error) {
	views := c.survey(ctx, m, []string{topic})
	for _, node := range m.brokers {
		view := views[node]
		if view == nil {
			return false, fmt.Errorf("source broker %d does not respond", node)
		}
		if t := view.Topics[topic]; !errors.Is(t.Err, kerr.UnknownTopicOrPartition) && (t.Err != nil || t.ID == id) {
			return false, t.Err
		}
	}
	return true, nil
}

// confirm proves from a survey that the leaders of m still led when it began. A deposed leader goes on reporting its
// old end, but its successor is one of the in-sync replicas, and knows.
func confirm(m *Metadata, views map[int32]*Metadata, parts []cut.Partition) error {
	for node, view := range views {
		if view.ClusterID != m.ClusterID {
			return fmt.Errorf("source broker %d belongs to cluster %s, not %s", node, view.ClusterID, m.ClusterID)
		}
	}

	nodes := slices.Sorted(maps.Keys(views))
	for _, p := range parts {
		leader, id := m.Leader(p), m.Topics[p.Topic].ID
		own := views[leader.Node]
		if own == nil || own.Leader(p) != leader || own.Topics[p.Topic].ID != id {
			return about(p, fmt.Errorf("broker %d does not confirm that it leads", leader.Node))
		}

		for _, node := range own.inSync[p] {
			if views[node] == nil {
				return about(p, fmt.Errorf("broker %d is an in-sync replica, and does not respond", node))
			}
		}

		for _, node := range nodes {
			other := views[node].Topics[p.Topic].ID
			otherTopic := other != id && other != [16]byte{}
			if views[node].Leader(p).Epoch > leader.Epoch || otherTopic {
				return about(p, fmt.Errorf("broker %d knows a newer leader or another topic id", node))
			}
		}
	}
	return nil
}
