package cluster

import (
	"iter"
	"slices"

	"sekali/internal/storage/idmap"
	"sekali/meta"
)

// View is the cluster at one revision. It is immutable, as is everything that its methods return; a later View shares
// what did not change.
type View struct {
	rev      meta.Rev
	state    *meta.State
	nodes    []*Node // by id
	level    levelRecord
	settings settings   // stored for all nodes
	stated   []settings // the defaults of each node that has shown them
	names    map[string][16]byte
	buckets  [bucketCount]*bucket
	invalid  map[string]error // keys that cannot be decoded and count as absent
}

// bucketCount spreads the topics over maps, so that a change of one partition copies few of them.
const bucketCount = 64

type bucket struct{ topics map[[16]byte]*Topic }

func bucketOf(id [16]byte) int { return int(id[0]^id[15]) % bucketCount }

func (b *bucket) all() map[[16]byte]*Topic {
	if b == nil {
		return nil
	}
	return b.topics
}

// Node is a registered node.
type Node struct {
	ID             int32
	Epoch          int64 // the revision of its registration
	Lineage        int64 // Epoch, or that of an earlier start since which the node has only had orderly stops
	Live, Draining bool
	Demoted        Demotion

	Directory, Incarnation string
	Peer, Rack             string
	Listeners              []Listener

	liveRev meta.Rev // 0 unless Live
	cut     map[TP]bool
	record  nodeRecord
}

// Listener returns the node's listener of that name.
func (n *Node) Listener(name string) (Listener, bool) {
	for _, l := range n.Listeners {
		if l.Name == name {
			return l, true
		}
	}
	return Listener{}, false
}

// Topic is a topic with the state of its partitions.
type Topic struct {
	Name               string
	ID                 [16]byte
	Internal, Deleting bool
	// Partitions is empty for a topic in deletion. An entry is nil while its key is missing.
	Partitions []*Partition

	rev       meta.Rev
	settings  settings
	ids       idmap.Config
	protected bool
}

func (t *Topic) partition(n int32) *Partition {
	if t == nil || n < 0 || int(n) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[n]
}

// Partition is who holds and who leads a partition.
type Partition struct {
	TP  TP
	Rev meta.Rev // of its key
	// Replicas begins with the preferred leader. ISR is in the same order, and empty if every member lost its copy.
	Replicas, ISR []int32
	// Leader is NoNode unless the elected node has been live, under the node epoch of its election, ever since (R4).
	// It can therefore turn to NoNode at the same Rev, and never turns back under the same LeaderEpoch.
	Leader          int32
	LeaderEpoch     int32
	LeaderNodeEpoch int64
	Floor           int     // the high watermark moves only while the ISR has so many members (R8)
	Recovering      bool    // from an election that went without a copy until the ISR is full again
	Damaged         []int32 // replicas that reported damage or lost their copy, until they are admitted again
	// During a reassignment Replicas is the target followed by Removing, and Origin is what a cancel returns to.
	Origin, Adding, Removing []int32

	record partRecord
}

// HasReplica reports whether the node holds a copy.
func (p *Partition) HasReplica(id int32) bool { return slices.Contains(p.Replicas, id) }

// InISR reports whether the node is in the stored ISR.
func (p *Partition) InISR(id int32) bool { return slices.Contains(p.ISR, id) }

// Rev is the revision that the view shows.
func (v *View) Rev() meta.Rev { return v.rev }

// State is the content of the metadata store at that revision.
func (v *View) State() *meta.State { return v.state }

// Level is the cluster's feature level; 0 until every node has registered once.
func (v *View) Level() int { return v.level.Level }

// Nodes returns the registered nodes by id, fenced ones too.
func (v *View) Nodes() []*Node { return v.nodes }

// Node returns nil for a node that never registered.
func (v *View) Node(id int32) *Node {
	for _, n := range v.nodes {
		if n.ID == id {
			return n
		}
	}
	return nil
}

// Live reports whether the node is registered and not fenced.
func (v *View) Live(id int32) bool {
	n := v.Node(id)
	return n != nil && n.Live
}

// eligible reports whether the node may be elected or admitted to an ISR.
func (v *View) eligible(id int32) bool {
	n := v.Node(id)
	return n != nil && n.Live && !n.Draining
}

