package group

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
)

// A pass over the groups of a shard goes in steps of so many groups, and so many tombstones in a batch, or as many as
// rewriteBytes takes.
const (
	expireGroups = 1000
	expireBatch  = 1000
)

// expiry is a pass over the groups that removes what is too old (spec groups.md 2.4). Owner: the shard.
type expiry struct {
	todo      []string      // groups not looked at yet
	graceEnds time.Duration // monotonic: until then a pass spares the offsets whose consumers may still come back
}

func (s *shard) beginExpiry() {
	s.after(time.Duration(s.m.cfg.RetainCheckMs)*time.Millisecond, s.beginExpiry)
	s.expireAll()
}

// firstExpiry is when a shard that was loaded makes an extra pass, since it may not live for a whole interval.
// Consumers that waited for it have committed by then.
const firstExpiry = time.Minute

// expireEarly makes a pass at once, since the process may not even live until firstExpiry. It takes only the offsets
// for which earlier processes have waited in its place.
func (s *shard) expireEarly() {
	grace := min(firstExpiry, clock.Millis(int64(s.m.cfg.RetainCheckMs)))
	empty := s.applied <= s.journal.Start()
	if grace <= 0 || empty || clock.Ran(s.m.clk) == 0 {
		return
	}

	s.expiry.graceEnds = s.now() + grace
	s.after(0, s.expireAll)
}

// outlived reports whether keep milliseconds have passed since a date, and a consumer has had its time to commit.
func (s *shard) outlived(date, keep int64) bool {
	if !clock.Passed(s.m.clk, date, keep) {
		return false
	}

	graceLeft := s.expiry.graceEnds - s.now()
	return graceLeft <= 0 || clock.RanWithin(s.m.clk, clock.Age(s.m.clk, date)-keep) >= graceLeft
}

func (s *shard) expireAll() {
	s.rewriteAged()
	if len(s.expiry.todo) > 0 {
		return // the pass before goes on
	}
	s.expiry.todo = sortedStrings(s.groups)
	s.expireStep()
}

func (s *shard) expireStep() {
	n := min(expireGroups, len(s.expiry.todo))
	step := s.expiry.todo[:n]
	s.expiry.todo = s.expiry.todo[n:]
	flying := s.flyingKeys()
	for _, id := range step {
		if g := s.groups[id]; g != nil && !g.dead {
			s.expire(g, flying)
		}
	}
	if len(s.expiry.todo) > 0 {
		s.after(0, s.expireStep)
	}
}

// expire removes the offsets to which a client has given their own retention, once that is over, and a group that has
// nothing left. Other offsets stay, since the group would repeat or skip records without them; see evictIfCrowded.
// A group with the hold stays even without offsets, because its age would end with it.
func (s *shard) expire(g *group, flying map[string]bool) {
	if g.holdsRetention() || g.awaitsFirstCommit() {
		return
	}

	now := s.m.cfg.Aged()
	var keys []tpKey
	more := false
	for k, c := range g.offsets.live {
		if c.expireMs < 0 || !s.expired(g, k, &c, now) || flying[string(offsetKey(g.id, k))] {
			continue
		}
		if more = len(keys) == expireBatch; more {
			break
		}
		keys = append(keys, k)
	}
	recs := make([]Record, len(keys))
	for i, k := range keys {
		recs[i].Key = offsetKey(g.id, k)
	}
	removed := len(keys)
	log := s.forgetting(g, keys, whyExpired)
	told := func(code *kerr.Error) {
		if code == nil {
			log()
		}
		if f := s.m.cfg.Events.Expired; f != nil && code == nil && removed > 0 {
			f(removed)
		}
	}
	ended := s.endedBaselines(g, keys)
	if removed == len(g.offsets.live) && len(ended) == len(g.baselines.byTopic) && !g.inUse() {
		s.remove(g, told)
		return
	}
	g.dropBaselines(func(topic string) bool { return ended[topic] })
	if removed == 0 {
		return
	}
	if batches := cut(recs); len(batches) > 1 { // the id of the group is long
		recs, removed, more = batches[0], len(batches[0]), true
		log = s.forgetting(g, keys[:removed], whyExpired)
	}
	s.append(recs, func(_ int64, code *kerr.Error) {
		told(code)
		if more && code == nil {
			// The rest of a large group, in the same pass.
			if len(s.expiry.todo) == 0 {
				s.after(0, s.expireStep)
			}
			s.expiry.todo = append(s.expiry.todo, g.id)
		}
	})
}

// endedBaselines returns the topics whose baselines go with these offsets. In a topic that never had an offset, one
// that decides where the group begins stays as an offset would.
func (s *shard) endedBaselines(g *group, expiring []tpKey) map[string]bool {
	left := map[string]int{}
	for k := range s.heldKeys(g) {
		left[k.topic]++
	}
	for _, k := range expiring {
		left[k.topic]--
	}

	ended := map[string]bool{}
	for topic := range g.baselines.byTopic {
		since, unused := g.expiresSince(topic, &committed{})
		offsets, hadOffsets := left[topic]
		if unused && offsets == 0 && (hadOffsets || !g.baselineDecides(topic, since)) {
			ended[topic] = true
		}
	}
	return ended
}

