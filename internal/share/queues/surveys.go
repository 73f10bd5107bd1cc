package queues

import (
	"slices"
	"time"

	"sekali/internal/share"
)

// Only a leader reads keys, and only for a fetch. So where the due work of an ordered queue depends on keys that no
// worker's fetch has brought, the coordinator's node sends a survey (share.SurveyorID).

const (
	// For freshFor after a fetch has reached the end of a partition, the records that arrive count as due whatever their
	// keys. A survey is wanted after half that time.
	freshFor = 4 * time.Second

	// surveyPatience is how long the fetches may get no further, before all records with unknown keys count as due. They
	// cannot be delivered either, as behind a damaged batch.
	surveyPatience = 30 * time.Second

	// A partition has no survey for a while after a reset, whose further pieces would not apply to the offsets that a
	// survey has passed, and after it has given up its keys for want of memory.
	pauseAfterReset = 10 * time.Second
	pauseAfterTrim  = 10 * time.Minute
)

// surveys is what a partition needs to ask for them, and to wait for them.
type surveys struct {
	fresh   time.Duration // until then, the undelivered records count as due
	patient time.Duration // until then, the due work waits for one
	paused  time.Duration // until then, there is none
	next    int64         // the offset that the last one has asked for
	tail    bool          // the next one is to go on to the undelivered records
}

// Survey names the partitions of one topic in which an ordered queue needs one.
type Survey struct {
	Group, Topic string
	Partitions   []int32
}

// Surveys lists those of the loaded shards.
func (s *Service) Surveys(done func([]Survey)) {
	if !s.listed.Load() {
		done(nil)
		return
	}
	collect(s, (*group).wantedSurveys, done)
}

func (g *group) wantedSurveys() (all []Survey) {
	ordered, now := g.settings().Ordered, g.shard.Now()
	for _, p := range g.sorted() {
		s := &p.surveys
		s.tail = ordered && now >= s.fresh-freshFor/2 && g.tailDecides(p)
		wanted := s.tail || ordered && p.NeedsKeys()
		if !wanted {
			s.patient = now + surveyPatience
		}
		if !wanted || now < s.paused {
			continue
		}

		if len(all) == 0 || all[len(all)-1].Topic != p.Topic {
			all = append(all, Survey{Group: g.id, Topic: p.Topic})
		}
		last := &all[len(all)-1]
		last.Partitions = append(last.Partitions, p.TP.Partition)
	}
	return all
}

// tailDecides reports whether the due age depends on the keys of undelivered records. It does not if an earlier record
// is due since its timestamp.
func (g *group) tailDecides(p *partition) bool {
	return !p.LacksKeys() && p.MayBlockTail() && p.DueWork(g.shard.Wall()).Begun < 0
}

// markAwaited sets the fields of an ordered queue's due work that say which keys it waits for.
func (g *group) markAwaited(p *partition, due *share.DueWork) {
	if now := g.shard.Now(); now < p.surveys.patient {
		due.AwaitsKeys = p.LacksKeys()
		due.AwaitsTail = due.AwaitsKeys || now >= p.surveys.fresh && p.MayBlockTail()
	}
}

// survey is the end of call.fetch for a survey.
func (c *call) survey(p *partition, readable int64, out *share.PartReply) {
	s, now := &p.surveys, c.g.shard.Now()
	if !s.tail {
		readable = 0
	}

	out.Next = p.Survey(readable, c.set)
	out.Starved = out.Next >= 0
	if !out.Starved && s.tail {
		s.fresh = now + freshFor
	}
	if !out.Starved || out.Next != s.next {
		s.patient = now + surveyPatience
	}
	s.next = out.Next
}

// noteGrant takes the result of a worker's fetch.
func (s *surveys) noteGrant(grants []share.Span, reachedEnd bool, now time.Duration) {
	switch {
	case reachedEnd:
		s.fresh = now + freshFor
	case slices.ContainsFunc(grants, func(g share.Span) bool { return g.Count == 1 }): // the next record may be blocked
		s.fresh = 0
	}
}
