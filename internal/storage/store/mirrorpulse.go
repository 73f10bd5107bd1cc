package store

import (
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
)

// mirrorPulse tells whether the settings of a mirror's copy are current enough to compact it. They are the source's,
// which may have taken a mistake back while the mirror was away. The mirror stores batches only after it has compared
// the settings with the source's (M13), so a log that has just grown proves them, on every replica that
// was in sync: one that catches up grows by old batches.
//
// It belongs to the cleaner.
type mirrorPulse struct {
	// As of the last look.
	inSync   bool
	inSyncAt time.Duration // monotonic
	end      int64

	confirmedUntil time.Duration
}

// pulseMargin lets a copy be compacted although the cleaner's pause is too short for one pass after another.
const pulseMargin = time.Second

// confirms notes the end of the log, and reports whether that has grown within about two pauses of the cleaner.
// inSyncAt is when the log is last known to have had all that was committed, if inSync.
func (p *mirrorPulse) confirms(end int64, inSync bool, inSyncAt, now, pause time.Duration) bool {
	// The growth counts from the look before it, since this node may have been paused in between.
	if p.inSync && end > p.end {
		p.confirmedUntil = p.inSyncAt + pulseMargin + 2*min(pause, 24*time.Hour)
	}

	p.inSync, p.inSyncAt = inSync, inSyncAt
	p.end = end
	return now < p.confirmedUntil
}

// mirrorIsCurrent is mirrorPulse.confirms for the log of a part.
func mirrorIsCurrent(s *Store, p *part, log *plog.Log, now time.Duration) bool {
	inSyncAt := now - clock.Millis(s.time.Freshness().Staleness()) // the view is at least that new
	inSync := s.cl == nil || s.cl.InSync == nil || s.cl.InSync(p.tp)
	return p.pulse.confirms(log.Offsets().End, inSync, inSyncAt, now, s.tuning.Load().clean.Every)
}