// Controller is the node that has been live longest, or NoNode.
func (v *View) Controller() int32 {
	id, oldest := NoNode, meta.Rev(0)
	for _, n := range v.nodes {
		if n.Live && (id == NoNode || n.liveRev < oldest) {
			id, oldest = n.ID, n.liveRev
		}
	}
	return id
}

// leaderOf applies R4 to a stored leader.
func (v *View) leaderOf(r *partRecord) int32 {
	if n := v.Node(r.Leader); n != nil && n.Live && n.Epoch == r.LeaderNodeEpoch && int64(n.liveRev) == r.LeaderLive {
		return r.Leader
	}
	return NoNode
}

// Topic returns nil if no topic, in deletion or not, has the name.
func (v *View) Topic(name string) *Topic {
	id, ok := v.names[name]
	if !ok {
		return nil
	}
	return v.TopicByID(id)
}

// TopicByID returns nil if no topic, in deletion or not, has the id.
func (v *View) TopicByID(id [16]byte) *Topic { return v.buckets[bucketOf(id)].all()[id] }

// Topics yields all topics in no order.
func (v *View) Topics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for _, b := range v.buckets {
			for _, t := range b.all() {
				if !yield(t) {
					return
				}
			}
		}
	}
}

// Partition returns nil unless the topic exists, is not in deletion, and has that partition.
func (v *View) Partition(tp TP) *Partition { return v.TopicByID(tp.Topic).partition(tp.Partition) }

// Partitions yields all partitions in no order.
func (v *View) Partitions() iter.Seq[*Partition] {
	return func(yield func(*Partition) bool) {
		for t := range v.Topics() {
			for _, p := range t.Partitions {
				if p != nil && !yield(p) {
					return
				}
			}
		}
	}
}

// Hosts reports whether the node is to hold a copy of the partition.
func (v *View) Hosts(node int32, tp TP) bool {
	p := v.Partition(tp)
	return p != nil && p.HasReplica(node)
}

// LacksMember reports whether a member of the partition's ISR is fenced.
func (v *View) LacksMember(tp TP) bool {
	p := v.Partition(tp)
	return p != nil && slices.ContainsFunc(p.ISR, func(id int32) bool { return !v.Live(id) })
}

// Gone reports whether a group shard has committed the tombstones of a topic in deletion.
func (v *View) Gone(topic [16]byte, shard int32) bool {
	_, ok := v.state.Get(goneKey(topic, shard))
	return ok
}

// Diff lists the partitions that appeared, changed or went away since an earlier view; for nil, all of them.
func (v *View) Diff(old *View) []TP {
	if old == nil {
		old = &View{}
	}

	var changed []TP
	for i, b := range v.buckets {
		if b == old.buckets[i] {
			continue
		}

		now, before := b.all(), old.buckets[i].all()
		for id, t := range now {
			if t != before[id] {
				changed = diffTopic(changed, t, before[id])
			}
		}
		for id, t := range before {
			if now[id] == nil {
				changed = diffTopic(changed, t, nil)
			}
		}
	}
	return changed
}

func diffTopic(changed []TP, t, other *Topic) []TP {
	count := len(t.Partitions)
	if other != nil {
		count = max(count, len(other.Partitions))
	}

	for n := range int32(count) {
		if t.partition(n) != other.partition(n) {
			changed = append(changed, TP{Topic: t.ID, Partition: n})
		}
	}
	return changed
}

// Census counts the nodes and partitions of the whole cluster by their health.
type Census struct {
	Nodes, LiveNodes int
	Partitions       int
	Offline          int // without a leader
	UnderReplicated  int // fewer live ISR members than the replication factor
	BelowFloor       int // too few live ISR members to commit
	NotPreferred     int // led by another replica than the first
	Reassigning      int
	Unproven         int // with a live ISR member whose copy is not proven
}

// Census visits every partition.
func (v *View) Census() Census {
	c := Census{Nodes: len(v.nodes)}
	for _, n := range v.nodes {
		c.LiveNodes += one(n.Live)
	}

	for p := range v.Partitions() {
		live := 0
		for _, id := range p.ISR {
			live += one(v.Live(id))
		}

		c.Partitions++
		c.Offline += one(p.Leader == NoNode)
		c.UnderReplicated += one(live < p.Factor())
		c.Reassigning += one(p.Reassigning())
		c.Unproven += one(v.Unproven(p) != nil)
		c.BelowFloor += one(live < p.Floor)
		c.NotPreferred += one(p.Leader != NoNode && p.Leader != p.Replicas[0])
	}
	return c
}

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}
