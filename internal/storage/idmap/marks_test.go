package idmap

import (
	"math"
	"slices"
	"testing"
)

// dated returns a table with one id for each date, at the offsets from 0 on.
func dated(seconds ...uint32) *Table {
	table := new(Table)
	for i, second := range seconds {
		table.Add(idsOf(i), int64(i), Stamp{Second: second})
	}
	return table
}

// moveUpTo moves ids into a run, and leaves them to be drained.
func moveUpTo(table *Table, to int64, g Grain) *Move {
	m := table.BeginMove(to, math.MaxInt32, to, g)
	for table.Copy(m, 2) {
	}
	table.EndMove(m)
	return m
}

func countsOf(table *Table) (counts []int64) {
	for _, m := range table.Marks() {
		counts = append(counts, m.Count)
	}
	return counts
}

var tenSeconds = Config{WindowMs: 10_000_000}.Grain(0)

func TestAMarkEndsAtItsGrainAndWhenTheDateGoesBack(t *testing.T) {
	for _, c := range []struct {
		grain Grain
		want  []int64
	}{
		{tenSeconds, []int64{3, 3, 2}},
		{Config{WindowMs: 1000}.Grain(0), []int64{2, 1, 1, 1, 1, 1, 1}},
		{Config{WindowMs: 10_000_000, Forget: true}.Grain(1000), []int64{1, 1, 1, 1, 1, 1, 1, 1}},
	} {
		table := dated(100, 100, 105, 109, 110, 111, 110, 112)
		moveUpTo(table, 3, c.grain)
		moveUpTo(table, 8, c.grain)
		if got := countsOf(table); !slices.Equal(got, c.want) {
			t.Errorf("%+v: marks of %v, want %v", c.grain, got, c.want)
		}
	}
}

func TestIDsCountOnceWhileTheyMove(t *testing.T) {
	table := dated(100, 100, 120, 120, 140)
	m := moveUpTo(table, 4, tenSeconds)
	if want := (RunInfo{IDs: 4, High: 3, First: 100, Last: 120, Serial: 4}); m.Info != want || len(m.Entries) != 4 {
		t.Fatalf("%+v", m)
	}

	for more := true; more; {
		more = table.Drain(1)
		if table.Len() != 5 || table.Count() != 5 || table.Floor(5) != 0 {
			t.Fatalf("%d ids, counted as %d, from offset %d on", table.Len(), table.Count(), table.Floor(5))
		}
	}
	if table.Held() != 1 || table.MemoryFloor(5) != 4 {
		t.Fatalf("%d are held", table.Held())
	}
}

func TestMarksGoWholeAndBeforeTheTable(t *testing.T) {
	table := dated(100, 101, 120, 121, 140)
	m := moveUpTo(table, 4, tenSeconds)
	upTo := func(second int64) Due { return func(ms int64) bool { return ms <= 1000*second } }
	remembers := func(n int, floor int64) {
		t.Helper()
		if table.Len() != n || min(table.RunFloor(), 4) != floor || table.Needs(&m.Info) != (floor < 4) {
			t.Fatalf("%d ids from offset %d on, want %d from %d", table.Len(), table.RunFloor(), n, floor)
		}
	}

	table.Expire(upTo(100), 10)
	table.Shrink(4, nil)
	remembers(5, 0)
	if !table.CanSpare(2, upTo(120)) || table.CanSpare(3, upTo(120)) || table.CanSpare(5, upTo(139)) {
		t.Fatal("the wrong ids can be spared")
	}

	table.Expire(upTo(120), 10)
	remembers(3, 2)
	if early := table.Shrink(1, upTo(120)); early != 2 || table.Held() != 1 {
		t.Fatalf("%d went early, and %d are held", early, table.Held())
	}
	remembers(1, 4)
}

func TestWhatIsForgottenDuringAMoveStaysSo(t *testing.T) {
	table := dated(100, 120, 120, 120)
	m := table.BeginMove(4, 10, 1, tenSeconds)
	table.Copy(m, 10)
	table.ForgetBelow(2)
	table.EndMove(m)

	if table.RunFloor() != 2 || table.Len() != 2 {
		t.Errorf("%d ids in %+v", table.Len(), table.Marks())
	}
}

func TestAFollowerIsToldNoDateBeforeTheTrueOne(t *testing.T) {
	seconds := []uint32{100, 101, 120, 121, 140, 141}
	table := dated(seconds...)
	moveUpTo(table, 4, tenSeconds)
	table.Drain(10)

	for offset, second := range seconds {
		if when, ok := table.SettledBy(int64(offset) + 1); !ok || when.Second < second || when.Second > second+20 {
			t.Errorf("offset %d of second %d: %+v", offset, second, when)
		}
	}
}
