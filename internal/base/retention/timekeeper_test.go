package retention

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

const (
	firstDate = 1_700_000_000_000
	dayMs     = 24 * 3600_000
)

// machine is a clock whose uptime is not known, as after a reboot.
type machine struct{ *clock.Sim }

func bootAt(date int64) machine { return machine{clock.NewSim(date)} }

// startOn opens a Timekeeper in the root of files, and returns what its first tick logs.
func startOn(t *testing.T, c clock.Clock, files vfs.FS) (*Timekeeper, string) {
	t.Helper()
	k, err := OpenTimekeeper(c, files, "/", func() int64 { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	return k, tick(t, k)
}

func tick(t *testing.T, k *Timekeeper) string {
	t.Helper()
	step, err := k.Tick()
	if err != nil {
		t.Fatal(err)
	}
	return step
}

func TestAStartFarAheadWaitsAndSaysSo(t *testing.T) {
	files, c := vfs.NewMem(), bootAt(firstDate)
	k, step := startOn(t, c, files)
	if c.Advance(time.Hour); step+tick(t, k) != "" || k.Doubts() != nil {
		t.Fatalf("a first start says %q, %v", step, k.Doubts())
	}
	for i := range 2 { // the first wrong start must not make the second one believe
		c = bootAt(firstDate + 30*dayMs)
		if k, step = startOn(t, c, files); i == 0 && !strings.Contains(step, "30 days ahead") {
			t.Errorf("the log has %q", step)
		}
		if k.Calm().Passed(firstDate, 7*dayMs) || len(k.Doubts()) != 1 || !k.Doubts()[0].Open {
			t.Fatalf("start %d: age %d, %v", i, k.Calm().Age(firstDate), k.Doubts())
		}
	}
	c.Advance(settlesAfter)
	if tick(t, k); k.Calm().Passed(firstDate, 7*dayMs) || len(k.Doubts()) != 1 || k.Doubts()[0].Open {
		t.Errorf("an hour later: %v", k.Doubts())
	}
	c.Advance(7*24*time.Hour - 2*time.Hour)
	if tick(t, k); !k.Calm().Passed(firstDate, 7*dayMs) || k.Doubts() != nil {
		t.Errorf("after a week of running: %v", k.Doubts())
	}
}

func TestAWrongStartLeavesNothingBehind(t *testing.T) {
	for _, by := range []int64{-40 * dayMs, 40 * dayMs} {
		files := vfs.NewMem()
		startOn(t, bootAt(firstDate), files)
		if _, step := startOn(t, bootAt(firstDate+by), files); !strings.Contains(step, "40 days") {
			t.Errorf("the log has %q", step)
		}
		c := bootAt(firstDate + 300_000)
		k, _ := startOn(t, c, files)
		c.Advance(time.Hour)
		for _, date := range []int64{firstDate, firstDate + by} {
			if age := k.Calm().Age(date); age != 3600_000 || k.Calm().Passed(date, dayMs) {
				t.Errorf("wrong by %d: date %d is %d ms old", by, date, age)
			}
		}
		for _, d := range k.Doubts() {
			if d.Open {
				t.Errorf("wrong by %d: %v", by, d)
			}
		}
	}
}

func TestDowntimeCountsAsFarAsTheUptimeConfirmsIt(t *testing.T) {
	files, c := vfs.NewMem(), clock.NewSim(firstDate)
	k, _ := startOn(t, c, files)
	backup := k.Backup()
	c.Advance(48 * time.Hour)
	c.SetWall(c.Wall() + 30*dayMs)
	if k, _ = startOn(t, c, files); k.Calm().Age(firstDate) != 2*dayMs {
		t.Errorf("after a restart: %d ms", k.Calm().Age(firstDate))
	}
	if err := vfs.WriteFileAtomic(files, "/", ClockFile, backup); err != nil {
		t.Fatal(err)
	}
	if k, _ = startOn(t, c, files); k.Calm().Age(firstDate) != 0 {
		t.Errorf("after a restore: %d ms", k.Calm().Age(firstDate))
	}
}

func TestTheRealUptimeCarriesARestart(t *testing.T) {
	boot, up := uptime(clock.Real())
	if boot == "" {
		t.Skip("this system does not tell its uptime")
	}
	files, now := vfs.NewMem(), clock.Real().Wall()
	earlier := stored{History: clock.SteadyUntil(now - dayMs), Boot: boot, Uptime: up - 10_000}
	if err := vfs.WriteFileAtomic(files, "/", ClockFile, earlier.encode()); err != nil {
		t.Fatal(err)
	}
	if k, _ := startOn(t, clock.Real(), files); k.Calm().Age(now-dayMs) < 10_000 || k.Calm().Age(now-dayMs) > dayMs/2 {
		t.Errorf("%d ms old", k.Calm().Age(now-dayMs))
	}
}

func TestWithoutAUsableFileTheClockWasRightUntilTheLastUse(t *testing.T) {
	for content, want := range map[string]error{"": nil, "{}\n00000000\n": ErrClockFile} {
		files := vfs.NewMem()
		if content != "" {
			if err := vfs.WriteFileAtomic(files, "/", ClockFile, []byte(content)); err != nil {
				t.Fatal(err)
			}
		}
		k, err := OpenTimekeeper(bootAt(firstDate+30*dayMs), files, "/", func() int64 { return firstDate })
		if step := tick(t, k); !errors.Is(err, want) || step == "" || k.Calm().Age(firstDate-dayMs) != dayMs {
			t.Errorf("%q: %v, log %q, age %d", content, err, step, k.Calm().Age(firstDate-dayMs))
		}
	}
}

func TestNodesWhoseClocksDifferAreADoubt(t *testing.T) {
	c := bootAt(firstDate)
	k, _ := startOn(t, c, vfs.NewMem())
	k.Calm().Heard(2, clock.Reading{Wall: firstDate - 600_000})
	if d := k.Doubts(); len(d) != 1 || !d[0].Open || !strings.Contains(d[0].Text, "node 2 is 10m0s behind") {
		t.Errorf("%v", d)
	}
	if k.Calm().Heard(2, clock.Reading{Wall: firstDate}); k.Doubts() != nil {
		t.Errorf("after the correction: %v", k.Doubts())
	}
}

func TestConfirmedDowntimeCountsAndIsNoDoubt(t *testing.T) {
	files := vfs.NewMem()
	k, _ := startOn(t, bootAt(firstDate), files)
	k.Calm().Heard(2, clock.Reading{Wall: firstDate, Seen: firstDate})
	tick(t, k)
	k, _ = startOn(t, bootAt(firstDate+5*dayMs), files)
	k.Calm().Heard(2, clock.Reading{Wall: firstDate + 5*dayMs, Seen: firstDate})
	if step := tick(t, k); step != "" || k.Doubts() != nil || k.Calm().Age(firstDate) != 5*dayMs {
		t.Errorf("log %q, %v, age %d", step, k.Doubts(), k.Calm().Age(firstDate))
	}
}

func TestRecordsExpireByTimestampAndArrival(t *testing.T) {
	a := Ages{Now: firstDate}
	for _, c := range []struct {
		stampedAgo, arrivedAgo, keep int64
		expired                      bool
	}{
		{30 * dayMs, 0, 7 * dayMs, false}, {30 * dayMs, dayMs, 7 * dayMs, false}, {30 * dayMs, dayMs + 1, 7 * dayMs, true},
		{30 * dayMs, 1000, 1000, false}, {30 * dayMs, 1001, 1000, true},
		{7 * dayMs, 30 * dayMs, 7 * dayMs, false}, {7*dayMs + 1, 7*dayMs + 1, 7 * dayMs, true},
		{-dayMs, 7 * dayMs, 7 * dayMs, false}, {-dayMs, 7*dayMs + 1, 7 * dayMs, true}, // from the future
		{firstDate + 1, 2 * dayMs, 7 * dayMs, false}, {firstDate + 1, 8 * dayMs, 7 * dayMs, true}, // no timestamp
		{30 * dayMs, 30 * dayMs, -1, false}, {30 * dayMs, 30 * dayMs, math.MaxInt64, false},
	} {
		newest, arrived := a.Now-c.stampedAgo, a.Now-c.arrivedAgo
		if got := a.Expired(newest, func() int64 { return arrived }, c.keep); got != c.expired {
			t.Errorf("%+v: %t", c, got)
		}
		if !c.expired && a.Outlived(a.CountsFrom(newest, arrived), c.keep) {
			t.Errorf("%+v: expired by its one date", c)
		}
	}
}

func FuzzClockFile(f *testing.F) {
	text, _, _ := strings.Cut(string(stored{History: clock.SteadyUntil(firstDate), Boot: "b"}.encode()), "\n")
	f.Add([]byte(text), int64(firstDate))
	f.Add([]byte(`{"passed":1,"lines":[]}`), int64(math.MinInt64))
	f.Fuzz(func(t *testing.T, text []byte, date int64) {
		_ = CheckClockFile(text) // must not panic
		s, err := decodeClock(append(text, checksumLine(text)...))
		if err != nil {
			return
		}
		k := clock.NewCalm(clock.NewSim(firstDate), s.History)
		if age := k.Age(date); age < 0 || date >= 0 && date <= firstDate && age > firstDate-date {
			t.Errorf("date %d is %d ms old", date, age)
		}
	})
}

func TestBriefRunsThatAreKilledAddUp(t *testing.T) {
	const runs, seconds = 10, 20
	files := vfs.NewMem()
	for run := range int64(runs) {
		c := bootAt(firstDate + run*dayMs)
		k, _ := startOn(t, c, files)
		for range seconds {
			c.Advance(time.Second)
			tick(t, k)
		}
	}

	k, _ := startOn(t, bootAt(firstDate+runs*dayMs), files)
	if age, ran := k.Calm().Age(firstDate), int64(runs*seconds*1000); age > ran || age < ran/2 {
		t.Errorf("%d ms count of %d", age, ran)
	}
}
