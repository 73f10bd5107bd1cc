package retention

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

const (
	// saveEvery is how much running time a crash may leave uncounted. It is well within clock.LineMargin.
	saveEvery = time.Minute
	// saveFirst is the first pause between two savings. The pauses grow with the run, so that the running time of a
	// program that is always killed early adds up too.
	saveFirst = 2 * time.Second
	// stepNoticed is the least step that is logged, and the least skew between nodes that is a finding.
	stepNoticed = time.Minute
	// far is the least step that is a finding, and the least that is logged at a start, where a reboot looks like one.
	far = time.Hour
	// settlesAfter is how long a step is a finding. Where somebody looks after a clock, it is put right by then.
	settlesAfter = time.Hour
	// heldFor spans the longest usual pause between two looks at the same thing: that of the groups' offsets.
	heldFor = 15 * time.Minute
)

// Timekeeper has the one clock by which a node judges ages, and carries its history across restarts. The time in which
// the node was down counts only as far as the machine's uptime or another node confirms it: a month of downtime and a
// clock that is a month ahead look the same. Nothing arrives while all nodes are down, so no disk holds more for that.
//
// Tick and Save are for one goroutine at a time, the rest for any.
type Timekeeper struct {
	calm  *clock.Calm
	fresh *Freshness
	fs    vfs.FS
	dir   string

	openedAt     time.Duration
	savedAt      time.Duration
	savedChanges int

	mu        sync.Mutex
	offset    int64         // of the own line, as last seen
	since     time.Duration // when that was last logged as a step, or the start
	settled   int64
	confirmed int64 // History.Confirmed, as last seen
	starting  bool
}

// OpenTimekeeper writes nothing. Without a usable ClockFile the clock is taken to have been right until the date that
// lastUsed returns, or until now if that is 0. An error says why the file was not used; the Timekeeper works all the
// same.
func OpenTimekeeper(c clock.Clock, files vfs.FS, dir string, lastUsed func() int64) (*Timekeeper, error) {
	var s stored
	b, err := vfs.ReadFile(files, path.Join(dir, ClockFile))
	if err == nil {
		s, err = decodeClock(b)
	}
	if err != nil {
		s.History = clock.SteadyUntil(cmp.Or(lastUsed(), c.Wall()))
	} else if backdated(files, dir, s) {
		s.Files = c.Wall()
	}

	// If the machine has not rebooted, its uptime tells how long the node was down.
	offset := s.Lines[len(s.Lines)-1].Offset
	if boot, up := uptime(c); boot != "" && boot == s.Boot {
		// Both must agree, since a container may be shown an uptime of its own.
		s.Passed += max(min(up-s.Uptime, c.Wall()-offset-s.Passed), 0)
	}

	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return &Timekeeper{calm: clock.NewCalm(c, s.History), fs: files, dir: dir, openedAt: c.Mono(), savedChanges: -1,
		offset: offset, since: c.Mono(), settled: s.Settled, starting: true}, err
}

// backdated reports whether the time of the ClockFile is earlier than the date in it. Then a tool has set the times of
// the files back, or their file server has a clock that is behind.
func backdated(files vfs.FS, dir string, s stored) bool {
	info, err := files.Stat(path.Join(dir, ClockFile))
	return err == nil && info.Changed != 0 && info.Changed < s.Lines[len(s.Lines)-1].To-clock.LineMargin
}

// uptime is in milliseconds. A simulated clock is a machine that never reboots.
func uptime(c clock.Clock) (boot string, up int64) {
	switch {
	case clock.Simulated(c):
		return "simulated", c.Mono().Milliseconds()
	case clock.OfMachine(c):
		boot, up := vfs.Uptime()
		return boot, up.Milliseconds()
	}
	return "", 0
}

// Calm returns the clock.
func (t *Timekeeper) Calm() *clock.Calm { return t.calm }

// Share says that other nodes can change the settings; see NewFreshness. It must come before any age is judged.
func (t *Timekeeper) Share(ask func()) { t.fresh = NewFreshness(t.calm, ask) }

