package plog

import (
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// ids_doc.go follows one message id through these files.

const (
	// idGraceMax bounds the time after a start or an election in which no id expires: senders could not retry. The
	// time that earlier processes ran after the end of an id's window counts towards it.
	idGraceMax = 5 * time.Minute
	// idExpireBudget is how many ids expire, or move into a run, under one hold of the id lock.
	idExpireBudget = 4096
)

// IDRejection is a reason for which a batch is rejected by its ids.
type IDRejection int

// The reasons.
const (
	IDInvalid IDRejection = iota
	IDUnavailable
	IDPending
	IDConflict
	IDFull
	IDRejections // how many there are
)

// String returns the reason as a metric's label.
func (r IDRejection) String() string {
	return [IDRejections]string{"invalid", "unavailable", "pending", "conflict", "full"}[r]
}

// IDGroup is what the logs of one topic with message ids share. It outlives a log that is opened again. The zero value
// is a group without logs.
type IDGroup struct {
	ByID, BySequence atomic.Int64               // duplicate records
	Conflicts        atomic.Int64               // records dropped although they differ from their originals
	Forgotten        atomic.Int64               // ids that gave way within their window
	Rejected         [IDRejections]atomic.Int64 // batches

	mu   sync.Mutex // the id lock of a topic whose ids count across partitions
	logs atomic.Pointer[[]*Log]
	runs atomic.Bool // one of the logs has had a run
}

// SetLogs names the log of every partition of the topic, nil where there is none. logs must not change afterwards.
func (g *IDGroup) SetLogs(logs []*Log) { g.logs.Store(&logs) }

// countDrops counts each dropped record either as a duplicate or as a conflict.
func (g *IDGroup) countDrops(all, conflicts int) {
	g.ByID.Add(int64(all - conflicts))
	g.Conflicts.Add(int64(conflicts))
}

// idSlot is a log's place for its dedup.
type idSlot struct {
	state  atomic.Pointer[dedup] // stored under Log.mu; nil: no window
	gate   atomic.Pointer[int32] // the leader epoch in which the gate is open
	bare   atomic.Int64          // a follower's end when its leader last reported no ids
	litter atomic.Bool           // there may be id files although there is no window
	heard  atomic.Pointer[idHeard]
	halt   atomic.Int32 // how many want no table to load
	loader sync.Mutex   // held while a table loads; after Log.chore, before the id lock

	node *idmap.Node
	dir  *idrun.Dir
	pins idPins

	ended      []*dedup      // that were replaced, and wait for releaseIDs; under Log.mu
	retryAt    time.Duration // monotonic: no load begins before; of the loader
	rebuild    atomic.Pointer[idRebuild]
	stalled    atomic.Bool // see idmap.State.Stalled; other settings clear it
	rejections atomic.Pointer[idRejections]
}

func (s *idSlot) init(o *Options) {
	s.node = o.IDNode
	if s.node == nil {
		s.node = new(idmap.Node)
	}
	s.dir = idrun.NewDir(o.FS, o.Dir, s.node)
}

// dedup is one life of a log's id table. It is replaced when the header or the scope changes, by a truncation,
// after damage to a run, and when the settings ask for more than its coverage (ids_cover.go).
type dedup struct {
	l         *Log
	group     *IDGroup
	mu        *sync.Mutex // the id lock
	header    string
	wide      bool // the ids of the group's other logs count too
	fromFiles bool // the window was on before this life

	replaces *dedup // the damaged or incomplete one that stays until this one is ready; of the loader
	told     bool   // its damage was reported; of the loader

	// promised is the offset at which the window was set, or 0 if that is not known. Under a limit the ids below it
	// give way to new ones, or setting a window on a long log would block it for a whole window.
	promised   int64
	restored   int64 // the ids below this offset came from files; set before ready
	lengthened bool  // it has replaced a table with a shorter window; set before ready

	coverage atomic.Pointer[idmap.Coverage] // stored under Log.mu

	cfg    atomic.Pointer[idmap.Config]
	ready  atomic.Bool // the table is loaded, and not released; stored under mu
	unfile atomic.Bool // a checkpoint is wanted

	floor, filed  atomic.Int64 // offsets: see Table.Floor; the End of the newest file. 0 until ready
	count, oldest atomic.Int64 // Table.Len; wall milliseconds, 0: no id is settled
	held          atomic.Int64 // Table.Held, as the node has counted it

	runs   idRuns
	merger idMerger

	// Under mu; the table belongs to the loader until ready.
	table       *idmap.Table
	leader      IDProgress
	leaderEpoch int32

	// Of the loader until ready, then of the holder of Log.chore.
	graceFrom time.Duration
	led       int32 // the leader epoch in which graceFrom was set
	disk      idFiles
}

func (l *Log) newDedup(c idmap.Config, fromFiles bool) *dedup {
	d := &dedup{l: l, mu: new(sync.Mutex), header: c.Header, fromFiles: fromFiles, leaderEpoch: noEpoch, led: noEpoch}
	d.configure(c)
	d.merger.d = d
	if l.o.IDGroup == nil {
		d.group = new(IDGroup)
		return d
	}

	d.group = l.o.IDGroup()
	if c.TopicWide() {
		d.mu, d.wide = &d.group.mu, true
	}
	return d
}

// configureIDs takes the settings of ids; under mu. It reports whether there is a table to load.
func (l *Log) configureIDs(c idmap.Config) (load bool) {
	d := l.ids.state.Load()
	if d == nil || *d.cfg.Load() != c {
		l.ids.stalled.Store(false)
	}

	if !c.On() {
		if d != nil {
			l.replaceIDs(nil)
			l.ids.litter.Store(true)
		}
		return false
	}

	if d == nil || d.header != c.Header {
		d = l.newDedup(c, false)
		d.promised = l.end.Load()
		if !l.leading() { // its leader may have learnt of the window earlier
			d.promised = min(d.promised, l.ids.bare.Load())
		}
		l.replaceIDs(d)
		return true
	}

	was, ready := *d.cfg.Load(), d.ready.Load()

	// Another scope has another lock, but the same files. A load under way begins anew for another window.
	if c.PerPartition != was.PerPartition || (!ready && c.WindowMs != was.WindowMs) {
		next := l.newDedup(c, d.fromFiles || d.filed.Load() > 0)
		next.promised = d.promised
		l.replaceIDs(next)
		return true
	}

	d.configure(c)
	if c != was {
		d.unfile.Store(true)
	}
	return d.incomplete()
}

// replaceIDs begins another life of the table, or none; under mu.
func (l *Log) replaceIDs(d *dedup) {
	if old := l.ids.state.Swap(d); old != nil {
		l.ids.ended = append(l.ids.ended, old)
	}
}

// releaseIDs frees what the replaced tables hold; chore is held.
func (l *Log) releaseIDs() {
	l.mu.Lock()
	ended := l.ids.ended
	l.ids.ended = nil
	l.mu.Unlock()

	for _, d := range ended {
		d.release()
	}
}

// release ends the merges of a table, closes its runs and gives its memory back to the node; chore is held. One that is
// not ready is left to its loader.
func (d *dedup) release() {
	d.mu.Lock()
	ready := d.ready.Swap(false)
	d.mu.Unlock()
	if ready {
		d.merger.stop()
		d.letGo()
	}
}

// letGo is for a table that nobody else uses, because it is not ready.
func (d *dedup) letGo() {
	d.runs.Replace(nil).Unpin()
	d.l.ids.node.Resize(d.held.Swap(0), 0)
}

// due tells of a date whether the window had passed since when the settings were last confirmed.
func (d *dedup) due(now int64) idmap.Due {
	fresh, ages := d.l.o.Freshness, d.l.ages(now)
	asOf := fresh.AsOf()
	window := d.cfg.Load().WindowMs

	return func(date int64) bool {
		if !ages.Passed(date, window) {
			return false
		}
		overdue := ages.Of(date) - window
		return fresh == nil || overdue >= fresh.Since(asOf)
	}
}

// dueAfterGrace is due for a process that has not yet given senders all of their time to retry.
func (d *dedup) dueAfterGrace(now int64, left time.Duration) idmap.Due {
	due := d.due(now)
	ages, window := d.l.ages(now), d.cfg.Load().WindowMs
	if left <= 0 {
		return due
	}

	return func(date int64) bool {
		return due(date) && clock.RanWithin(d.l.o.Calm, ages.Of(date)-window) >= left
	}
}

// lockWithIDs takes the id lock, if the log has a window, and then Log.mu through lock. Without an error the caller
// ends with unlockWithIDs.
func (l *Log) lockWithIDs(lock func() error) (d *dedup, now int64, err error) {
	for {
		if d = l.ids.state.Load(); d != nil {
			now = l.wall()
			d.mu.Lock()
		}

		// The dedup is replaced under Log.mu, which is taken second. If that happened in between, the id lock that is
		// held may be the wrong one, so both are given back.
		if err = lock(); err == nil {
			if l.ids.state.Load() == d {
				return d, now, nil
			}
			l.mu.Unlock()
		}

		if d != nil {
			d.mu.Unlock()
		}
		if err != nil {
			return nil, 0, err
		}
	}
}

// unlockWithIDs gives back both locks, and between them lets update change a loaded table. Waiters fire after that:
// they may write markers.
func (l *Log) unlockWithIDs(d *dedup, update func()) {
	if d != nil {
		l.mu.Unlock()
		if d.ready.Load() {
			update()
			d.publish()
		}
		d.mu.Unlock()
		l.mu.Lock()
	}
	l.unlock()
}

// publish shows the size of the table to those who take no lock; under the id lock.
func (d *dedup) publish() {
	when, _ := d.table.Oldest()
	d.count.Store(int64(d.table.Len()))
	d.oldest.Store(when.Ms())
	d.countMemory()
}

func (d *dedup) countMemory() {
	held := int64(d.table.Held())
	d.l.ids.node.Resize(d.held.Swap(held), held)
}

// endTxn settles or frees the ids of the transaction that the marker at an offset ends.
func endTxn(t *idmap.Table, pid int64, commit bool, offset int64, when idmap.Stamp) {
	if commit {
		t.Commit(pid, offset, when)
	} else {
		t.Abort(pid)
	}
}

// IDStats is the state of one log's id table.
type IDStats struct {
	IDs int64 // remembered or pending
	Age time.Duration
}

// IDStats returns the number of ids and the age of the oldest. It takes no lock of the log.
func (l *Log) IDStats() IDStats {
	d := l.ids.state.Load()
	if d == nil {
		return IDStats{}
	}
	s := IDStats{IDs: d.count.Load()}
	if oldest := d.oldest.Load(); oldest > 0 {
		s.Age = time.Duration(l.ages(l.wall()).Of(oldest)) * time.Millisecond
	}
	return s
}

// tickIDs is the housekeeping of ids; chore is held.
func (l *Log) tickIDs(now int64) {
	l.releaseIDs()
	defer l.notifyOfRebuild()

	d := l.ids.state.Load()
	switch {
	case d == nil:
		if l.ids.litter.Load() && l.ck.held == 0 {
			l.ids.litter.Store(false)
			if l.removeIDFiles(func(string) bool { return true }) {
				l.ids.litter.Store(true)
			}
		}
	case !d.ready.Load():
		l.loadIDs()
	default:
		d.expire(now)
		d.listForRuns()
		d.checkpoint()
		d.merger.tick()
		if d.runs.damage() != nil || d.incomplete() {
			l.loadIDs()
		}
	}
}

// expire forgets what is older than the window, or on a follower what its leader has forgotten, and moves the floor.
func (d *dedup) expire(now int64) {
	l, window := d.l, d.cfg.Load().WindowMs
	role, mono := l.Role(), l.o.Clock.Mono()
	if role.Leader && role.Epoch != d.led {
		d.led, d.graceFrom = role.Epoch, mono
		for _, run := range d.runs.Peek().Runs() {
			run.Cool() // a follower searches nothing, so its filters may have left the page cache
		}
	}
	if l.config().Mirror != "" { // senders cannot retry before the takeover
		d.graceFrom = mono
		l.ids.heard.Store(nil)
	}

	graceLeft := min(clock.Millis(window), idGraceMax) - (mono - d.graceFrom)

	// Only a log that decides for itself expires ids by their age. It gives back the id lock after each budget.
	for more := l.rep == nil || role.Leader; more; {
		d.mu.Lock()
		more = d.table.Expire(d.dueAfterGrace(now, graceLeft), idExpireBudget)
		d.mu.Unlock()
	}

	d.expireBehindFloor(role, now)

	d.mu.Lock()
	high := l.lim.high.Load()
	if role.follows(d.leaderEpoch) {
		d.table.ForgetBelow(d.safeFloor(min(d.leader.Floor, high), now))
	}
	d.table.Passed(high)
	floor := d.table.Floor(l.end.Load())
	moved := d.floor.Swap(floor) != floor
	d.publish()
	dropped := d.dropSpentRuns()
	d.mu.Unlock()

	dropped.Unpin()
	if moved && role.Leader {
		l.rep.notify(Forgot)
	}
}

// forgetIDsBelow forgets the ids below a new log start; mu is free.
func (l *Log) forgetIDsBelow(start int64) {
	for done := (*dedup)(nil); ; { // a table that takes its place meanwhile may have seen the old start
		d := l.ids.state.Load()
		if d == nil || d == done {
			return
		}

		d.mu.Lock()
		if d.ready.Load() {
			d.table.ForgetBelow(start)
			d.publish()
		}
		d.mu.Unlock()
		done = d
	}
}

// belowIDs lowers an offset up to which retention would delete, so that the log can always rebuild the table.
func (l *Log) belowIDs(offset int64) int64 {
	offset = l.belowRebuild(offset)
	if d := l.ids.state.Load(); d != nil {
		return min(offset, max(d.floor.Load(), l.lim.start.Load()))
	}
	return offset
}

// belowIDFiles is belowIDs for compaction, which must also leave the markers that a start replays after the files.
func (l *Log) belowIDFiles(offset int64) int64 {
	offset = l.belowRebuild(offset)
	if d := l.ids.state.Load(); d != nil {
		return min(offset, d.floor.Load(), d.filed.Load())
	}
	return offset
}

// belowRebuild lowers an offset to where a rebuild under way has begun, which may be below the present table's floor.
func (l *Log) belowRebuild(offset int64) int64 {
	if r := l.ids.rebuild.Load(); r != nil {
		return min(offset, max(r.from.Load(), l.lim.start.Load()))
	}
	return offset
}
