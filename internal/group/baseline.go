package group

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A consumer without a committed offset begins where its auto.offset.reset says, and most clients then skip to the end
// of the log. So a group keeps a baseline for each of its topics: where the partitions ended when it first subscribed
// to the topic or committed in it. A partition that has no record below its baseline has only records that came after
// the group did. Its log start is then right for every consumer, whatever its setting.
//
// For example, a group subscribes while pay-0 is empty and pay-1 has 7 records, and pay-2 is added later. Without a
// commit, it begins at the log start in pay-0 and pay-2. In pay-1 the consumer must decide, because a consumer at
// "earliest" owes the 7 records and one at "latest" must not get them. Once they are deleted, the log start is right
// there too. And once a consumer has been seen to skip them, the group goes on behind them.

// UnknownEnd stands for the end of a partition that has not been measured. Every record may lie below it.
const UnknownEnd = math.MaxInt64

// Baseline is a topic as it was when a group began to read it. It is never changed in place.
type Baseline struct {
	TopicID [16]byte // zero if the topic did not exist
	Ends    []int64  // by partition; 0 if it had no record
	TimeMs  int64    // the wall time at which it was taken
	Starts  []Start  // by partition; those beyond its length are NotBegun
}

// Start says how a consumer without an offset has been seen to begin in a partition.
type Start uint8

// The values of Start are stored.
const (
	NotBegun  Start = iota
	AtEnd           // it has skipped the records that are older than the group
	Elsewhere       // it wants those records, or has a position of its own
)

// Begin returns where a group without an offset begins in a partition whose log starts at start. It returns -1 if the
// consumer must decide.
func (b *Baseline) Begin(topicID [16]byte, partition int32, start int64) int64 {
	end := b.End(topicID, partition)
	if end <= start {
		return start
	}

	if end != UnknownEnd && b.Start(partition) == AtEnd {
		return end
	}
	return -1
}

// Start returns how the group has begun in a partition.
func (b *Baseline) Start(partition int32) Start {
	if int(partition) >= len(b.Starts) {
		return NotBegun
	}
	return b.Starts[partition]
}

// End returns the offset from which all records of a partition are newer than the baseline.
func (b *Baseline) End(topicID [16]byte, partition int32) int64 {
	switch {
	case b == nil || partition < 0:
		return UnknownEnd
	case topicID != b.TopicID || int(partition) >= len(b.Ends):
		return 0
	}
	return b.Ends[partition]
}

// MeasureEnds returns Baseline.Ends for topics, by their ids, as they are now. It may wait for other nodes.
type MeasureEnds func(topics [][16]byte) map[[16]byte][]int64

// baselines are those of one group. They belong to its shard.
type baselines struct {
	byTopic   map[string]*Baseline
	measuring map[string]bool
	pending   int      // measurements and appends that are under way
	waiting   []func() // for those to end

	begunBy map[string]map[int32]string // by topic and partition: the last member that has begun there without an offset

	lastJoin time.Duration // monotonic; when its latest member joined, or 0 if that was before the group was loaded
}

// KeepBaselines makes the groups keep baselines from now on. It is called once, before the first request.
func (m *Manager) KeepBaselines(measure MeasureEnds) {
	m.measureEnds.Store(&measure)
	m.topicDates.begin(m.topics)

	for _, s := range m.all() {
		s.post(func() {
			if s.ready.Load() && !s.closing {
				s.completeBaselines()
			}
		})
	}
}

// BaselineReport has the baselines of a group, by topic.
type BaselineReport struct {
	ByTopic map[string]*Baseline

	// Begins has the partitions in which the one who asks is about to begin, each with its id as a member. A member
	// that asks again, or about the partition of another, may only want to know its lag.
	Begins map[TP]string
}

// Baselines reports the baselines of a group once those in some partitions are measured and durable. clientID and host
// are of the one who asks.
func (m *Manager) Baselines(id, clientID, host string, tps []TP, done func(BaselineReport, *kerr.Error)) {
	reject := func(code *kerr.Error) { done(BaselineReport{}, code) }
	m.on(id, reject, func(s *shard) {
		g := s.groups[id]
		if g == nil {
			done(BaselineReport{}, nil)
			return
		}

		// An earlier attempt may have failed, or may have been another coordinator's.
		subscribed, asked := g.subscriptions(), map[string]bool{}
		for _, tp := range tps {
			if subscribed[tp.Topic] {
				asked[tp.Topic] = true
			}
		}
		g.noteSubscription(sortedStrings(asked))

		respond := vouch(s, bounded, reject, done)
		g.baselines.whenIdle(func() {
			respond(BaselineReport{maps.Clone(g.baselines.byTopic), g.noteBeginnings(clientID, host, tps)}, nil)
		})
	})
}

func (b *baselines) whenIdle(fn func()) {
	if b.pending == 0 {
		fn()
		return
	}
	b.waiting = append(b.waiting, fn)
}

// finish ends one of the pending steps.
func (b *baselines) finish() {
	b.pending--
	if b.pending > 0 {
		return
	}

	waiting := b.waiting
	b.waiting = nil
	for _, fn := range waiting {
		fn()
	}
}

