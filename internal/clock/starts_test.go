package clock

import (
	"slices"
	"testing"
	"time"
)

// reboot ends a process, and starts the next after a downtime that does not count.
func reboot(s *Sim, k *Calm, downtime time.Duration) *Calm {
	h, _ := k.History()
	s.Advance(downtime)
	k = NewCalm(s, h)
	k.BeginRun()
	return k
}

func TestRunningTimeCountsAfterAnyNumberOfBoots(t *testing.T) {
	const boots, exact = 2000, 64
	for _, day := range []time.Duration{8 * time.Hour, time.Hour, 10 * time.Second} {
		s, k, _ := calmSim()
		var dates []int64
		for range boots {
			k = reboot(s, k, 24*time.Hour-day)
			s.Advance(day / 2)
			dates = append(dates, k.Wall())
			s.Advance(day / 2)
		}

		slices.Reverse(dates)
		for ago, date := range dates {
			want, slack := time.Duration(ago)*day+day/2, time.Duration(0)
			if ago >= exact {
				slack = want/25 + Millis(LineMargin)
			}
			if got := Millis(k.Age(date)); got > want || got < want-slack {
				t.Fatalf("%v a day: a date of %d boots ago is %v old, want %v", day, ago, got, want)
			}

			window := (want - slack - Millis(LineMargin) - time.Second).Milliseconds()
			if window > 0 && k.Lagging(window)-date < window {
				t.Fatalf("%v a day: the lagging time holds a date of %d boots ago", day, ago)
			}
		}
	}
}

func TestLinesThatTheLastReleaseHasJoinedAge(t *testing.T) {
	s := NewSim(calmStart + 100*dayMs)
	k := NewCalm(s, History{Passed: calmStart + dayMs, Lines: []Line{
		{Offset: 0, From: Always, To: calmStart + 99*dayMs},
		{Offset: 99 * dayMs, From: s.Wall(), To: s.Wall()},
	}})

	s.Advance(time.Hour)
	wantAge(t, k, "a date that the line puts into the future", calmStart+98*dayMs, time.Hour-Millis(LineMargin))
	wantAge(t, k, "its first date", calmStart, 25*time.Hour)
}

func TestRunningTimeAddsUpWithoutTheDowntime(t *testing.T) {
	const runs = 5000
	s, k, _ := calmSim()
	for range runs {
		k.BeginRun()
		s.Advance(time.Second)
		h, _ := k.History()
		s.Advance(time.Hour - time.Second)
		h.Passed += hourMs - 1000 // as the uptime confirms
		k = NewCalm(s, h)
	}

	for hours := range int64(runs) {
		want := time.Duration(hours) * time.Second
		if got := RanWithin(k, hours*hourMs); got > want || got < want-want/startsShare {
			t.Fatalf("it ran for %v within %d hours, want %v", got, hours, want)
		}
	}
	if got := RanWithin(k, hourMs-400); got != 600*time.Millisecond {
		t.Errorf("%v since a moment in the last run", got)
	}
	if h, _ := k.History(); Ran(k) != runs*time.Second || len(h.Starts) > 200 {
		t.Errorf("%v in all, by %d starts", Ran(k), len(h.Starts))
	}

	k.ForgetRuns()
	if Ran(k) != 0 || Ran(s) != 0 || Ran((*Calm)(nil)) != 0 {
		t.Error("there is running time without a history")
	}
}

func TestOneRunIsTheFirstInEachPeriod(t *testing.T) {
	s, k, _ := calmSim()
	firsts := 0
	for run := range 101 {
		k = reboot(s, k, time.Hour)
		if run > 0 && k.FirstRunIn(10_000) {
			firsts++
		}
		s.Advance(time.Second)
	}
	if firsts != 10 {
		t.Errorf("%d runs were the first of ten periods", firsts)
	}
}
