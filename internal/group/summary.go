package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// deploymentMs is how long the members of an old and a new version of a program are expected to run side by side.
const deploymentMs = 5 * 60_000

// Summary is Summaries for one group; GROUP_ID_NOT_FOUND if there is none.
func (m *Manager) Summary(id string, done func(Summary, *kerr.Error)) {
	refuse := func(code *kerr.Error) { done(Summary{}, code) }
	m.inspect(id, refuse, func(s *shard) {
		if g := s.groups[id]; g != nil {
			done(g.summary(), nil)
		} else {
			refuse(kerr.GroupIDNotFound)
		}
	})
}

func (g *group) summary() Summary {
	out := Summary{Info: g.info(false), Baselines: maps.Clone(g.baselines.byTopic)}
	out.Offsets, _ = g.s.read(&FetchIn{Member: Member{Group: g.id, Generation: -1}})

	var counts topicCounts
	var emptyMs int64 // since when it has had no member; 0: it has one
	switch {
	case g.consumer != nil:
		out.Subscribed, out.SubscribedMs = g.consumer.state.subscribed(), g.consumer.changedMs
		emptyMs = g.consumer.emptySince()
		for _, m := range g.consumer.state.members {
			counts.add(len(g.consumer.state.topicsOf(m)))
		}
	case g.classic.state == stateEmpty:
		emptyMs = g.classic.stateMs
	case g.classic.state == stateStable, g.classic.state == statePreparing: // the generation lasts until the next one
		out.Subscribed, out.SubscribedMs = slices.Sorted(maps.Keys(g.classic.topics)), g.classic.stateMs
		counts = g.classic.topicCounts
	}

	lasting := g.s.wall()-out.SubscribedMs > deploymentMs
	out.Divided = counts.most < len(out.Subscribed) || counts.differ && lasting

	// A commit after the last member has left is a consumer's if it has a leader epoch. A reset of offsets has none, and
	// says nothing of how the group will read.
	out.Assigns = out.ProtocolType != typeConsumer
	for _, c := range g.offsets.live {
		out.CommitMs = max(out.CommitMs, c.timeMs)
		if emptyMs > 0 && c.timeMs > emptyMs && c.epoch >= 0 {
			out.Assigns = true
		}
	}

	if out.ProtocolType != "" {
		out.EmptyMs = emptyMs
	}
	out.Awaited, out.Staged = g.awaited(), g.offsets.stagers()
	out.Abandoned, out.RetainMs = g.abandoned(), g.s.m.cfg.retainMs()
	return out
}

// abandoned returns Summary.Abandoned.
func (g *group) abandoned() map[string]bool {
	latest := map[string]int64{}
	for k, c := range g.offsets.live {
		latest[k.topic] = max(latest[k.topic], c.timeMs)
	}

	topics, now := map[string]bool{}, g.s.m.cfg.Aged()
	for topic, ms := range latest {
		// A commit counts even after the last member has left, as that of a consumer which assigns its partitions.
		last := &committed{timeMs: ms, expireMs: -1}
		if now-ms >= g.s.m.cfg.retainMs() && g.s.expired(g, tpKey{topic: topic}, last, now) {
			topics[topic] = true
		}
	}
	return topics
}

// awaited returns a member that has yet to join, to assign, or to give up a partition, or else nothing.
func (g *group) awaited() (id string) {
	if g.consumer != nil {
		for _, m := range g.consumer.state.members {
			if len(m.revoking) > 0 {
				return m.id
			}
			if m.epoch != g.consumer.state.targetEpoch { // it has not heard of its new target
				id = m.id
			}
		}
		return id
	}

	switch g.classic.state {
	case stateCompleting:
		return g.classic.leader
	case statePreparing:
		if i := slices.IndexFunc(g.classic.members, func(m *member) bool { return m.join == nil }); i >= 0 {
			return g.classic.members[i].id
		}
	}
	return ""
}

// stagers returns Summary.Staged.
func (t *offsetTable) stagers() (byTP map[TP]int64) {
	for pid, keys := range t.staged {
		if byTP == nil {
			byTP = map[TP]int64{}
		}
		for k := range keys {
			byTP[TP{Topic: k.topic, Partition: k.partition}] = pid
		}
	}
	return byTP
}

// topicCounts sums up to how many topics each member subscribes.
type topicCounts struct {
	most   int
	differ bool
}

func (c *topicCounts) add(topics int) {
	c.differ = c.differ || c.most > 0 && topics != c.most
	c.most = max(c.most, topics)
}
