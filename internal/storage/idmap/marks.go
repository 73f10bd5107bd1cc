package idmap

import (
	"math"
	"slices"
)

// marksPerWindow is into how many marks a window, or a limit at which ids are forgotten, is divided.
const marksPerWindow = 1000

// Mark stands for ids that were settled one after the other and are now in runs. They age together, by the date of the
// newest.
type Mark struct {
	Stamp
	Since     uint32 // the date of the oldest
	Count     int64
	Low, High int64 // the lowest and the highest offset
	Serial    int64 // of the Move that began it
}

// Grain is the most that one mark covers.
type Grain struct {
	Seconds uint32
	IDs     int64
}

// Grain returns the size of marks under these settings, where limit is that at which ids are forgotten.
func (c Config) Grain(limit int) Grain {
	g := Grain{Seconds: uint32(max(c.WindowMs/1000/marksPerWindow, 1)), IDs: math.MaxInt64}
	if c.Forget {
		g.IDs = int64(max(limit/marksPerWindow, 1))
	}
	return g
}

// join appends a mark, or makes it a part of the last. A date that goes back begins a new mark: after a step of the
// clock the lower date is the later one, and the higher would be due too soon.
func (g Grain) join(marks []Mark, m Mark) []Mark {
	if len(marks) == 0 {
		return append(marks, m)
	}

	last := &marks[len(marks)-1]
	follows := m.Guessed == last.Guessed && m.Since >= last.Second
	if !follows || m.Second-last.Since >= g.Seconds || last.Count+m.Count > g.IDs {
		return append(marks, m)
	}

	last.Second = m.Second
	last.Count += m.Count
	last.Low, last.High = min(last.Low, m.Low), max(last.High, m.High)
	return marks
}

// filed is what a table knows of its ids in runs.
type filed struct {
	marks []Mark
	count int   // their sum
	low   int64 // their lowest offset, if there are any

	upTo  int64 // the position up to which entries are in runs; those still in memory wait for Drain
	below int64 // the highest offset that ForgetBelow was given since the last Move began
}

func (f *filed) recount() {
	f.count, f.low = 0, math.MaxInt64
	for i := range f.marks {
		f.count += int(f.marks[i].Count)
		f.low = min(f.low, f.marks[i].Low)
	}
}

func (f *filed) forgetBelow(offset int64) {
	f.below = max(f.below, offset)
	if len(f.marks) == 0 || offset <= f.low {
		return
	}

	f.marks = slices.DeleteFunc(f.marks, func(m Mark) bool { return m.High < offset })
	for i := range f.marks {
		if m := &f.marks[i]; m.Low < offset {
			m.Low = offset
			m.Count = min(m.Count, m.High-offset+1)
		}
	}
	f.recount()
}

// dropMarks removes the oldest marks as long as goes says so. It reports whether none is left, and then the table
// holds no entry that is in a run.
func (t *Table) dropMarks(goes func(*Mark) bool) (unmarked bool) {
	f := &t.filed
	before := len(f.marks)
	for len(f.marks) > 0 && goes(&f.marks[0]) {
		f.count -= int(f.marks[0].Count)
		f.marks = f.marks[1:]
	}
	if len(f.marks) < before {
		f.recount()
	}

	if len(f.marks) > 0 {
		return false
	}
	t.Drain(t.undrained())
	return true
}

// RunFloor returns the offset below which the entries of runs are forgotten: math.MaxInt64 if all are.
func (t *Table) RunFloor() int64 {
	if len(t.filed.marks) == 0 {
		return math.MaxInt64
	}
	return t.filed.low
}

// Needs reports whether a run may hold a remembered id.
func (t *Table) Needs(run *RunInfo) bool {
	marks := t.filed.marks
	return len(marks) > 0 && run.Serial >= marks[0].Serial && run.High >= t.filed.low
}

// Marks returns a copy of the marks, oldest first.
func (t *Table) Marks() []Mark { return slices.Clone(t.filed.marks) }

// RestoreMarks enters what Marks has copied.
func (t *Table) RestoreMarks(marks []Mark) {
	t.filed.marks = slices.Clone(marks)
	t.filed.recount()
}

// Unfiled returns the position of the oldest settled id that is in no run.
func (t *Table) Unfiled() int64 { return max(t.head, t.filed.upTo) }

func (t *Table) undrained() int { return int(t.Unfiled() - t.head) }

// Move is the oldest settled ids on their way into a run. They stay in the table until the run can answer for them, and
// the table may change between any two steps: BeginMove, Copy until it is done, EndMove, Drain until it is done.
type Move struct {
	Entries []Entry
	Info    RunInfo // without Number, Secret and Pages

	grain    Grain
	marks    []Mark
	next, to int64 // positions
}

// BeginMove begins to move at most limit ids, from before a position. Serials must rise. There is one Move at a time;
// one that is not ended has changed nothing.
func (t *Table) BeginMove(to int64, limit int, serial int64, g Grain) *Move {
	from := t.Unfiled()
	t.filed.below = 0
	return &Move{
		Info:  RunInfo{Low: math.MaxInt64, First: math.MaxUint32, Serial: serial},
		grain: g, next: from, to: max(min(to, from+int64(limit)), from),
	}
}

// Size is how many entries are left to copy, at most.
func (m *Move) Size() int { return int(m.to - m.next) }

// Copy adds at most budget entries to a Move, and reports whether more are left.
func (t *Table) Copy(m *Move, budget int) (more bool) {
	m.next = min(max(m.next, t.head), m.to)
	for to := min(m.next+int64(budget), m.to); m.next < to; {
		when, end := t.stampAt(m.next)
		n := min(end-m.next, to-m.next, m.grain.IDs)
		c, i := t.settledAt(m.next)

		before := len(m.Entries)
		m.Entries = c.appendRemembered(m.Entries, i, i+int(n))
		m.note(m.Entries[before:], when)
		m.next += n
	}
	return m.next < m.to
}

// note enters the latest entries, which have one date, in the marks and in Info.
func (m *Move) note(entries []Entry, when Stamp) {
	if len(entries) == 0 {
		return
	}

	mark := Mark{Stamp: when, Since: when.Second, Count: int64(len(entries)), Low: math.MaxInt64, Serial: m.Info.Serial}
	for i := range entries {
		mark.Low, mark.High = min(mark.Low, entries[i].Offset), max(mark.High, entries[i].Offset)
	}
	m.marks = m.grain.join(m.marks, mark)

	info := &m.Info
	info.IDs += mark.Count
	info.Low, info.High = min(info.Low, mark.Low), max(info.High, mark.High)
	info.First, info.Last = min(info.First, when.Second), max(info.Last, when.Second)
}

// EndMove puts marks in the place of the ids, once lookups search their run.
func (t *Table) EndMove(m *Move) {
	f := &t.filed
	for _, mark := range m.marks {
		f.marks = m.grain.join(f.marks, mark)
	}
	f.recount()
	f.forgetBelow(f.below) // what was forgotten after it was copied
	f.upTo = m.to
}

// Drain frees the memory of about budget entries that are in runs, and reports whether more are left.
func (t *Table) Drain(budget int) (more bool) {
	for to := min(t.filed.upTo, t.head+int64(budget)); t.head < to; {
		t.forgetUpTo(min(to, t.queue[0].first+chunkLen))
	}
	return t.head < t.filed.upTo
}
