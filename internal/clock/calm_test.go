package clock

import (
	"math/rand/v2"
	"testing"
	"time"
)

const (
	calmStart = 1_700_000_000_000
	hourMs    = 3600_000
	dayMs     = 24 * hourMs
)

func calmSim() (s *Sim, k *Calm, step func(ms int64)) {
	s = NewSim(calmStart)
	k = NewCalm(s, SteadyUntil(calmStart))
	return s, k, func(ms int64) { s.SetWall(s.Wall() + ms); k.Wall() }
}

func wantAge(t *testing.T, k *Calm, what string, date int64, want time.Duration) {
	t.Helper()
	if got := Millis(k.Age(date)); got != want {
		t.Errorf("%s is %v old, want %v", what, got, want)
	}
}

func TestAStepAheadAgesNothingHoweverLongItStays(t *testing.T) {
	s, k, step := calmSim()
	before := k.Wall()
	s.Advance(time.Hour)
	step(30 * dayMs)
	after := k.Wall()
	s.Advance(48 * time.Hour)
	wantAge(t, k, "a date from before", before, 49*time.Hour)
	wantAge(t, k, "a date from after", after, 48*time.Hour)
	wantAge(t, k, "a skipped date", before+10*dayMs, 48*time.Hour)
	wantAge(t, k, "a date in the future", k.Wall()+dayMs, 0)
	if k.Passed(before, 7*dayMs) || k.Held(time.Minute) != 30*24*time.Hour {
		t.Errorf("a week has passed, or %v are held", k.Held(time.Minute))
	}
	if s.Advance(5 * 24 * time.Hour); !k.Passed(before, 7*dayMs) || k.Held(1000*time.Hour) != 0 {
		t.Error("a week has not passed")
	}
}

func TestWhatAWrongClockDatedAgesAfterTheCorrection(t *testing.T) {
	for _, by := range []int64{-2 * hourMs, 1 - calmStart, 400 * dayMs} {
		s, k, step := calmSim()
		before := k.Wall()
		s.Advance(10 * time.Hour)
		step(by)
		during := k.Wall()
		s.Advance(4 * time.Second)
		step(-by)
		s.Advance(time.Hour)
		wantAge(t, k, "a date by the wrong clock", during, time.Hour+4*time.Second)
		wantAge(t, k, "a date from before", before, 11*time.Hour+4*time.Second)
	}
}

func TestAFirstClockThatWasAheadIsNotBelievedAfterItsCorrection(t *testing.T) {
	s, k, step := calmSim()
	step(-30 * dayMs)
	s.Advance(time.Minute)
	wantAge(t, k, "a true date", k.Wall()-hourMs, time.Hour)
}

func TestDatesOfOtherNodesAgeByTheirClocks(t *testing.T) {
	s, k, _ := calmSim()
	slow, fast := k.Wall()-30*dayMs, k.Wall()+30*dayMs
	k.Heard(1, Reading{slow, slow - hourMs})
	k.Heard(2, Reading{fast, fast})
	k.Heard(3, Reading{}) // an earlier release
	if skews := k.Skews(); len(skews) != 2 || skews[1] != -30*24*time.Hour {
		t.Errorf("skews %v", skews)
	}
	s.Advance(time.Hour)
	wantAge(t, k, "a date of the slow node", slow, time.Hour)
	wantAge(t, k, "one from before it was heard", slow-hourMs, 2*time.Hour)
	wantAge(t, k, "a date of the fast node", fast, time.Hour)
	wantAge(t, k, "an own date", calmStart, time.Hour)
	if skews := k.Skews(); len(skews) != 0 {
		t.Errorf("skews of silent nodes: %v", skews)
	}
}

