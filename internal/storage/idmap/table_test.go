package idmap

import (
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"testing"
)

// idsOf makes the ids of a batch whose records bear these numbers.
func idsOf(numbers ...int) []ID {
	ids := make([]ID, len(numbers))
	for i, n := range numbers {
		d := DigestOf(strconv.AppendInt(nil, int64(n), 10))
		ids[i] = ID{Digest: d, Content: uint64(n), Delta: int32(i), Twin: None, hash: d.hash()}
	}
	return ids
}

type kept struct {
	number int
	offset int64
	second uint32
}

// model is a table as plain lists.
type model struct {
	settled []kept
	pending map[int64][]kept
}

func (m *model) settle(k kept, second uint32) {
	k.second = second
	m.settled = append(slices.DeleteFunc(m.settled, func(old kept) bool { return old.number == k.number }), k)
}

func (m *model) all() []kept {
	return slices.Concat(append(slices.Collect(maps.Values(m.pending)), m.settled)...)
}

func (m *model) agrees(t *testing.T, table *Table, every []ID) {
	t.Helper()
	want, floor := map[int64]int{}, int64(1<<40)
	for _, k := range m.all() {
		want[k.offset], floor = k.number, min(floor, k.offset)
	}
	got := map[int64]int{}
	table.Find(every, func(i int, h Hit) {
		got[h.Offset] = i
		if h.Pending != slices.ContainsFunc(m.pending[h.PID], func(k kept) bool { return k.offset == h.Offset }) {
			t.Fatalf("id %d: %+v", i, h)
		}
	})
	if !maps.Equal(got, want) || table.Len() != len(want) || table.Floor(1<<40) > floor {
		t.Fatalf("found %d ids, Len %d, floor %d; want %d ids and floor %d",
			len(got), table.Len(), table.Floor(1<<40), len(want), floor)
	}
}

func TestTableAgreesWithItsModel(t *testing.T) {
	const numbers = 6000
	every := idsOf(slices.Collect(func(yield func(int) bool) {
		for i := 0; i < numbers && yield(i); i++ {
		}
	})...)
	rng := rand.New(rand.NewPCG(1, 2))
	table, m, end := new(Table), model{pending: map[int64][]kept{}}, int64(0)
	for step := range 600 {
		second, pid := uint32(1+step/5), 1+rng.Int64N(3)
		picked := rng.Perm(numbers)[:rng.IntN(150)]
		switch op := rng.IntN(20); {
		case op < 7:
			table.Add(idsOf(picked...), end, Stamp{Second: second})
			for i, n := range picked {
				m.settle(kept{n, end + int64(i), 0}, second)
			}
		case op < 14:
			table.AddPending(idsOf(picked...), end, Producer{PID: pid})
			for i, n := range picked {
				if !slices.ContainsFunc(m.pending[pid], func(k kept) bool { return k.number == n }) {
					m.pending[pid] = append(m.pending[pid], kept{n, end + int64(i), 0})
				}
			}
		case op == 14:
			table.Commit(pid, end, Stamp{Second: second})
			for _, k := range m.pending[pid] {
				m.settle(k, second)
			}
			delete(m.pending, pid)
		case op == 15:
			table.Abort(pid)
			delete(m.pending, pid)
		case op == 16:
			cutoff := int64(second) - rng.Int64N(30)
			for table.Expire(upTo(cutoff*1000), 100) {
			}
			m.settled = slices.DeleteFunc(m.settled, func(k kept) bool { return int64(k.second) <= cutoff })
		case op == 17:
			start := end - rng.Int64N(20_000)
			table.ForgetBelow(start)
			below := func(k kept) bool { return k.offset < start }
			m.settled = slices.DeleteFunc(m.settled, below)
			for pid := range m.pending {
				m.pending[pid] = slices.DeleteFunc(m.pending[pid], below)
			}
		case op == 18:
			copied := new(Table)
			copied.Restore(table.Runs(table.Positions()), table.Txns())
			table = copied
		}
		if end += 150 + 40_000*int64(step%50/49); step%10 == 0 {
			m.agrees(t, table, every)
		}
	}
}

func TestACommitMarkerIsNeededUntilTheHighWatermarkPassesIt(t *testing.T) {
	table := new(Table)
	table.AddPending(idsOf(1), 0, Producer{PID: 7})
	table.Add(idsOf(2), 1, Stamp{Second: 5})
	table.Commit(7, 2, Stamp{Second: 9})
	needs := func(want ...int64) {
		t.Helper()
		var got []int64
		table.Find(idsOf(1, 2), func(_ int, h Hit) { got = append(got, h.Needs) })
		if !slices.Equal(got, want) {
			t.Errorf("needs %v, want %v", got, want)
		}
	}
	table.Passed(2)
	needs(2, 1)
	table.Passed(3)
	needs(0, 1)
	if when, _ := table.SettledBy(3); when.Second != 9 {
		t.Errorf("settled by %+v", when)
	}
}

// fill adds n ids whose offsets are so far apart.
func fill(table *Table, n int, stride int32) {
	numbers := make([]int, 1000)
	for at := 0; at < n; at += len(numbers) {
		for i := range numbers {
			numbers[i] = at + i
		}
		ids := idsOf(numbers...)
		for i := range ids {
			ids[i].Delta *= stride
		}
		table.Add(ids, int64(at)*int64(stride), Stamp{Second: uint32(at / 1000)})
	}
}

func heapBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestATableStaysWithinItsReservationAndGivesMemoryBack(t *testing.T) {
	for _, c := range []struct {
		n, bytes int
		stride   int32
	}{ // the shards grow by about a half
		{200_000, 36, 1}, {240_000, 36, 1}, {280_000, 36, 1}, {240_000, 38, 2}, {240_000, BytesPerID, 100_000},
	} {
		n, before, table := c.n, heapBytes(), new(Table)
		fill(table, n, c.stride)
		if used := heapBytes() - before; used > n*c.bytes {
			t.Errorf("%d ids take %d bytes each", n, used/n)
		}
		if early := table.Shrink(1000, upTo(99_000)); early != n-101_000 || table.Len() != 1000 {
			t.Errorf("%d forgotten early, %d left", early, table.Len())
		}
		if used := heapBytes() - before; used > 1<<20 {
			t.Errorf("%d ids take %d bytes", table.Len(), used)
		}
		runtime.KeepAlive(table)
	}
}

func upTo(cutoff int64) Due { return func(ms int64) bool { return ms <= cutoff } }
