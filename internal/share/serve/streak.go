package serve

import (
	"slices"
	"time"

	"sekali/internal/share"
)

// Partitions are served in rotation. For a worker that takes a few records a thousand times a second, a step with each
// fetch is costly: its jobs scatter over partitions and share fewer requests, and each fetch needs another batch, of
// which excerpt.Cache holds only so many. So a partition that gets its place in the rotation keeps it for a streak.
// This holds for the workers that tell their share.Load.
//
// A streak ends by time, so that slow jobs do not prolong it, and by count, since a simulated clock may stand still.
// The partition then goes to the back, so each waits for at most one streak of every other.
const (
	streakFor    = 25 * time.Millisecond
	streakGrants = 64
)

// streak is the state of one partition's cursor.
type streak struct {
	ends       time.Duration
	grantsLeft int
}

func (s streak) lasts(now time.Duration) bool { return s.grantsLeft > 0 && now < s.ends }

// countGrant continues the streak of a part, or begins one; under mu.
//
// Streaks must not overlap. A record that needs a response of its own is granted only if its partition comes first, so
// between two streaks there has to be a call in the plain order of the rotation.
func (x *exchange) countGrant(p *part) {
	now := x.c.Clock.Mono()
	hasStreak := func(other *part) bool { return other.inStreak || (other.fetch && other.cursor.streak.lasts(now)) }

	switch {
	case p.inStreak:
		p.cursor.streak.grantsLeft--
	case x.req.Load != share.UnknownLoad && !slices.ContainsFunc(x.parts, hasStreak):
		p.cursor.streak = streak{now + streakFor, streakGrants}
	}
}

// place orders the parts of a call: those in a streak, and then the one that has gone longest without a grant.
func (p *part) place() uint64 {
	if p.inStreak {
		return 0
	}
	return p.served + 1
}

// streakSuffices reports whether the next call may leave out the partitions that are in no streak. Only the fetch for
// the successors of accepted jobs may: the worker's own take must hear of last deliveries in all partitions.
func (x *exchange) streakSuffices() bool {
	accepts := slices.ContainsFunc(x.parts, func(p *part) bool { return p.acks != nil })
	return accepts && slices.ContainsFunc(x.parts, func(p *part) bool {
		return p.inStreak && p.hint.ahead >= int64(x.req.MaxRecords)
	})
}