// Clocks step at random, and the node goes down for random times. No age is ever overstated, and all end in the end.
func TestNoAgeExceedsTheTimeThatPassed(t *testing.T) {
	type dated struct{ date, at int64 }
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		s, k, step := calmSim()
		var dates []dated
		span := func() int64 { return r.Int64N(1 << r.IntN(34)) }
		for range 1500 {
			switch by := (span() + 2*peerSlack) * (1 - 2*r.Int64N(2)); r.IntN(5) {
			case 0:
				step(by)
			case 1:
				h, _ := k.History()
				s.Advance(Millis(span()))
				s.SetWall(s.Wall() + by)
				k = NewCalm(s, h)
				step = func(ms int64) { s.SetWall(s.Wall() + ms); k.Wall() }
			case 2:
				k.Heard(r.Int32N(3), Reading{s.Wall() + by, s.Wall() + by})
				dates = append(dates, dated{s.Wall() + by, s.Mono().Milliseconds()})
			default:
				s.Advance(Millis(span()))
			}
			if r.IntN(4) == 0 { // the own clock is put right, and a node whose clock always was is heard
				step(calmStart + s.Mono().Milliseconds() - s.Wall())
				k.Heard(3+r.Int32N(2), Reading{s.Wall(), calmStart})
			}
			age := span()
			dates = append(dates, dated{k.Wall(), s.Mono().Milliseconds()}, dated{k.Ago(age), s.Mono().Milliseconds() - age})
			d, window := dates[r.IntN(len(dates))], span()
			most := s.Mono().Milliseconds() - d.at + peerSlack
			if k.Age(d.date) > most || k.Lagging(window)-d.date >= window && window > most {
				t.Fatalf("seed %d: %d ms old, a window of %d, but only %d passed", seed, k.Age(d.date), window, most)
			}
		}
		if h, _ := k.History(); len(h.Lines) > linesMax {
			t.Fatalf("seed %d: %d lines", seed, len(h.Lines))
		}
		s.Advance(100_000 * time.Hour)
		for _, d := range dates {
			if !k.Passed(d.date, dayMs) || s.Wall()-k.Lagging(dayMs) > ownSlack {
				t.Fatalf("seed %d: date %d never ages", seed, d.date)
			}
		}
	}
}

func TestANodeThatStayedUpConfirmsTheDowntime(t *testing.T) {
	for name, c := range map[string]struct {
		slowBefore, peerBegan int64
		want                  time.Duration
	}{
		"the peer ran on":          {0, calmStart, 121 * time.Hour},
		"the peer was off too":     {0, calmStart + 5*dayMs, time.Hour},
		"the own clock was behind": {dayMs, calmStart, time.Hour},
	} {
		s, k, step := calmSim()
		step(-c.slowBefore)
		before := k.Wall()
		k.Heard(2, Reading{calmStart, calmStart})
		h, _ := k.History()
		s = NewSim(calmStart + 5*dayMs)
		k = NewCalm(s, h)
		after := k.Wall()
		s.Advance(time.Hour)
		k.Heard(3, Reading{s.Wall(), after})
		for range 2 {
			k.Heard(2, Reading{s.Wall(), c.peerBegan})
			k.Heard(3, Reading{s.Wall(), after})
		}
		wantAge(t, k, name+": a date from before", before, c.want)
		wantAge(t, k, name+": a date from after", after, time.Hour)
	}
}

func TestDatesOfAClockThatResumedAtItsStopGainNothing(t *testing.T) {
	s, k, _ := calmSim()
	k.Heard(2, Reading{calmStart, calmStart})
	h, _ := k.History()
	k = NewCalm(s, h)
	s.Advance(time.Minute)
	date := k.Wall()
	s.SetWall(date + 5*dayMs)
	k.Heard(2, Reading{s.Wall(), calmStart})
	wantAge(t, k, "a date from after the boot", date, 0)
}

func TestAPeerThatBootsBehindHoldsNothingOnceItIsCorrected(t *testing.T) {
	s, k, _ := calmSim()
	slow := int64(calmStart - 3*dayMs)
	k.Heard(2, Reading{slow, slow})
	wantAge(t, k, "while it is behind, a week's date", calmStart-7*dayMs, 4*24*time.Hour)
	s.Advance(time.Minute)
	k.Heard(2, Reading{s.Wall(), s.Wall()})
	wantAge(t, k, "afterwards, a week's date", s.Wall()-7*dayMs, 7*24*time.Hour)
	wantAge(t, k, "what it has dated", slow, time.Minute)
}

func TestAReadingThatArrivesLateHoldsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		line  int64         // of the reading that is behind
		lasts time.Duration // until the clocks agree again
		want  time.Duration
	}{
		"it waited for a frozen process": {calmStart, time.Second, 96*time.Hour + time.Second},
		"the clock was set back":         {calmStart + 1, time.Second, time.Second + time.Millisecond},
		"the clock was behind for long":  {calmStart, time.Minute, time.Minute + time.Millisecond},
	} {
		s, k, _ := calmSim()
		k.Heard(2, Reading{calmStart, calmStart})
		s.Advance(96 * time.Hour)
		k.Heard(2, Reading{calmStart + 1, c.line})
		s.Advance(c.lasts)
		k.Heard(2, Reading{s.Wall(), calmStart})
		wantAge(t, k, name, calmStart, c.want)
	}
}

func TestWhatAPausedPeerHasDatedStaysYoungOnceItIsCorrected(t *testing.T) {
	s, k, _ := calmSim()
	k.Heard(2, Reading{calmStart, calmStart})
	for range 3600 {
		s.Advance(time.Second)
		k.Reading()
	}
	k.Heard(2, Reading{calmStart, calmStart})
	s.Advance(time.Second)
	k.Heard(2, Reading{s.Wall(), calmStart})
	wantAge(t, k, "what it has dated", calmStart, time.Second)
}
