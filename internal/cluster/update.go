package cluster

import (
	"cmp"
	"encoding/json/v2"
	"maps"
	"slices"
	"strings"

	"sekali/internal/protect"
	"sekali/meta"
)

// NewView decodes a whole state; nil is the empty one.
func NewView(state *meta.State, rev meta.Rev) *View {
	if state == nil {
		state = &meta.State{}
	}

	b := newBuilder(&View{}, state, rev)
	b.readNodes()
	b.readCluster()
	state.Range(topicPrefix, func(it meta.Item) bool {
		b.readTopic(it.Key[len(topicPrefix):], nil)
		return true
	})
	return b.View
}

// Next returns the view after a change. state includes the change, which may span several revisions. The work is that
// of the topics touched, except that a change of a node visits every partition.
func (v *View) Next(state *meta.State, c meta.Change) *View {
	if v == nil {
		return NewView(state, c.Rev)
	}

	b := newBuilder(v, state, c.Rev)
	var nodes bool
	var names []string
	var parts []TP
	for _, op := range c.Ops {
		b.forget(op.Key)
		switch key := op.Key; {
		case strings.HasPrefix(key, partPrefix):
			if tp, ok := parseTP(key[len(partPrefix):]); ok {
				parts = append(parts, tp)
			}
		case strings.HasPrefix(key, topicPrefix):
			names = append(names, key[len(topicPrefix):])
		case strings.HasPrefix(key, configPrefix):
			names = append(names, key[len(configPrefix):])
		case strings.HasPrefix(key, nodePrefix), strings.HasPrefix(key, livePrefix), strings.HasPrefix(key, drainPrefix):
			nodes = true
		case key == levelKey, key == serverConfigKey, strings.HasPrefix(key, SettingsPrefix):
			b.readCluster()
		}
	}

	// Nodes come first, since a partition's leader depends on them.
	if nodes {
		b.readNodes()
	}
	for _, name := range names {
		b.dropTopic(name)
	}
	for _, name := range names {
		b.readTopic(name, v.Topic(name))
	}
	for _, tp := range parts {
		if t := b.TopicByID(tp.Topic); t != nil && int(tp.Partition) < len(t.Partitions) {
			b.own(t).Partitions[tp.Partition] = b.readPartition(tp)
		}
	}
	if nodes {
		b.reviseLeaders()
	}
	return b.View
}

// builder makes one View from another, and copies each shared part before the first write to it.
type builder struct {
	*View
	old        *View
	ownNames   bool
	ownInvalid bool
}

func newBuilder(old *View, state *meta.State, rev meta.Rev) *builder {
	v := *old
	v.state, v.rev = state, rev
	return &builder{View: &v, old: old}
}

// owned returns a map that may be written to.
func owned[K comparable, V any](m map[K]V, own *bool) map[K]V {
	if *own {
		return m
	}
	*own = true
	if m == nil {
		return map[K]V{}
	}
	return maps.Clone(m)
}

// valid notes a key that cannot be decoded.
func (b *builder) valid(key string, err error) bool {
	if err != nil {
		b.invalid = owned(b.invalid, &b.ownInvalid)
		b.invalid[key] = err
	}
	return err == nil
}

func (b *builder) forget(key string) {
	if b.invalid[key] != nil {
		b.invalid = owned(b.invalid, &b.ownInvalid)
		delete(b.invalid, key)
	}
}

// read decodes a key into record, and reports whether it exists and is valid.
func (b *builder) read(key string, record any) (meta.Rev, bool) {
	it, ok := b.state.Get(key)
	return it.Rev, ok && b.valid(key, json.Unmarshal(it.Value, record))
}

func (b *builder) readCluster() {
	var level levelRecord
	if _, ok := b.read(levelKey, &level); !ok {
		level = levelRecord{}
	}
	b.level = level
	b.settings = parseSettings(b.readSet(serverConfigKey))

	b.stated = nil
	b.state.Range(SettingsPrefix, func(it meta.Item) bool {
		var set map[string]string
		_ = json.Unmarshal(it.Value, &set) // what cannot be read asks for no risk
		b.stated = append(b.stated, parseSettings(set))
		return true
	})
}

func (b *builder) readSet(key string) (set map[string]string) {
	if _, ok := b.read(key, &set); !ok {
		return nil
	}
	return set
}

