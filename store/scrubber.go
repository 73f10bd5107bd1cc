package store

import (
	"time"

	"sekali/internal/clock"
)

// The usual pace of the scrub: a terabyte takes about 18 hours.
const (
	scrubRateUsual  = 16 << 20
	scrubEveryUsual = 7 * 24 * time.Hour
)

const (
	scrubLook  = time.Minute      // between two looks for something to verify, at most
	scrubAgain = 10 * time.Minute // how long a log is left alone that could not be read
)

// ScrubConfig bounds the scrub, which verifies the checksums of what no reader came to.
type ScrubConfig struct {
	Rate  int64         // bytes a second read; 0: 16 MiB
	Every time.Duration // after which segments are verified anew, by readers too; 0: 7 days
}

// WithDefaults returns c with the usual values where nothing is said.
func (c ScrubConfig) WithDefaults() ScrubConfig {
	if c.Rate <= 0 {
		c.Rate = scrubRateUsual
	}
	if c.Every <= 0 {
		c.Every = scrubEveryUsual
	}
	return c
}

// scrubLoop scrubs until the store closes.
func (s *Store) scrubLoop() {
	for s.idle(min(scrubLook, s.c.Scrub.Every)) {
		s.Scrub()
	}
}

// Scrub verifies, log after log, what was not verified since the start or for longer than ScrubConfig.Every, and
// returns when nothing is left or the store closes. Damage is told by the logs. One call at a time; where the clock is
// not simulated the store makes them, and they keep to the rate.
func (s *Store) Scrub() {
	var all []*part
	s.parts(func(p *part) { all = append(all, p) })
	for _, p := range all {
		l, now := p.log.Load(), s.c.Clock.Mono()
		if l == nil || now < p.scrubAfter {
			continue
		}
		if now-p.doubted >= s.c.Scrub.Every {
			p.doubted = now
			l.VerifyAnew()
		}
		if err := l.Scrub(s.scrubPace); err != nil {
			p.scrubAfter = now + scrubAgain
			s.c.notice(Notice{Kind: NoticeFault, TP: p.tp, Path: p.dir, Text: "verifying stored records", Err: err})
		}
		if s.closing.Load() {
			return
		}
	}
}

// scrubPace waits as long as the bytes just read may take; false: the store closes.
func (s *Store) scrubPace(n int64) bool {
	if clock.Simulated(s.c.Clock) {
		return !s.closing.Load()
	}
	return s.idle(time.Duration(float64(n) / float64(s.c.Scrub.Rate) * float64(time.Second)))
}
