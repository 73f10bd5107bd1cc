package tiering

import (
	"errors"
	"math"
	"testing"
	"time"
)

func TestRateHoldsOnAverage(t *testing.T) {
	var d debt
	now := time.Duration(0)
	for sent := 0; sent < 5; {
		wait := d.take(now, 100, 250)
		if now += wait; wait == 0 {
			sent++
		}
	}
	if now.Round(time.Millisecond) != 10*time.Second {
		t.Errorf("the fifth transfer began after %v", now)
	}
	if wait := d.take(now, math.MaxInt64, 1); wait != 0 {
		t.Errorf("without a limit a transfer waits for %v", wait)
	}
}

func TestFailedJobBacksOff(t *testing.T) {
	var j job
	now := time.Duration(0)
	for i, seconds := range []time.Duration{1, 2, 4, 8, 16, 30, 30} {
		if !j.begin(now) || j.begin(now+time.Hour) || j.end(now, time.Hour, errors.New("down")) != (i == 0) {
			t.Fatalf("attempt %d does not run once, or is not logged once", i)
		}
		if now += seconds * time.Second; j.begin(now - 1) {
			t.Fatalf("attempt %d is repeated early", i)
		}
	}
	j.begin(now)
	j.hasten()
	if j.end(now, time.Hour, nil); !j.begin(now) {
		t.Error("a change during a run waits for the interval")
	}
}

func TestCostlyJobBacksOffToItsInterval(t *testing.T) {
	j, runs := job{slow: true}, 0
	for now := time.Duration(1); now < 48*time.Hour; now += time.Second {
		if j.begin(now) {
			j.end(now, 6*time.Hour, errors.New("denied"))
			runs++
		}
	}
	if runs != 18 {
		t.Errorf("%d runs in two days", runs)
	}
}
