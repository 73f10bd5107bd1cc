package clock

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// All in milliseconds.
const (
	// ownSlack and peerSlack are how far a reading may be off a line and still count as on it. Another node's reading has
	// crossed the network.
	ownSlack, peerSlack = 250, 5000
	// LineMargin is how far a line counts beyond its ends. It covers file times, which are coarse, and the dates that a
	// process gave out between the last saving of its History and its death.
	LineMargin = 120_000
	// Always is the From of a line whose beginning nobody saw. No date or offset of a History is further from 0.
	Always = -1 << 53
)

// linesMax bounds a History.
const linesMax = 256

// Line is a stretch in which a wall clock ran without a step. It showed the dates From to To, each at the passed time
// that is the date less Offset.
type Line struct {
	Offset int64 `json:"offset"`
	From   int64 `json:"from"`
	To     int64 `json:"to"`
	Seen   int64 `json:"seen"` // the first date that this node saw on it; to other nodes, the name of the line

	// By is set on a line that stands for several. It is a passed time by which they had shown all their dates, margin
	// included. No clock is on such a line any more.
	By int64 `json:"by,omitzero"`
}

// shown returns a passed time at or after which the line last showed a date.
func (l Line) shown(date int64) int64 {
	if l.By != 0 {
		return min(date-l.Offset, l.By)
	}
	return date - l.Offset
}

// History is what the wall clocks have shown. Passed is a count of milliseconds that rises only with monotonic time, of
// this node or a witness. The last line is that of the own clock.
type History struct {
	Passed    int64             `json:"passed"`
	Lines     []Line            `json:"lines"`
	Witnesses map[int32]Witness `json:"witnesses,omitempty"` // by node
	Confirmed int64             `json:"-"`                   // what witnesses have added to Passed in this process
	Files     int64             `json:"files,omitzero"`      // the date of the last start that found files backdated
	Starts    []Start           `json:"starts,omitempty"`    // the oldest first
}

// SteadyUntil is the history of a clock that is taken to have been right up to a date.
func SteadyUntil(date int64) History {
	return History{Passed: date, Lines: []Line{{From: Always, To: date, Seen: date}}}
}

// Calm tells how much time has really passed since a date, for what cannot be undone. Things are dated by the plain
// wall clock, of this node or another. Calm remembers when those clocks showed which dates, and counts the monotonic
// time from the last moment at which one showed the date in question. So no step of a clock ever makes anything older,
// however long it lasts, and what was dated by a wrong clock still ages.
//
// It is the Clock that it was made from in all else. Any goroutine may use it, under any lock.
type Calm struct {
	Clock
	base   atomic.Int64 // the passed time at Mono 0
	offset atomic.Int64 // of the own line
	files  int64        // History.Files

	mu      sync.Mutex
	lines   []Line
	changes int
	skews   map[int32]skew
	held    hold
	looked  int64 // the passed time of the last look
	woke    int64 // and of the last one that ended a stall of this process

	witnesses map[int32]Witness
	confirmed int64

	starts  []Start // of earlier processes, whose running time alone they count
	began   int64   // the passed time from which this process counts as running
	running bool
}

// hold is a date whose window had ended by the wall clock only, at a passed time.
type hold struct{ date, window, at int64 }

// NewCalm goes on from a history, which must have a line.
func NewCalm(c Clock, h History) *Calm {
	k := &Calm{Clock: c, lines: slices.Clone(h.Lines), skews: map[int32]skew{}, witnesses: map[int32]Witness{}}
	maps.Copy(k.witnesses, h.Witnesses)
	k.files, k.starts = h.Files, slices.Clone(h.Starts)
	k.boundJoined(h.Passed)
	k.base.Store(h.Passed - c.Mono().Milliseconds())
	k.offset.Store(k.lines[len(k.lines)-1].Offset)
	k.looked, k.woke = h.Passed, Always
	k.Wall()
	k.dropWitnesses(k.offset.Load()) // a clock without a battery resumes its line, however long it was off
	return k
}

func (k *Calm) passed() int64 { return k.base.Load() + k.Mono().Milliseconds() }

// Counted returns the milliseconds by which ages grow. It never falls, and only its differences have a meaning.
func (k *Calm) Counted() int64 { return k.passed() }

