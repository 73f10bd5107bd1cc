package queues

import (
	"time"

	"sekali/internal/share"
)

// Only a leader reads keys, and only for a fetch. So where the due work of an ordered queue depends on keys that no
// worker's fetch has brought, the coordinator's node sends a survey (share.SurveyorID).

const (
	// keysLag is how long after the last complete survey the due work may leave out records whose keys are unread, such as
	// scheduled ones whose time has just come. Surveys follow each other within a second.
	keysLag = 3 * time.Second

	// surveyPatience is how long the surveys may get no further, before all records with unknown keys count as due. They
	// cannot be delivered either, as behind a damaged batch.
	surveyPatience = 30 * time.Second

	// pauseAfterTrim is how long a partition has no survey after it has given up its keys for want of memory.
	pauseAfterTrim = 10 * time.Minute
)

// surveys is what a partition needs to ask for them, and to wait for them.
type surveys struct {
	current time.Duration // until then, the keys that it has are enough for the due work
	patient time.Duration // until then, the due work waits for the others
	paused  time.Duration // until then, there is none
	next    int64         // the offset that the last one has asked for
}

func (s *surveys) complete(now time.Duration) {
	s.current, s.patient = now+keysLag, now+surveyPatience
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
	if g.altering {
		return nil
	}

	set, now := g.settings(), g.shard.Now()
	for _, p := range g.sorted() {
		s := &p.surveys
		if !p.LacksKeys() && p.Ripen(set) {
			g.settle(p, set)
		}
		if !set.Ordered || p.HasKeys() && !p.HasRipe(set.Wall) {
			s.complete(now)
			continue
		}
		if now < s.paused || !p.NeedsKeys() {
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

// dueWork returns the due work of a partition, and says whether that waits for keys.
func (g *group) dueWork(p *partition, set *share.Settings) share.DueWork {
	if !set.Ordered {
		return p.DueWork(set.Wall, false)
	}

	s, now := &p.surveys, g.shard.Now()
	complete := p.HasKeys() && !p.HasRipe(set.Wall)
	current := complete || now < s.current && !p.LacksKeys()

	work := p.DueWork(set.Wall, current)
	switch {
	case current:
	case !p.HasKeys() && !p.NeedsKeys(): // no worker gets the records beyond the look-ahead, but any may be waiting
		work.Records = p.DueWork(set.Wall, true).Records
	default:
		work.AwaitsKeys = now < s.patient
	}
	return work
}

// survey is the end of call.fetch for a survey.
func (c *call) survey(p *partition, out *share.PartReply) {
	out.Next = p.Survey(c.set)
	out.Starved = out.Next >= 0

	s, now := &p.surveys, c.g.shard.Now()
	switch {
	case p.HasKeys():
		s.complete(now)
	case p.LacksKeys() && out.Next != s.next: // a rebuild has an end, however long it takes
		s.patient = now + surveyPatience
	}
	s.next = out.Next
}
