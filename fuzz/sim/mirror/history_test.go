package mirror

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/takeover"
	"sekali/internal/testkit"
)

const (
	briefly = "cleanup.policy=compact delete.retention.ms=1"
	forADay = "cleanup.policy=compact delete.retention.ms=86400000"
)

// withGap returns the options of a mirror that sees topic a without its batch at offset 1. While away is set, it sees
// nothing behind offset 0, and does not catch up.
func (p *pair) withGap(away *atomic.Bool) mirror.Options {
	return mirror.Options{Source: p.from.onFetch("a", func(_ string, v batch.View) ([]byte, int16) {
		if v.BaseOffset() == 1 || v.BaseOffset() > 1 && away.Load() {
			return nil, 0
		}
		return v, 0
	}).source(p.from)}
}

// writeGap writes the batch that withGap hides, and another.
func (p *pair) writeGap() {
	p.from.write("a", "tombstone")
	p.from.write("a", "later")

	written := time.Now()
	testkit.Eventually(p.t, "the brief retention to pass", func() bool { return time.Since(written) > 3*time.Millisecond })
}

func (p *pair) wantGapFails() {
	p.t.Helper()
	p.await("the gap", func(s *journal.State) bool {
		topic := s.Topics[0]
		if topic.Partitions[0].Stored > 1 {
			p.t.Fatalf("M10: the gap was copied: %+v", topic.History)
		}
		return strings.Contains(topic.Failed, "delete.retention.ms")
	})
}

func TestRaiseWhileTheMirrorIsAwayExcusesNoGap(t *testing.T) {
	t.Parallel()
	for title, recorded := range map[string]bool{"a recorded history": true, "a journal of release 0.4.0": false} {
		t.Run(title, func(t *testing.T) {
			p := newPair(t, "a")
			p.from.set("a", briefly)
			p.from.write("a", "first")
			p.copyAll(mirror.Options{})
			if !recorded {
				j, s, err := journal.Take(t.Context(), p.to.c, name, false)
				must(t, err)
				s.Topics[0].History = nil
				must(t, j.Save(t.Context(), s))
			}

			p.writeGap()
			p.from.set("a", forADay)

			// This run gives the copy the raised value, but does not catch up under it.
			var away atomic.Bool
			away.Store(true)
			m := p.run(p.withGap(&away))
			p.await("the advice to wait", func(s *journal.State) bool {
				return strings.Contains(s.Topics[0].Warning, "the raised delete.retention.ms")
			})
			m.stop()

			away.Store(false)
			p.run(p.withGap(&away))
			p.wantGapFails()
		})
	}
}

func TestGapIsJudgedByAValueThatWasJustLowered(t *testing.T) {
	p := newPair(t, "a")
	p.from.set("a", forADay)
	p.from.write("a", "first")
	var away atomic.Bool
	away.Store(true)
	p.run(p.withGap(&away))
	p.catchUp()

	p.writeGap()
	p.from.set("a", briefly)
	away.Store(false)
	p.wantGapFails()
}

func TestRaiseCountsOnceTheMirrorHasCaughtUp(t *testing.T) {
	p := newPair(t, "a")
	p.from.set("a", briefly)
	p.from.write("a", "first")
	m := p.run(mirror.Options{})
	p.catchUp()

	p.from.set("a", forADay)
	p.await("the end of the warning", func(s *journal.State) bool { return s.Topics[0].Warning == "" })
	m.stop()

	p.writeGap()
	p.copyAll(p.withGap(new(atomic.Bool)))
	if got := p.to.values("a"); !slices.Equal(got, []string{"first", "later"}) {
		t.Errorf("the copy has %q", got)
	}
}

// shorten makes a mistake on the source, and returns the mirror once it has copied that.
func (p *pair) shorten(before, mistake string) *process {
	p.from.set("a", before)
	p.from.write("a", "first")
	m := p.run(mirror.Options{})
	p.catchUp()

	p.from.set("a", mistake)
	testkit.Eventually(p.t, "the copy to have "+mistake, func() bool { return p.to.has(mistake) })
	return m
}

// has reports whether topic a has a setting, given as NAME=VALUE.
func (s *site) has(setting string) bool {
	all, failed := policy.ReadCopied(s.t.Context(), s.c.Kafka(), []string{"a"})
	must(s.t, failed["a"])
	name, value, _ := strings.Cut(setting, "=")
	return all["a"][name] == value
}

func TestPromotionDoesNotRelyOnARecentShortening(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, mistake, want string }{
		{"retention.ms=-1", "retention.ms=3600000", "retention.ms=-1"},
		{"cleanup.policy=compact", "cleanup.policy=delete", "cleanup.policy="},
		{"sekali.dedup.window.ms=3600000", "sekali.dedup.window.ms=60000", "sekali.dedup.window.ms=3600000"},
	} {
		t.Run(c.mistake, func(t *testing.T) {
			p := newPair(t, "a")
			p.shorten(c.before, c.mistake).stop()
			p.from.set("a", c.before)

			preview, err := takeover.Preview(t.Context(), p.to.c, name)
			must(t, err)
			for _, plan := range []takeover.Plan{preview, p.promote()} {
				if len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0], "--set "+c.mistake) {
					t.Errorf("the notes are %q", plan.Notes)
				}
			}
			if !p.to.has(c.want) {
				t.Errorf("the promoted topic lacks %s", c.want)
			}
		})
	}
}

func TestSwitchCarriesARecentShortening(t *testing.T) {
	p := newPair(t, "a")
	p.shorten("retention.ms=-1", "retention.ms=3600000")

	must(t, p.switchOver())
	if !p.to.has("retention.ms=3600000") {
		t.Error("the switch has changed the source's retention")
	}
}