func (b *builder) readNodes() {
	b.nodes = nil
	b.state.Range(nodePrefix, func(it meta.Item) bool {
		if id, ok := parseNumber(it.Key[len(nodePrefix):]); ok {
			b.readNode(id)
		}
		return true
	})
	slices.SortFunc(b.nodes, func(x, y *Node) int { return cmp.Compare(x.ID, y.ID) })
}

func (b *builder) readNode(id int32) {
	var r nodeRecord
	epoch, ok := b.read(nodeKey(nodePrefix, id), &r)
	if !ok {
		return
	}

	n := &Node{ID: id, Epoch: int64(epoch), Directory: r.Directory, Incarnation: r.Incarnation, Peer: r.Peer,
		Rack: r.Rack, Listeners: r.Listeners, record: r, cut: make(map[TP]bool, len(r.Cut))}
	n.Lineage = cmp.Or(r.Lineage, n.Epoch)
	for _, s := range r.Cut {
		if tp, ok := parseTP(s); ok {
			n.cut[tp] = true
		}
	}

	var live epochRecord
	if rev, ok := b.read(nodeKey(livePrefix, id), &live); ok && live.NodeEpoch == n.Epoch {
		n.Live, n.liveRev = true, rev
		n.Demoted = live.Demoted
	}
	_, n.Draining = b.state.Get(nodeKey(drainPrefix, id))
	b.nodes = append(b.nodes, n)
}

// topicsOf returns the writable map in which a topic belongs.
func (b *builder) topicsOf(id [16]byte) map[[16]byte]*Topic {
	i := bucketOf(id)
	if b.buckets[i] == b.old.buckets[i] {
		b.buckets[i] = &bucket{topics: owned(b.buckets[i].all(), new(bool))}
	}
	return b.buckets[i].topics
}

// own returns the writable form of a topic that the builder holds.
func (b *builder) own(t *Topic) *Topic {
	if t != b.old.TopicByID(t.ID) {
		return t
	}

	clone := *t
	clone.Partitions = slices.Clone(t.Partitions)
	b.topicsOf(t.ID)[t.ID] = &clone
	return &clone
}

func (b *builder) dropTopic(name string) {
	if id, ok := b.names[name]; ok {
		b.names = owned(b.names, &b.ownNames)
		delete(b.names, name)
		delete(b.topicsOf(id), id)
	}
}

// readTopic takes over the partitions of old, if that is the same topic.
func (b *builder) readTopic(name string, old *Topic) {
	it, ok := b.state.Get(topicPrefix + name)
	if !ok {
		return
	}
	r, id, err := decodeTopic(it.Value)
	if !b.valid(it.Key, err) {
		return
	}

	set := b.readSet(configPrefix + name)
	t := &Topic{Name: name, ID: id, Internal: r.Internal, Deleting: r.State == "deleting", rev: it.Rev,
		settings: parseSettings(set), ids: parseIDs(set), protected: protect.On(set)}
	if !t.Deleting {
		t.Partitions = make([]*Partition, r.Partitions)
		kept := 0
		if old != nil && old.ID == id {
			kept = copy(t.Partitions, old.Partitions)
		}
		for n := int32(kept); n < r.Partitions; n++ {
			t.Partitions[n] = b.readPartition(TP{Topic: id, Partition: n})
		}
	}

	b.names = owned(b.names, &b.ownNames)
	b.names[name] = id
	b.topicsOf(id)[id] = t
}

func (b *builder) readPartition(tp TP) *Partition {
	it, ok := b.state.Get(partKey(tp))
	if !ok {
		return nil
	}
	r, err := decodePart(it.Value)
	if !b.valid(it.Key, err) {
		return nil
	}

	return &Partition{TP: tp, Rev: it.Rev, Replicas: r.Replicas, ISR: r.ISR, Leader: b.leaderOf(&r),
		LeaderEpoch: r.LeaderEpoch, LeaderNodeEpoch: r.LeaderNodeEpoch, Floor: r.Floor, Recovering: r.Recovering,
		Damaged: r.Damaged, Origin: r.Origin, Adding: r.Adding, Removing: r.Removing, record: r}
}

// reviseLeaders ends the terms of nodes that were fenced or registered again.
func (b *builder) reviseLeaders() {
	var revised []*Partition
	for p := range b.Partitions() {
		if leader := b.leaderOf(&p.record); leader != p.Leader {
			clone := *p
			clone.Leader = leader
			revised = append(revised, &clone)
		}
	}

	for _, p := range revised {
		b.own(b.TopicByID(p.TP.Topic)).Partitions[p.TP.Partition] = p
	}
}
