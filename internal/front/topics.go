package front

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/storage/space"
)

// createWait is how long the broker may take to create a topic.
const createWait = time.Minute

// Topic describes a topic. Its slices are shared and must not be changed.
type Topic struct {
	Name          string
	ID            [16]byte
	Internal      bool
	Partitions    []Partition // by number
	Dedup         Dedup
	BatchBytesMax int32
	RetentionMs   int64 // -1: the timestamp that a writer gives deletes no record, or the node does not tell
	Delays        bool  // queues obey share.NotBeforeHeader
	Held          bool  // retention by time waits for a queue
	QueueRules    bool  // queues take the settings of feature.QueueRules
	Trials        bool  // queues take claims that are trials
	AwaitsLevel   bool  // the cluster is new, and has no feature level yet
}

// Partition says where a partition is. Leader is -1 if it has none.
type Partition struct {
	Leader        int32
	LeaderEpoch   int32
	Replicas, ISR []int32
}

// Dedup is how a topic treats message ids. With a window of 0 it ignores them.
type Dedup struct {
	WindowMs     int64
	Header       string
	PerPartition bool
}

// Bounds are the offsets of a partition: its first, its last stable offset, and its high watermark.
type Bounds struct{ Start, Stable, End int64 }

func describe(t *kmsg.MetadataResponseTopic) (Topic, bool) {
	set, ok := fronttag.TopicOf(&t.UnknownTags)
	if !ok || t.Topic == nil || len(t.Partitions) == 0 {
		return Topic{}, false
	}

	out := Topic{Name: *t.Topic, ID: t.TopicID, Internal: t.IsInternal, BatchBytesMax: set.BatchBytesMax,
		Dedup: Dedup{set.WindowMs, set.IDHeader, set.PerPartition}, Partitions: make([]Partition, len(t.Partitions))}
	out.RetentionMs, out.Delays = fronttag.RetentionOf(&t.UnknownTags), fronttag.Delays(&t.UnknownTags)
	out.QueueRules = fronttag.QueueRules(&t.UnknownTags)
	out.Trials = fronttag.Trials(&t.UnknownTags)
	out.AwaitsLevel = fronttag.AwaitsLevel(&t.UnknownTags)
	out.Held = fronttag.QueueHold(&t.UnknownTags)
	for i, p := range t.Partitions { // a sekali broker lists them in order
		out.Partitions[i] = Partition{p.Leader, p.LeaderEpoch, p.Replicas, p.ISR}
	}
	return out, true
}

// Topic describes a topic as it is now.
func (c Caller) Topic(ctx context.Context, name string) (Topic, error) {
	t, err := c.topic(ctx, name)
	return t, err.orNil()
}

func (c Caller) topic(ctx context.Context, name string) (t Topic, _ *Error) {
	err := c.c.retry(ctx, func() *Error {
		r, err := c.freshRoute(ctx, name)
		if err == nil {
			t = r.Topic
		}
		return err
	})
	return t, err
}

// Topics lists by name the topics that the caller may describe, without those that are still being created.
func (c Caller) Topics(ctx context.Context) (all []Topic, _ error) {
	err := c.c.retry(ctx, func() *Error {
		resp, err := c.metadata(ctx, nil)
		if err != nil {
			return err
		}

		for i := range resp.Topics {
			if t, ok := describe(&resp.Topics[i]); ok {
				all = append(all, t)
			}
		}
		if len(all) == 0 && len(resp.Topics) > 0 {
			return errorf(ErrUnavailable, "the node knows no leaders").again()
		}
		return nil
	})
	slices.SortFunc(all, func(a, b Topic) int { return strings.Compare(a.Name, b.Name) })
	return all, err.orNil()
}

// Settings returns all settings of a topic.
func (c Caller) Settings(ctx context.Context, topic string) (map[string]string, error) {
	return c.settings(ctx, resource{kmsg.ConfigResourceTypeTopic, "topic", topic})
}

// NodeSettings returns the settings of a node, for those on which all nodes agree.
func (c Caller) NodeSettings(ctx context.Context) (settings map[string]string, _ error) {
	nodes, err := c.Nodes(ctx)
	for _, id := range nodes { // the node that gets the request describes only itself
		if settings, err = c.settings(ctx, resource{kmsg.ConfigResourceTypeBroker, "node", fmt.Sprint(id)}); err == nil {
			break
		}
	}
	return settings, err
}

// resource is a topic, a group or a node, as the owner of settings.
type resource struct {
	kind       kmsg.ConfigResourceType
	noun, name string
}

