package store

import (
	"cmp"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// The usual pace of the scrub: a terabyte takes about 18 hours.
const (
	scrubRateUsual  = 16 << 20
	scrubEveryUsual = 7 * 24 * time.Hour
)

const (
	scrubLook  = time.Minute      // between two looks for something to verify, at most
	scrubSave  = time.Minute      // between two writes of ScrubFile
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

// scrubLoop scrubs until the store closes. If the last process ended before a look, its wait goes on.
func (s *Store) scrubLoop() {
	every := min(scrubLook, s.c.Scrub.Every)
	wait := every
	if s.calm.LastRun() < every {
		wait -= clock.Ran(s.calm) % every
	}

	for ; s.idle(wait); wait = every {
		s.Scrub()
	}
}

// Scrub verifies, log after log, what was not verified since the start or for longer than ScrubConfig.Every, and
// returns when nothing is left or the store closes. Damage is told by the logs. One call at a time; where the clock is
// not simulated the store makes them, and they keep to the rate.
//
// The logs form a ring, and a pass begins where ScrubFile says. So every segment gets its turn on a node that never
// runs for a whole pass.
func (s *Store) Scrub() {
	var all []*part
	s.parts(func(p *part) { all = append(all, p) })
	compare := func(p *part, to TP) int {
		return cmp.Or(cmp.Compare(p.tp.Topic, to.Topic), cmp.Compare(p.tp.Partition, to.Partition))
	}
	slices.SortFunc(all, func(a, b *part) int { return compare(a, b.tp) })
	pass, first := scrubPass{s: s, saved: s.c.Clock.Mono()}, 0
	stored, _ := ReadOffsets(s.c.FS, s.c.Dir, ScrubFile) // a damaged file changes only the order
	for at, offset := range stored {
		var found bool
		if first, found = slices.BinarySearchFunc(all, TP{Topic: at.Topic, Partition: at.Partition}, compare); found {
			pass.verify(all[first], offset)
			first++ // its older segments come last
		}
	}
	for i := range all {
		pass.verify(all[(first+i)%len(all)], 0)
	}
}

// scrubPass is one call of Scrub.
type scrubPass struct {
	s     *Store
	saved time.Duration // when it began, or last wrote ScrubFile
}

// verify scrubs a log from an offset on.
func (k *scrubPass) verify(p *part, from int64) {
	s := k.s
	l, now := p.log.Load(), s.c.Clock.Mono()
	if l == nil || now < p.scrubAfter || s.ending() {
		return
	}
	if now-p.doubted >= s.c.Scrub.Every {
		p.doubted = now
		l.VerifyAnew()
	}
	err := l.Scrub(from, func(base, n int64) bool {
		running := s.scrubPace(n)
		if !running || s.c.Clock.Mono()-k.saved >= scrubSave {
			k.save(p.tp, base)
		}
		return running
	})
	if err != nil {
		p.scrubAfter = now + scrubAgain
		s.c.notice(Notice{Kind: NoticeFault, TP: p.tp, Path: p.dir, Text: "verifying stored records", Err: err})
	}
}

func (k *scrubPass) save(tp TP, base int64) {
	k.saved = k.s.c.Clock.Mono()
	err := WriteOffsets(k.s.c.FS, k.s.c.Dir, ScrubFile, Offsets{{tp.Topic, tp.Partition}: base})
	if !vfs.IsNoSpace(err) { // a full disk has its own reports
		k.s.report(ScrubFile, err)
	}
}

// scrubPace waits as long as the bytes just read may take; false: the store closes.
func (s *Store) scrubPace(n int64) bool {
	if clock.Simulated(s.c.Clock) {
		return !s.closing.Load()
	}
	return s.idle(time.Duration(float64(n) / float64(s.c.Scrub.Rate) * float64(time.Second)))
}
