package store

import "time"

// mirrorPulse tells whether the settings of a mirror's copy are current enough to compact it. They are the source's,
// which may have taken a mistake back while the mirror was away. The mirror stores batches only after it has compared
// the settings with the source's (M13), so a log that has just grown proves them, on every replica.
//
// It belongs to the cleaner.
type mirrorPulse struct {
	looked   bool
	lookedAt time.Duration // monotonic
	end      int64         // of the log at that time

	confirmedUntil time.Duration
}

// pulseMargin lets a copy be compacted although the cleaner's pause is too short for one pass after another.
const pulseMargin = time.Second

// confirms notes the end of the log, and reports whether that has grown within about two pauses of the cleaner.
func (p *mirrorPulse) confirms(end int64, now, pause time.Duration) bool {
	// The growth counts from the look before it, since this node may have been paused in between.
	if p.looked && end > p.end {
		p.confirmedUntil = p.lookedAt + pulseMargin + 2*min(pause, 24*time.Hour)
	}

	p.looked, p.lookedAt, p.end = true, now, end
	return now < p.confirmedUntil
}