// settings leaves out a group's defaults, which depend on how the group is created.
func (c Caller) settings(ctx context.Context, of resource) (map[string]string, error) {
	if err := checkName(of.noun+" name", of.name); err != nil {
		return nil, err
	}

	req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: of.kind, ResourceName: of.name}}}
	settings := map[string]string{}
	err := admin(ctx, c, req, 0, func(resp *kmsg.DescribeConfigsResponse) *Error {
		if len(resp.Resources) != 1 {
			return malformed("the " + of.noun)
		}
		r := &resp.Resources[0]
		for _, s := range r.Configs {
			if s.Value != nil && (of.kind != kmsg.ConfigResourceTypeGroupConfig || s.Source == kmsg.ConfigSourceGroupConfig) {
				settings[s.Name] = *s.Value
			}
		}
		return codeError(r.ErrorCode, r.ErrorMessage, of.noun, of.name)
	})
	if err != nil {
		return nil, err
	}
	return settings, nil
}

// admin repeats a request that every node serves. judge finds the error in the response.
func admin[R kmsg.Response](ctx context.Context, c Caller, req kmsg.Request, wait time.Duration,
	judge func(R) *Error) *Error {
	return c.c.retry(ctx, func() *Error {
		resp, err := c.anyNode(ctx, req, wait)
		if err == nil {
			err = judge(resp.(R))
		}
		if err.is(ErrStorage) {
			err.retriable = false
			if space.DiskFull(err) { // only the message tells
				err.Cause = diskFull{}
			}
		}
		return err
	})
}

// EnsureTopic creates a topic, or gives these settings to the one that exists. That one must have at least so many
// partitions, or the error is ErrConflict.
func (c Caller) EnsureTopic(ctx context.Context, name string, partitions int32, settings map[string]string) error {
	if partitions < 1 {
		return errorf(ErrInvalid, "a topic has at least 1 partition, not %d", partitions)
	}
	if err := checkSettings(settings); err != nil {
		return err
	}
	defer c.c.forgetRoute(name)

	t, err := c.topic(ctx, name)
	if err.is(ErrNotFound) {
		if err = c.create(ctx, NewTopic{name, partitions, -1, settings}, true); !err.hasCode(kerr.TopicAlreadyExists) {
			return err.orNil()
		}
		t, err = c.topic(ctx, name)
	}
	if err != nil {
		return err
	}

	if len(t.Partitions) < int(partitions) {
		return errorf(ErrConflict, "topic %q has %d partitions, not %d; more would move keys, so add them yourself",
			name, len(t.Partitions), partitions)
	}
	return c.configure(ctx, resource{kmsg.ConfigResourceTypeTopic, "topic", name}, settings, false)
}

// ConfigureGroup gives a group these settings, and keeps its others.
func (c Caller) ConfigureGroup(ctx context.Context, group string, settings map[string]string) error {
	if err := checkSettings(settings); err != nil {
		return err
	}
	return c.configure(ctx, resource{kmsg.ConfigResourceTypeGroupConfig, "group", group}, settings, false)
}

// CheckGroupSettings returns the error that ConfigureGroup would, and changes nothing.
func (c Caller) CheckGroupSettings(ctx context.Context, group string, settings map[string]string) error {
	if err := checkSettings(settings); err != nil {
		return err
	}
	return c.configure(ctx, resource{kmsg.ConfigResourceTypeGroupConfig, "group", group}, settings, true)
}

func checkSettings(settings map[string]string) *Error {
	for setting, value := range settings {
		if len(setting) > nameBytesMax || len(value) > nameBytesMax {
			return errorf(ErrInvalid, "the setting %.100q or its value has more than %d bytes", setting, nameBytesMax)
		}
	}
	return nil
}

// NewTopic is a topic to create. -1 stands for the default number of partitions or replicas.
type NewTopic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Settings   map[string]string
}

// What the errors of CreateTopic can match beside their kind.
var (
	ErrExists    error = kerr.TopicAlreadyExists
	ErrThrottled error = kerr.ThrottlingQuotaExceeded
)

// CreateTopic creates a topic. It changes none that exists, and does not wait for a quota.
func (c Caller) CreateTopic(ctx context.Context, t NewTopic) error {
	if err := cmp.Or(checkName("topic name", t.Name), checkSettings(t.Settings)); err != nil {
		return err
	}
	defer c.c.forgetRoute(t.Name)
	return c.create(ctx, t, false).orNil()
}

func (c Caller) create(ctx context.Context, want NewTopic, awaitQuota bool) *Error {
	name, settings := want.Name, want.Settings
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: want.Partitions, ReplicationFactor: want.Replicas}
	for _, setting := range slices.Sorted(maps.Keys(settings)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: setting, Value: new(settings[setting])})
	}
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: int32(createWait.Milliseconds()),
		Topics: []kmsg.CreateTopicsRequestTopic{t}}
	return admin(ctx, c, req, createWait, func(resp *kmsg.CreateTopicsResponse) *Error {
		if len(resp.Topics) != 1 {
			return malformed("the topic")
		}
		err := codeError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage, "topic", name)
		if err.hasCode(kerr.ThrottlingQuotaExceeded) {
			err.retriable = awaitQuota
		}
		return err
	})
}

