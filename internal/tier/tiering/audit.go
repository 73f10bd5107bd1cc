package tiering

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/meta"
)

var errFlawed = errors.New("objects of the partition are missing or damaged")

// copies is what a leader knows of the state of a partition's objects.
type copies struct {
	audit, scrub job

	mu       sync.Mutex
	flaws    []tier.Flaw // as the last audit left them
	suspects []tier.Flaw // found since it began

	// The scrub owns these. Its first pass begins anywhere and is followed by a whole one, so that a node that often
	// restarts does not verify only the oldest objects.
	cursor int64
	begun  bool
	whole  bool // the pass has begun at the log start
}

// suspect hands flaws to the next audit, which new ones bring forward.
func (c *copies) suspect(found ...tier.Flaw) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range found {
		same := func(g tier.Flaw) bool { return g.Next == f.Next }
		if !slices.ContainsFunc(c.flaws, same) && !slices.ContainsFunc(c.suspects, same) {
			c.suspects = append(c.suspects, f)
			c.audit.hasten()
		}
	}
}

// lacking returns the flaws with offsets that the log still has to serve.
func (c *copies) lacking(l *plog.Log) []tier.Flaw {
	start := plog.Tiered(l).LogStart()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.flaws), func(f tier.Flaw) bool { return f.Next <= start })
}

// watchCopies starts the audit and the scrub of a partition if they are due. Both are the owner's task. A
// node that has lost the claim to a twin still looks for its objects, since the twin's sweep may have deleted them.
func (s *Service) watchCopies(t *store.Topic, l *plog.Log, w *work, set Settings, auditors, scrubber chan struct{}) {
	if !s.verified.Load() && !s.lostToTwin() {
		return
	}
	if !plog.Tiered(l).Mark().Holds() && w.audit.lastError() == nil {
		return
	}

	every := set.DeleteDelay / sweepsPerDelay
	s.startFor(t, l, &w.audit, every, "audit", auditors, func(*meta.State, *plog.Log) (bool, error) {
		return false, s.audit(t, l, w)
	})
	if set.ScrubRate > 0 && s.verified.Load() {
		s.startFor(t, l, &w.scrub, s.c.ScrubEvery, "scrub", scrubber, func(*meta.State, *plog.Log) (bool, error) {
			return s.scrub(l, &w.copies)
		})
	}
}

// audit checks a partition's objects and the suspects among them. It fails while flaws remain, so that it is repeated
// sooner than usual.
func (s *Service) audit(t *store.Topic, l *plog.Log, w *work) error {
	w.mu.Lock()
	known, taken := w.flaws, len(w.suspects)
	suspects := slices.Concat(known, w.suspects)
	w.mu.Unlock()

	audit := s.core.Audit
	if s.lostToTwin() {
		audit = s.core.Inspect
	}
	out, err := audit(s.ctx, s.partition(l), suspects)

	log := s.c.Log.With("topic", t.Name, "partition", idOf(l).Partition, "bucket", s.bucket.String())
	for _, f := range out.Mended {
		s.reuploads.Add(1)
		w.release.hasten()
		log.Warn("a missing or damaged object was uploaded again from the disk", "err", f)
	}
	if err != nil {
		return err
	}

	unnoted := s.noteFlaws(idOf(l), out.Flaws)

	w.mu.Lock()
	w.flaws, w.suspects = out.Flaws, w.suspects[taken:] // those found meanwhile wait for the next audit
	w.mu.Unlock()

	if len(out.Flaws) == 0 {
		return unnoted
	}
	if len(out.Flaws) > len(known) {
		log.Error("records are missing or damaged in the bucket", "objects", len(out.Flaws), "first", out.Flaws[0],
			"help", putBack)
	}
	return errFlawed
}

// scrub verifies the next objects of a partition. It asks for more until a pass from the log start has ended.
func (s *Service) scrub(l *plog.Log, c *copies) (more bool, err error) {
	if m := plog.Tiered(l).Mark(); !c.begun && m.Holds() {
		c.begun = true
		c.cursor = m.Start + rand.Int64N(m.End-m.Start)
	}

	next, suspects, err := s.core.Scrub(s.ctx, s.partition(l), c.cursor, s.paceScrub)
	c.suspect(suspects...)

	more = next >= 0 || !c.whole
	c.cursor = max(next, 0)
	c.whole = c.whole || next < 0
	return more, err
}

func (s *Service) paceScrub(n int64) error {
	for wait := time.Duration(1); wait > 0; {
		wait = s.scrubbing.take(s.c.Clock.Mono(), s.Settings().ScrubRate, n)
		if wait > 0 && !clock.SleepUnless(s.c.Clock, wait, s.ctx.Done()) {
			return s.ctx.Err()
		}
	}
	s.scrubbed.Add(n)
	return nil
}