// Wall is the plain wall clock. A date that comes from here is in the history even if the clock showed it only briefly.
func (k *Calm) Wall() int64 {
	if wall := k.Clock.Wall(); abs(wall-k.passed()-k.offset.Load()) <= ownSlack {
		return wall
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, _ := k.look()
	return wall
}

// look brings the own line up to date; under mu.
func (k *Calm) look() (wall, now int64) {
	before := k.passed() // the goroutine may be put to sleep between two readings
	wall, now = k.Clock.Wall(), k.passed()
	if now-k.looked > peerSlack { // a cluster node looks for each heartbeat
		k.woke = now
	}
	k.looked = now
	own := &k.lines[len(k.lines)-1]
	own.To = max(own.To, now+own.Offset)
	if own.Offset >= wall-now-ownSlack && own.Offset <= wall-before+ownSlack {
		return wall, now
	}
	i := k.extend(wall, now, ownSlack, wall)
	line := k.lines[i]
	k.lines = append(slices.Delete(k.lines, i, i+1), line)
	k.offset.Store(line.Offset)
	k.changes++
	k.trim()
	return wall, now
}

// extend returns the index of the line that a reading is on. If there is none it adds one, before the own line.
func (k *Calm) extend(wall, now, slack, from int64) int {
	for i := range k.lines {
		if l := &k.lines[i]; l.By == 0 && abs(wall-now-l.Offset) <= slack {
			l.To = max(l.To, now+l.Offset)
			k.dropWitnesses(l.Offset)
			return i
		}
	}
	k.changes++
	k.lines = slices.Insert(k.lines, 0, Line{Offset: wall - now, From: from, To: wall, Seen: wall})
	return 0
}

// Age returns how many milliseconds have surely passed since a date.
func (k *Calm) Age(date int64) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, now := k.look()
	return k.age(date, wall, now)
}

func (k *Calm) age(date, wall, now int64) int64 {
	date = min(max(date, Always), -Always)
	shown, below := int64(math.MinInt64), Line{To: math.MinInt64}
	for _, l := range k.lines {
		if l.From-LineMargin <= date && date <= l.To+LineMargin {
			shown = max(shown, l.shown(date))
		} else if l.To < date && l.To > below.To {
			below = l
		}
	}
	switch {
	case shown == math.MinInt64 && (date > wall || below.To == math.MinInt64):
		return 0
	case shown == math.MinInt64: // the clock skipped the date, or the node was down
		shown = below.shown(below.To)
	}
	if date <= wall { // an earlier line may have been the wrong one
		return max(min(now-shown, k.slowest(date, wall, now)-date), 0)
	}
	return max(now-shown, 0)
}

// Written returns a date by which a file with that time of its last change had been written.
func (k *Calm) Written(changed int64) int64 {
	if k.files != 0 && k.Age(k.files) < k.Age(changed) {
		return k.files
	}
	return changed
}

// Passed reports whether a window of milliseconds has surely passed since a date.
func (k *Calm) Passed(date, window int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, now := k.look()
	age := k.age(date, wall, now)
	if age < window && wall-date >= window && wall-date-age > LineMargin {
		k.held = hold{date, window, now}
	}
	return age >= window
}

// Ago returns a date for something that is known to be of an age. It is not from before the clock's last step, since
// such a date would be judged by another line.
func (k *Calm) Ago(age int64) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, _ := k.look()
	return max(wall-age, k.lines[len(k.lines)-1].From)
}

// Lagging returns a time by which one window may be judged with a plain subtraction: it has surely passed since every
// date that is the window or more below that time. This is coarser than Passed. After a clock was behind, the time
// stays behind for the length of the window.
func (k *Calm) Lagging(window int64) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, now := k.look()
	lowest := k.slowest(Always, wall, now)
	window = min(window, -Always)
	for _, l := range k.lines {
		if l.shown(l.To+LineMargin) >= now-window {
			began := now - window + l.Offset
			lowest = min(lowest, max(began, l.From-LineMargin)+window)
		}
	}
	return lowest
}

// History returns a copy of the history, and a count that rises whenever a clock steps.
func (k *Calm) History() (h History, changes int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, now := k.look()
	h = History{now, slices.Clone(k.lines), maps.Clone(k.witnesses), k.confirmed, k.files, k.allStarts(now)}
	return h, k.changes
}

// Held returns by how much the wall clock overstates the age of something that Passed keeps for that reason. It is 0 if
// nobody has recently asked about such a thing.
func (k *Calm) Held(recently time.Duration) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, now := k.look()
	h := k.held
	age := k.age(h.date, wall, now)
	if now-h.at > recently.Milliseconds() || age >= h.window || wall-h.date < h.window {
		return 0
	}
	return Millis(wall - h.date - age)
}

// Age is Calm.Age if c is a Calm, and otherwise goes by the wall clock.
func Age(c Clock, date int64) int64 {
	if k, ok := c.(*Calm); ok {
		return k.Age(date)
	}
	return max(c.Wall()-date, 0)
}

// Passed is Calm.Passed if c is a Calm. Any other clock has no objection.
func Passed(c Clock, date, window int64) bool {
	k, ok := c.(*Calm)
	return !ok || k.Passed(date, window)
}

// Millis converts milliseconds. A Duration holds 292 years, and a wrong clock may be off by more.
func Millis(ms int64) time.Duration {
	const most = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, -most), most)) * time.Millisecond
}

// OfMachine reports whether c was made by Real.
func OfMachine(c Clock) bool {
	_, ok := c.(*realClock)
	return ok
}

func abs(n int64) int64 { return max(n, -n) }