// configure sets those settings that differ, so that a caller who finds all as it wants needs no right to alter any.
func (c Caller) configure(ctx context.Context, of resource, settings map[string]string, dry bool) error {
	if len(settings) == 0 {
		return nil
	}
	now, err := c.settings(ctx, of)
	if err != nil {
		return err
	}

	var changes []kmsg.IncrementalAlterConfigsRequestResourceConfig
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if value, known := now[name]; !known || value != settings[name] {
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{
				Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(settings[name])})
		}
	}
	if changes == nil {
		return nil
	}
	return c.alter(ctx, of, changes, dry)
}

// UnsetTopicSetting returns one setting of a topic to its default.
func (c Caller) UnsetTopicSetting(ctx context.Context, topic, name string) error {
	unset := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}}
	return c.alter(ctx, resource{kmsg.ConfigResourceTypeTopic, "topic", topic}, unset, false)
}

// StoreGroupSetting sets one setting of a group, or removes it if value is nil. Unlike ConfigureGroup it does not first
// look whether that is needed, so it succeeds only with the metadata's quorum.
func (c Caller) StoreGroupSetting(ctx context.Context, group, name string, value *string) error {
	change := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: value}}
	if value == nil {
		change[0].Op = kmsg.IncrementalAlterConfigOpDelete
	}
	return c.alter(ctx, resource{kmsg.ConfigResourceTypeGroupConfig, "group", group}, change, false)
}

func (c Caller) alter(ctx context.Context, of resource, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
	dry bool) error {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: of.kind, ResourceName: of.name, Configs: changes}
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
	req.ValidateOnly = dry
	return admin(ctx, c, req, 0, func(resp *kmsg.IncrementalAlterConfigsResponse) *Error {
		if len(resp.Resources) != 1 {
			return malformed("the " + of.noun)
		}
		return codeError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage, of.noun, of.name)
	}).orNil()
}

// Bounds returns the offsets of each partition of a topic.
func (c Caller) Bounds(ctx context.Context, topic string) (all []Bounds, _ error) {
	err := c.c.retry(ctx, func() *Error {
		r, err := c.freshRoute(ctx, topic)
		if err != nil {
			return err
		}

		led := map[string][]int32{}
		for p := range int32(len(r.leaders)) {
			addr, err := r.leader(p)
			if err != nil {
				return err
			}
			led[addr] = append(led[addr], p)
		}

		all = make([]Bounds, len(r.leaders))
		for addr, partitions := range led {
			found, err := c.bounds(ctx, addr, topic, partitions)
			if err != nil {
				return err
			}
			for i, p := range partitions {
				all[p] = found[i]
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// BoundsOf returns the offsets of one partition, whatever the state of the others.
func (c Caller) BoundsOf(ctx context.Context, topic string, partition int32) (b Bounds, _ error) {
	err := c.c.retry(ctx, func() *Error {
		return c.withRoute(ctx, topic, func(r *route) *Error {
			addr, err := r.leader(partition)
			if err != nil {
				return err
			}
			found, err := c.bounds(ctx, addr, topic, []int32{partition})
			if err == nil {
				b = found[0]
			}
			return err
		})
	})
	return b, err.orNil()
}

// bounds asks a leader for the three offsets in rising order, so that they are in order although the log moves.
func (c Caller) bounds(ctx context.Context, addr, topic string, partitions []int32) ([]Bounds, *Error) {
	var found [3][]int64
	for i, which := range []int64{Earliest, Latest, Latest} { // the second reads committed, and so gets the stable offset
		offsets, err := c.listOffsets(ctx, addr, topic, partitions, which, i != 1)
		if err != nil {
			return nil, err
		}
		found[i] = offsets
	}

	all := make([]Bounds, len(partitions))
	for i := range all {
		all[i] = Bounds{found[0][i], found[1][i], found[2][i]}
	}
	return all, nil
}

func isolation(uncommitted bool) int8 {
	if uncommitted {
		return 0
	}
	return 1
}

func (c Caller) listOffsets(ctx context.Context, addr, topic string, partitions []int32, which int64,
	uncommitted bool) ([]int64, *Error) {
	t := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: which})
	}
	if c.confirmed {
		fronttag.Mark(&t.UnknownTags)
	}

	got, err := c.send(ctx, addr, &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1,
		IsolationLevel: isolation(uncommitted), Topics: []kmsg.ListOffsetsRequestTopic{t}}, 0)
	if err != nil {
		return nil, err
	}

	resp := got.(*kmsg.ListOffsetsResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(partitions) {
		return nil, malformed("a partition")
	}
	offsets := make([]int64, len(partitions))
	for i, p := range resp.Topics[0].Partitions {
		if err := partitionError(p.ErrorCode, nil, topic); err != nil {
			return nil, err
		}
		offsets[i] = p.Offset
	}
	return offsets, nil
}