// subscriptions returns the topics of the group's members, as far as they are known. It must not be changed.
func (g *group) subscriptions() map[string]bool {
	if g.consumer == nil {
		return g.classic.topics
	}

	topics := map[string]bool{}
	for _, name := range g.consumer.state.subscribed() {
		topics[name] = true
	}
	return topics
}

// noteCommit gives the group a baseline in the topics of a commit.
func (s *shard) noteCommit(in *CommitIn, codes []*kerr.Error) {
	g := s.groups[in.Group]
	if g == nil {
		return
	}

	var topics []string
	for i, tp := range in.TPs {
		if codes[i] == nil && g.baselines.byTopic[tp.Topic] == nil {
			topics = append(topics, tp.Topic)
		}
	}
	g.addBaselines(s.existing(topics))
}

// existing removes the names that no topic has.
func (s *shard) existing(topics []string) []string {
	return slices.DeleteFunc(topics, func(name string) bool {
		_, _, exists := s.m.topics.Lookup(name)
		return !exists
	})
}

// noteJoin gives the group a baseline in the topics of a classic member.
func (g *group) noteJoin(in *JoinIn, isNew bool) {
	if in.ProtocolType == typeConsumer && len(in.Protocols) > 0 {
		topics, _ := subscription(in.Protocols[0].Metadata)
		g.noteMember(topics, isNew)
	}
}

// noteSubscription gives the group a baseline in topics to which a member subscribes, and measures the ends that it
// lacks. A late measurement is safe, since an end only rises.
func (g *group) noteSubscription(topics []string) {
	g.addBaselines(topics)

	var names []string
	var ids [][16]byte
	for _, name := range topics {
		if g.baselines.measuring[name] || !g.lacksEnds(name) {
			continue
		}

		if g.baselines.measuring == nil {
			g.baselines.measuring = map[string]bool{}
		}
		g.baselines.measuring[name] = true
		names, ids = append(names, name), append(ids, g.baselines.byTopic[name].TopicID)
	}
	if len(names) == 0 {
		return
	}

	s, measure := g.s, *g.s.m.measureEnds.Load()
	s.inflight++
	g.baselines.pending++
	s.aside(func() func() {
		ends := measure(ids)
		return func() {
			s.inflight--
			g.fillEnds(names, ends)
			g.baselines.finish()
		}
	})
}

// lacksEnds reports whether the group has neither an offset nor a measured end in a partition of its baseline.
func (g *group) lacksEnds(topic string) bool {
	b := g.baselines.byTopic[topic]
	if b == nil || g.s.m.measureEnds.Load() == nil {
		return false
	}

	for partition, end := range b.Ends {
		if _, committed := g.offsets.live[tpKey{topic, int32(partition)}]; end == UnknownEnd && !committed {
			return true
		}
	}
	return false
}

// fillEnds takes in a measurement.
func (g *group) fillEnds(topics []string, measured map[[16]byte][]int64) {
	changed := map[string]*Baseline{}
	for _, name := range topics {
		delete(g.baselines.measuring, name)
		old := g.baselines.byTopic[name]
		if old == nil {
			continue
		}

		ends, next := measured[old.TopicID], *old
		next.Ends = slices.Clone(old.Ends)
		for partition := range min(len(ends), len(next.Ends)) {
			next.Ends[partition] = min(next.Ends[partition], ends[partition])
		}
		if !slices.Equal(next.Ends, old.Ends) {
			changed[name] = &next
		}
	}
	g.storeBaselines(changed)
}

// addBaselines gives the group a baseline, without ends, in those of the topics where it has none. That alone tells
// which partitions are added later.
func (g *group) addBaselines(topics []string) {
	s := g.s
	if len(topics) == 0 || s.m.measureEnds.Load() == nil {
		return
	}

	added, size := map[string]*Baseline{}, 0
	for _, name := range topics {
		if g.baselines.byTopic[name] != nil || added[name] != nil || tooLong(name) {
			continue
		}

		id, partitions, _ := s.m.topics.Lookup(name)
		size += recordCost + len(g.id) + len(name) + int(partitions)
		if int64(size) > s.room(true) {
			break
		}
		added[name] = &Baseline{TopicID: id, Ends: slices.Repeat([]int64{UnknownEnd}, int(partitions)), TimeMs: s.wall()}
	}
	g.storeBaselines(added)
}

// storeBaselines replaces baselines, or removes those that are nil. They apply at once. If they cannot be stored, the
// group falls back to the stored ones, and its next request tries again.
func (g *group) storeBaselines(changed map[string]*Baseline) {
	s := g.s
	if len(changed) == 0 || s.closing || g.dead || s.groups[g.id] != g {
		return
	}

	var recs []Record
	for _, topic := range sortedStrings(changed) {
		g.baselines.put(topic, changed[topic])
		recs = append(recs, encodeBaseline(g.id, topic, changed[topic]))
	}

	for _, batch := range cut(recs) {
		g.baselines.pending++
		s.append(batch, func(_ int64, code *kerr.Error) {
			if code != nil {
				for _, r := range batch {
					_ = s.restoreBaseline(r.Key) // what is stored has been read before
				}
			}
			g.baselines.finish()
		})
	}
}