// expired decides whether an offset is too old: the table of spec groups.md 2.4.
func (s *shard) expired(g *group, k tpKey, c *committed, now int64) bool {
	since, may := g.expiresSince(k.topic, c)
	if !may || c.isPermanent() || g.offsets.isStaged(k) {
		return false
	}
	if c.expireMs >= 0 {
		return now >= c.expireMs && s.outlived(c.timeMs, c.expireMs-c.timeMs)
	}
	retain := s.m.cfg.retainMs()
	return retain >= 0 && since <= math.MaxInt64-retain && now >= since+retain && s.outlived(since, retain)
}

// expiresSince is the wall time from which an offset of topic ages; may is false while it does not.
func (g *group) expiresSince(topic string, c *committed) (since int64, may bool) {
	if g.consumer != nil {
		if g.consumer.empty() {
			return sinceOr(g.consumer.emptySince(), c.timeMs), true
		}
		return c.timeMs, !g.consumer.subscribed(topic)
	}
	switch {
	case g.classic.state == stateEmpty && g.classic.protocolType == "":
		return c.timeMs, true
	case g.classic.state == stateEmpty:
		return sinceOr(g.classic.stateMs, c.timeMs), g.empty()
	case g.classic.state == stateStable && g.classic.protocolType == typeConsumer:
		return c.timeMs, !g.classic.subscribed(topic)
	}
	return 0, false
}

// inUse reports whether the group has a member, or a join or commit that is not finished.
func (g *group) inUse() bool {
	return !g.empty() || g.making > 0 || len(g.offsets.staged) > 0 || g.offsets.busy() || g.s.flyingOf(g.id)
}

// awaitsFirstCommit reports whether a group without offsets has had a worker within the interval of the passes. If that
// keeps crashing at its first record, only the group shows that records wait.
func (g *group) awaitsFirstCommit() bool {
	if len(g.offsets.live) > 0 {
		return false
	}

	usedMs := g.offsets.stagedMs
	if g.consumer != nil {
		usedMs = max(usedMs, g.consumer.emptySince())
	} else if g.classic.protocolType != "" {
		usedMs = max(usedMs, g.classic.stateMs)
	}
	return usedMs > 0 && g.s.wall()-usedMs < g.s.m.cfg.RetainCheckMs
}

// idleMs is Info.IdleMs.
func (g *group) idleMs() int64 {
	if g.inUse() || len(g.offsets.live)+len(g.baselines.byTopic) == 0 || g.holdsRetention() {
		return 0
	}
	idle := int64(math.MaxInt64)
	if len(g.offsets.live) == 0 {
		for topic, b := range g.baselines.byTopic {
			since, _ := g.expiresSince(topic, &committed{timeMs: b.TimeMs})
			idle = min(idle, clock.Age(g.s.m.clk, since))
		}
	}
	for k, c := range g.offsets.live {
		since, may := g.expiresSince(k.topic, &c)
		if !may || c.isPermanent() {
			return 0
		}
		idle = min(idle, clock.Age(g.s.m.clk, since), clock.Age(g.s.m.clk, c.timeMs))
	}
	return idle
}

func sinceOr(ms, otherwise int64) int64 {
	if ms <= 0 {
		return otherwise
	}
	return ms
}

// topicsDeleted removes every offset of deleted topics, committed, staged or on the way, by name: a name belongs to the
// topic until its deletion has ended. done runs once that is durable.
func (s *shard) topicsDeleted(topics []TP, done func(error)) {
	gone := make(map[string]bool, len(topics))
	for _, tp := range topics {
		gone[tp.Topic] = true
	}
	for _, id := range sortedStrings(s.groups) {
		s.groups[id].restartBaselines(gone)
	}

	batches, queues := cut(s.offsetsOf(gone)), s.queues.IDs()
	all := newGather(len(batches)+len(queues), done)
	one := func(code *kerr.Error) {
		var err error
		if code != nil {
			err = code
		}
		all.one(err)
	}
	for _, recs := range batches {
		s.append(recs, func(_ int64, code *kerr.Error) { one(code) })
	}
	for _, id := range queues {
		s.queues.DropTopics(id, gone, one)
	}
	all.one(nil)
}

// cut divides tombstones into batches that a journal takes.
func cut(recs []Record) (batches [][]Record) {
	first, bytes := 0, 0
	for i := range recs {
		n := sizeOf(recs[i : i+1])
		if i-first == expireBatch || i > first && bytes+n > rewriteBytes {
			batches = append(batches, recs[first:i:i])
			first, bytes = i, 0
		}
		bytes += n
	}
	if first < len(recs) {
		batches = append(batches, recs[first:])
	}
	return batches
}

// offsetsOf gives a tombstone for every offset of the topics.
func (s *shard) offsetsOf(topics map[string]bool) (recs []Record) {
	type owned struct {
		group string
		k     tpKey
	}
	seen := map[owned]bool{}
	add := func(id string, k tpKey) {
		if topics[k.topic] && !seen[owned{id, k}] {
			seen[owned{id, k}] = true
			recs = append(recs, Record{Key: offsetKey(id, k)})
		}
	}
	for _, id := range sortedStrings(s.groups) {
		g := s.groups[id]
		of := map[tpKey]bool{}
		for k := range g.offsets.live {
			if topics[k.topic] {
				of[k] = true
			}
		}
		for _, keys := range g.offsets.staged {
			for k := range keys {
				if topics[k.topic] {
					of[k] = true
				}
			}
		}
		for _, k := range sortedKeys(of) {
			add(id, k)
		}
	}
	s.flyingOffsets(func(k *recordKey) { add(k.group, tpKey{k.topic, k.partition}) })
	return recs
}
