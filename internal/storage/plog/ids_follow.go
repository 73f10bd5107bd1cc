package plog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
)

// OpenIDGate lets the leader of an epoch take batches whose ids count across partitions, once the gates of all the
// topic's logs are open. Call it only when every replica that could be elected has fetched in that epoch: until then a
// copy of an id that this log does not have may come back with an election. Any other role closes the gate.
func (l *Log) OpenIDGate(epoch int32) { l.ids.gate.Store(&epoch) }

// CloseIDGate takes OpenIDGate back.
func (l *Log) CloseIDGate() { l.ids.gate.Store(nil) }

func (l *Log) idGateOpen() bool {
	if l.rep == nil {
		return true
	}
	epoch := l.ids.gate.Load()
	return epoch != nil && l.rep.role.Load().leads(*epoch)
}

// IDProgress is what a leader tells its followers of its id table. It is zero for a log without a window.
type IDProgress struct {
	Floor int64 // it remembers no id below this offset
	Held  int64 // how many it holds; followers of releases without runs keep as many
	AgeMs int64 // of the last batch that is sent along, at least
}

// IDProgress returns what goes to a follower with the batches from offset from to before next.
func (l *Log) IDProgress(from, next int64) IDProgress {
	d := l.ids.state.Load()
	if d == nil || !d.serves() {
		return IDProgress{}
	}

	p := IDProgress{Floor: d.floor.Load(), Held: max(d.held.Load(), d.count.Load())}
	if from < min(next, l.lim.high.Load()) { // what is uncommitted is taken for new
		now := l.wall()
		d.mu.Lock()
		if when, ok := d.table.SettledBy(next); ok {
			p.AgeMs = l.ages(now).Of(when.Ms())
		}
		d.mu.Unlock()
	}
	return p
}

// FollowIDs notes the progress of the leader of an epoch, before the batches that came with it are replicated.
func (l *Log) FollowIDs(epoch int32, p IDProgress) {
	if d := l.ids.state.Load(); d != nil {
		d.mu.Lock()
		d.leader, d.leaderEpoch = p, epoch
		d.mu.Unlock()
		l.hear(epoch, p)
	} else if p == (IDProgress{}) {
		l.ids.bare.Store(l.end.Load())
	}
}

// idHeard is when a follower has first and last heard of the ids of the leader of an epoch, and how many that held.
type idHeard struct {
	epoch         int32
	first, latest time.Duration
	held          int
	loading       bool
}

func (l *Log) hear(epoch int32, p IDProgress) {
	now := l.o.Clock.Mono()
	heard := idHeard{epoch: epoch, first: now, latest: now, held: int(p.Held), loading: p == IDProgress{}}

	// A leader that is still loading its ids reports nothing. It rejects retries, so the grace begins only with the
	// first report after that.
	before := l.ids.heard.Load()
	if before != nil && before.epoch == epoch && !before.loading && !heard.loading {
		heard.first = before.first
	}
	l.ids.heard.Store(&heard)
}

// followerLimit is twice what the leader may hold: a replica may also have as many ids of lost records that its leader
// has given up, which must not push out others.
func (d *dedup) followerLimit(heard *idHeard) int {
	return 2 * max(d.limitOrDefault(d.cfg.Load()), heard.held)
}

// expireBehindFloor bounds a follower while an open transaction holds its leader's floor, which may be for days. It
// forgets only what the leader has surely been free to: ids that were well past their window when it was last heard,
// once it has led for longer than senders are given to retry.
func (d *dedup) expireBehindFloor(role Role, now int64) {
	l, c, heard := d.l, d.cfg.Load(), d.l.ids.heard.Load()
	if heard == nil || !role.follows(heard.epoch) {
		return
	}

	if c.Forget {
		d.mu.Lock()
		d.table.Shrink(d.followerLimit(heard), nil)
		d.mu.Unlock()
	}
	if heard.latest-heard.first <= idGraceMax {
		return
	}

	due, ages := d.due(now), l.ages(now)
	margin := min(clock.Millis(c.WindowMs), idGraceMax) + l.o.Clock.Mono() - heard.latest
	longDue := func(date int64) bool { return due(date) && ages.Passed(date, c.WindowMs+margin.Milliseconds()) }
	d.inSteps(func() bool { return d.table.Expire(longDue, idExpireBudget) })
}

// follow enters the ids of the leader's batches that lie below end; under the id lock. A follower judges nothing and
// applies no limit: it keeps what lies above its leader's floor.
func (d *dedup) follow(raw []byte, end, now int64) {
	l, arrived := d.l, now
	if role := l.Role(); role.follows(d.leaderEpoch) {
		arrived = l.ages(now).Ago(max(d.leader.AgeMs, 0))
	}

	for len(raw) > 0 {
		v, rest, err := batch.Next(raw)
		if err != nil || v.LastOffset() >= end {
			break
		}
		if err := takeIDs(d.table, d.header, v, idmap.StampAt(arrived)); err != nil {
			l.late.put(opIDs, err)
		}
		raw = rest
	}
}

// takeIDs replays one stored batch into a table. Ids that a client could not have written are skipped.
func takeIDs(t *idmap.Table, header string, v batch.View, when idmap.Stamp) error {
	if IsSeal(v) {
		t.AbortUnless(func(int64) bool { return false })
	}
	if v.Attrs().Control() {
		m, err := batch.ParseMarker(v)
		if err == nil {
			endTxn(t, m.PID, m.Commit, v.BaseOffset(), when)
		} else if !errors.Is(err, batch.ErrNoMarker) {
			return fmt.Errorf("control batch at offset %d: %w", v.BaseOffset(), err)
		}
		return nil
	}

	ids, err := idmap.Stored(v, header)
	if err != nil {
		return fmt.Errorf("the message ids of the batch at offset %d are not known: %w", v.BaseOffset(), err)
	}
	enterIDs(t, v, ids.IDs, v.BaseOffset(), when)
	ids.Release()
	return nil
}

// suspendIDs gives up the table before the log is cut at an offset, and removes the files that reach beyond it; chore
// is held. resume loads the table again, as at a start; it must be called after an error too.
func (l *Log) suspendIDs(offset int64) (resume func(), err error) {
	// The halt comes first: it ends a load under way, which holds the loader.
	l.ids.halt.Add(1)
	l.ids.loader.Lock()
	resume = func() {
		l.ids.loader.Unlock()
		l.ids.halt.Add(-1)
		l.loadIDs()
	}

	l.mu.Lock()
	d := l.ids.state.Load()
	if d != nil {
		l.replaceIDs(l.newDedup(*d.cfg.Load(), true))
	}
	l.mu.Unlock()
	l.releaseIDs()
	if d == nil && !l.ids.litter.Load() {
		return resume, nil
	}

	offsets, err := l.listIDFiles()
	offsets = slices.DeleteFunc(offsets, func(at int64) bool { return at <= offset })
	if len(offsets) == 0 {
		return resume, err
	}
	for _, at := range offsets {
		err = errors.Join(err, l.o.FS.Remove(l.idPath(at)))
	}
	return resume, errors.Join(err, l.o.FS.SyncDir(l.o.Dir))
}