func (b *baselines) put(topic string, to *Baseline) {
	if to == nil {
		delete(b.byTopic, topic)
		delete(b.begunBy, topic)
		return
	}

	if b.byTopic == nil {
		b.byTopic = map[string]*Baseline{}
	}
	b.byTopic[topic] = to
}

// dropBaselines removes the group's baselines in the topics that drop accepts.
func (g *group) dropBaselines(drop func(topic string) bool) {
	dropped := map[string]*Baseline{}
	for topic := range g.baselines.byTopic {
		if drop(topic) {
			dropped[topic] = nil
		}
	}
	g.storeBaselines(dropped)
}

// restartBaselines follows a deletion of topics. All records of a new topic with such a name are newer than the group.
func (g *group) restartBaselines(deleted map[string]bool) {
	changed := map[string]*Baseline{}
	for topic := range deleted {
		if g.baselines.byTopic[topic] != nil {
			changed[topic] = &Baseline{TimeMs: g.s.wall()}
		}
	}
	if len(changed) == 0 || g.dead {
		return
	}

	if c := g.classic; c != nil {
		c.noteMissing()

		// A group that never had a member has no record of its own, and would end with its offsets.
		if c.protocolType == "" && c.empty() {
			g.s.append([]Record{encodeClassic(g.id, c.value(nil))}, func(int64, *kerr.Error) {})
		}
	}
	g.storeBaselines(changed)
}

// resetBaselines follows a deletion of offsets, after which the consumers decide where they begin. A topic in which the
// group still has offsets gets a new baseline.
func (g *group) resetBaselines(tps []TP, codes []*kerr.Error) {
	reset := map[string]bool{}
	for i, tp := range tps {
		reset[tp.Topic] = reset[tp.Topic] || codes[i] == nil
	}

	g.dropBaselines(func(topic string) bool { return reset[topic] })
	g.completeBaselines()
}

// baselineTombstones remove every baseline of the group.
func (g *group) baselineTombstones() (recs []Record) {
	for _, topic := range sortedStrings(g.baselines.byTopic) {
		recs = append(recs, encodeBaseline(g.id, topic, nil))
	}
	return recs
}

// baselineDecides reports whether the group's baseline in a topic says where it begins in some partition. Until
// Config.RetainMs after the wall time leftMs, it also waits for a first consumer, which may be at "latest". That of a
// missing topic waits longer, unless the memory is short.
func (g *group) baselineDecides(topic string, leftMs int64) bool {
	b, retain := g.baselines.byTopic[topic], g.s.m.cfg.retainMs()
	waits := retain < 0 || !g.s.outlived(max(b.TimeMs, leftMs), retain)

	id, partitions, exists := g.s.m.topics.Lookup(topic)
	if !exists {
		return waits || !g.s.m.crowded(g.s.m.Kept())
	}

	for partition := range partitions {
		owes := b.End(id, partition) != UnknownEnd && b.Start(partition) == NotBegun
		if waits && owes || b.Begin(id, partition, 0) >= 0 {
			return true
		}
	}
	return false
}

// restoreBaseline gives a group the stored baseline with a key, or none.
func (s *shard) restoreBaseline(key []byte) error {
	id, topic, b, err := decodeBaseline(key, s.others[string(key)].value)
	if g := s.groups[id]; g != nil && err == nil {
		g.baselines.put(topic, b)
	}
	return err
}

// restoreBaselines hands the stored baselines to the groups that were loaded. It deletes those whose group is gone,
// which a coordinator of an older release leaves behind.
func (s *shard) restoreBaselines() error {
	var orphans []Record
	for _, key := range sortedStrings(s.others) {
		if !isBaselineKey([]byte(key)) {
			continue
		}
		if err := s.restoreBaseline([]byte(key)); err != nil {
			return err
		}

		if id, _, _, _ := decodeBaseline([]byte(key), nil); s.groups[id] == nil {
			orphans = append(orphans, Record{Key: []byte(key)})
		}
	}

	for _, batch := range cut(orphans) {
		s.append(batch, func(int64, *kerr.Error) {}) // after a failure, the next load tries again
	}
	s.completeBaselines()
	return nil
}

// completeBaselines gives each group a baseline in all its topics. Groups of an older release or of Kafka have none.
func (s *shard) completeBaselines() {
	if s.m.measureEnds.Load() == nil {
		return
	}

	for _, id := range sortedStrings(s.groups) {
		g := s.groups[id]
		g.completeBaselines()
		if g.classic != nil {
			g.classic.noteMissing()
		}
	}
	s.matchPatterns(s.m.topicDates.ages(s.now())) // those that were created while the shard was loading
}

func (g *group) completeBaselines() {
	g.addBaselines(g.s.existing(slices.Sorted(slices.Values(g.reads()))))
	if g.consumer != nil {
		g.notePatterns(g.consumer.state)
	}
}
