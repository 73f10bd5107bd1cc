package replica

import (
	"math"
	"slices"
	"time"
)

// never is the deadline of what has none.
const never = time.Duration(math.MaxInt64)

// samplesMax bounds a timeline. With a grain of an eighth of the stall limit it reaches well past that limit.
const samplesMax = 16

// timeline remembers when a rising number reached its values. Times err on the early side: by less than a grain, and
// by any amount for values older than samplesMax grains.
type timeline []sample

// sample says that the values above the previous sample's, up to upTo, were reached from a time on.
type sample struct {
	upTo int64
	at   time.Duration
}

func (t *timeline) note(value int64, now, grain time.Duration) {
	s := *t
	switch n := len(s); {
	case n > 0 && value <= s[n-1].upTo:
	case n > 0 && now-s[n-1].at < grain:
		s[n-1].upTo = value
	case n == samplesMax:
		// The two oldest samples merge under the earlier time.
		s[1].at = s[0].at
		*t = append(slices.Delete(s, 0, 1), sample{value, now})
	default:
		*t = append(s, sample{value, now})
	}
}

// passed returns when the number rose above a value, or never.
func (t timeline) passed(value int64) time.Duration {
	at := never
	for i := len(t) - 1; i >= 0 && t[i].upTo > value; i-- {
		at = t[i].at
	}
	return at
}

// alarm collects the earliest deadline that is still to come.
type alarm struct{ now, due time.Duration }

// elapsed reports whether d has passed since a time, which may be never; if not, it notes the deadline.
func (a *alarm) elapsed(since, d time.Duration) bool {
	if since == never {
		return false
	}
	if a.now-since >= d {
		return true
	}
	a.due = min(a.due, since+d)
	return false
}