// Freshness tells up to which moment the settings are current. It is nil without Share.
func (t *Timekeeper) Freshness() *Freshness { return t.fresh }

// Tick saves the history if that is due, and returns the text for the log if the clock has stepped. It is called once
// the directory may be written to, and then about once a second.
func (t *Timekeeper) Tick() (step string, err error) {
	h, changes := t.calm.History()
	now := t.calm.Mono()
	pause := min(max(t.savedAt-t.openedAt, saveFirst), saveEvery)

	step = t.follow(h, now)
	if changes != t.savedChanges || now-t.savedAt >= pause {
		err = t.Save()
		if err == nil {
			t.savedAt, t.savedChanges = now, changes
		}
	}
	return step, err
}

func (t *Timekeeper) follow(h clock.History, now time.Duration) (step string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	offset := h.Lines[len(h.Lines)-1].Offset
	by := clock.Millis(offset - t.offset + h.Confirmed - t.confirmed) // a confirmed gap is no step back
	t.confirmed = h.Confirmed

	// At a start, a step forward may be just the downtime, so only a far one is logged.
	if by.Abs() > stepNoticed && (!t.starting || by < 0 || by > far) {
		step = stepText(by)
		t.since = now
	}

	t.offset = offset
	t.starting = false

	// A far step stays a finding for a while: Doubts reports the difference between offset and settled.
	if now-t.since >= settlesAfter || clock.Millis(offset-t.settled).Abs() <= far {
		t.settled = offset
	}
	return step
}

func stepText(by time.Duration) string {
	if by < 0 {
		return "the clock is " + spell(by) + " behind the last time that this node knew; nothing expires early by that"
	}
	return "the clock is " + spell(by) + " ahead of the last time that this node knew, by downtime or by mistake; " +
		"that time does not count unless another node confirms it, " +
		"so records, ids and offsets wait for the rest of their time"
}

func spell(d time.Duration) string {
	const day = 24 * time.Hour
	d = d.Abs()
	if d >= 2*day {
		return fmt.Sprintf("%d days", d.Round(day)/day)
	}
	return d.Round(time.Second).String()
}

// Save writes the ClockFile.
func (t *Timekeeper) Save() error {
	s := t.state()
	s.Boot, s.Uptime = uptime(t.calm.Clock) // after the passed time, so that no moment counts twice
	return vfs.WriteFileAtomic(t.fs, t.dir, ClockFile, s.encode())
}

// Backup returns the ClockFile for a backup. It names no boot, so the time until the restore never counts.
func (t *Timekeeper) Backup() []byte { return t.state().encode() }

func (t *Timekeeper) state() (s stored) {
	s.History, _ = t.calm.History()
	t.mu.Lock()
	defer t.mu.Unlock()
	s.Settled = t.settled
	return s
}

// Doubt is something about the clocks that an operator should know.
type Doubt struct {
	Text, Help string
	Open       bool // somebody should look now
}

// Doubts does no I/O.
func (t *Timekeeper) Doubts() (all []Doubt) {
	t.mu.Lock()
	by := clock.Millis(t.offset - t.settled)
	t.mu.Unlock()

	switch held := t.calm.Held(heldFor); {
	case by != 0:
		all = append(all, Doubt{stepText(by), "if the clock is wrong, set it; if it is right, there is nothing to do",
			by > 0 && held > 0})
	case held > far:
		all = append(all, Doubt{Text: "something that has expired by its date is kept until its time has really passed; " +
			spell(held) + " of its age are downtime or steps of a clock"})
	}

	skews := t.calm.Skews()
	for _, node := range slices.Sorted(maps.Keys(skews)) {
		way := "ahead of"
		if skews[node] < 0 {
			way = "behind"
		}
		if skews[node].Abs() > stepNoticed {
			all = append(all, Doubt{fmt.Sprintf("the clock of node %d is %s %s this node's; ages count by the slower one",
				node, spell(skews[node]), way), "set the clock that is wrong", true})
		}
	}
	return all
}
