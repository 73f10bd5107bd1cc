package store

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
)

const (
	// WALBytesDefault is the size of the ring where Config.WALBytes is 0.
	WALBytesDefault = 128 << 20

	walAge   = 30 * time.Second // a checkpoint begins this long after a round at the latest
	walRetry = 5 * time.Second  // after a checkpoint that failed
	walRenew = 30 * time.Second // between attempts to create a ring, where one has failed or could not be made

	// An entry above plog.StagedBytesMax takes no more than this part of the ring.
	walEntryShare = 16

	// A log flushes its own file if it has more than walAloneMax bytes after walAloneRounds rounds without another log.
	walAloneMax    = 32 << 10
	walAloneRounds = 8

	// With LateWAL, the ring is created after this many flushes of segment files, about what it costs itself.
	walLateFlushes = 32
)

// writeAhead is the store's side of the write-ahead log. It keeps one rule: every byte below a log's durable end is
// flushed in its segment file, or lies in an entry of the ring that counts (I16).
type writeAhead struct {
	s    *Store
	ring atomic.Pointer[wal.Ring] // nil: there is none
	wake chan struct{}            // of one place: a checkpoint is due

	behind *writeBehind

	resumeAt atomic.Int64  // the ring's used bytes that end the pause of a checkpoint; 0: it does not pause
	resume   chan struct{} // of one place: they are reached

	// files is held while entries are replayed, and while any stop counting: a replay must not write what was voided
	// under its hands. Nothing of plog is locked under it.
	files sync.Mutex

	mu     sync.Mutex
	owners map[wal.Key]*part // of the entries; those without one belong to removed directories

	found      map[wal.Key]wal.Outcome // by the replay of the start; nil once the store is open
	doubtful   bool                    // that replay may have left any log short
	torn       bool                    // it has skipped a torn last round
	discards   []WALDiscard            // by that replay
	unreadable bool                    // the files of the last process are still to be set aside
	inherited  bool                    // the ring is that of the last process; of whoever runs checkpoints

	// These belong to whoever runs checkpoints.
	wiper    wiper
	createAt time.Duration // monotonic: without a ring, the next attempt to create one

	since, retryAt atomic.Int64 // monotonic: the ring was last empty or checkpointed; no checkpoint before

	late   atomic.Bool  // the first ring has not been asked for yet; see Config.LateWAL
	missed atomic.Int64 // flushes of segment files meanwhile

	createTook atomic.Int64 // the duration of the ring's creation
	roundBytes atomic.Int64 // the moving average of a round

	rounds, bytes, full, checkpoints atomic.Int64
}

func (w *writeAhead) init(s *Store) {
	w.s = s
	w.owners = map[wal.Key]*part{}
	w.wiper = wiper{w: w}
	w.behind = newWriteBehind(s.c.Clock)
	w.wake, w.resume = make(chan struct{}, 1), make(chan struct{}, 1)
}

// WALStats describes the write-ahead log.
type WALStats struct {
	Active      bool  // rounds go through it
	Size, Used  int64 // bytes of the ring; those that wait for the flush of segment files
	Rounds      int64 // flushes of the ring
	Bytes       int64 // of the batches in them
	Full        int64 // rounds that found no room and flushed segment files instead
	Checkpoints int64 // times that the segment files were flushed and the ring's room was freed
}

// WAL returns the state of the write-ahead log.
func (s *Store) WAL() WALStats {
	w := &s.wal
	st := WALStats{Rounds: w.rounds.Load(), Bytes: w.bytes.Load(), Full: w.full.Load(), Checkpoints: w.checkpoints.Load()}
	if r := w.ring.Load(); r != nil {
		u := r.Usage()
		st.Active = u.Open
		st.Size, st.Used = u.Size, u.Used
	}
	return st
}

// usesWAL is false for the modes that have their own way to share a flush.
func (c *Config) usesWAL() bool { return c.WAL && !c.Written && !c.SyncFS }

func (p *part) walKey() wal.Key { return wal.Key{Topic: p.tp.ID, Partition: p.tp.Partition} }

func (w *writeAhead) notice(text string, err error) {
	w.s.c.notice(Notice{Kind: NoticeWAL, Path: w.s.c.Dir, Text: text, Err: err})
}

// own notes that p has entries.
func (w *writeAhead) own(p *part) {
	if !p.logged.Load() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.owners[p.walKey()] = p
		p.logged.Store(true)
	}
}

func (w *writeAhead) owner(k wal.Key) *part {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.owners[k]
}

// append makes the first n entries durable as one round; with 0 the logs have to flush their own files.
func (w *writeAhead) append(r *wal.Ring, entries []wal.Entry) (n int) {
	n, err := r.Append(entries)
	if errors.Is(err, wal.ErrFull) {
		w.full.Add(1)
	} else if err != nil {
		w.failed(err)
	} else {
		bytes := 0
		for i := range entries[:n] {
			bytes += len(entries[i].Data)
		}
		w.rounds.Add(1)
		w.roundBytes.Add((int64(bytes) - w.roundBytes.Load()) / walPieceRounds)
		w.bytes.Add(int64(bytes))
	}

	u := r.Usage()
	if u.Used >= u.Size/2 || err != nil {
		w.hasten()
	}
	w.filled(u.Used)
	return n
}

// failed reports the error after which the ring takes no more rounds.
func (w *writeAhead) failed(err error) {
	w.notice("a write or flush failed; each partition is flushed by itself until a new one can be created", err)
}

// flushesWithout notes that so many logs flush their own files for want of a ring.
func (w *writeAhead) flushesWithout(logs int) {
	if w.late.Load() && w.missed.Add(int64(logs)) >= walLateFlushes {
		w.hasten()
	}
}

func (w *writeAhead) hasten() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run does the checkpoints and wipes that are due until stop is closed.
func (w *writeAhead) run(stop <-chan struct{}) {
	for {
		select {
		case <-w.wake:
			w.checkpointIfDue()
			w.wiper.run(stop)
		case <-stop:
			return
		}
	}
}

// tick sees to the checkpoints that are due by age; under a simulated clock to all, so that a run can be repeated.
func (w *writeAhead) tick() {
	if clock.Simulated(w.s.c.Clock) {
		w.checkpointIfDue()
		if y := w.s.sync; y.turn.TryLock() {
			y.seal()
			w.wiper.finish()
			y.turn.Unlock()
		}
	} else if w.ring.Load() != nil || w.s.c.usesWAL() {
		w.hasten()
	}
}

// checkpointIfDue runs a checkpoint if the ring is half full, has entries older than walAge, or takes no rounds. A ring
// that is inherited or has failed is given up afterwards. Without a ring, it creates one if that is due.
func (w *writeAhead) checkpointIfDue() {
	r, now := w.ring.Load(), int64(w.s.c.Clock.Mono())
	if r == nil {
		w.createIfDue()
		return
	}
	if now < w.retryAt.Load() {
		return
	}

	u := r.Usage() // before the checkpoint, which then covers the last round of a ring that has failed
	switch {
	case u.Open && u.Used == 0 && u.Partitions == 0:
		w.since.Store(now)
		return
	case u.Open && u.Used < u.Size/2 && now-w.since.Load() < int64(walAge):
		return
	}

	err := w.checkpoint(r)
	if err == nil && w.inherited {
		err = w.renew()
	} else if err == nil && !u.Open {
		err = w.retire(r)
	}
	if err != nil {
		w.retryAt.Store(int64(w.s.c.Clock.Mono() + walRetry))
		if !errors.Is(err, errNoDirectory) { // the partition is offline and says so, or is on its way out
			w.s.report("freeing room in the write-ahead log", err)
		}
	}
}

// checkpoint flushes the segment files of all entries and then moves the ring's tail past those. Rounds go on
// meanwhile. The pages of a log that is down may only look clean (I15): its entries are replayed instead.
func (w *writeAhead) checkpoint(r *wal.Ring) error {
	// The head is taken before the flush, so that the tail passes only entries whose files were flushed.
	head, keys := r.Head()
	w.since.Store(int64(w.s.c.Clock.Mono()))
	down := w.flushFiles(keys, w.newPace(r))

	w.files.Lock()
	defer w.files.Unlock()
	if err := w.restore(down...); err != nil {
		return err
	}
	if err := w.s.needed(func() error { return r.Advance(head) }); err != nil {
		return err
	}
	w.checkpoints.Add(1)
	return nil
}

// complete makes the segment files of a partition hold all its durable batches, for whoever reads or keeps them.
func (w *writeAhead) complete(p *part) error {
	l := p.log.Load()
	if l != nil && l.Err() == nil {
		return plog.WriteBuffered(l)
	}
	if l != nil {
		_ = l.SyncFiles() // it only waits for a direct write, whose zeros must not land on replayed bytes
	}

	w.files.Lock()
	defer w.files.Unlock()
	return w.restore(p)
}

// restore replays the entries of those partitions that have no log in service, and voids them; under files.
func (w *writeAhead) restore(parts ...*part) error {
	r := w.ring.Load()
	if r == nil || len(parts) == 0 {
		return nil
	}

	head, _ := r.Holds(wal.Key{}) // first: a log that is down after this has no entry of a successor before it
	chosen := map[wal.Key]*part{}
	var void []wal.Key
	var errs error
	for _, p := range parts {
		k, l := p.walKey(), p.log.Load()
		if _, holds := r.Holds(k); !holds || (l != nil && l.Err() == nil) {
			continue
		}

		// Entries without an owner belong to a removed directory, and are voided without a replay. The others are
		// replayed only into a directory that bears their topic id.
		if w.owner(k) == nil {
			void = append(void, k)
		} else if id, err := ReadPartitionID(w.s.c.FS, p.dir); err != nil || id != p.tp.ID {
			errs = errors.Join(errs, fmt.Errorf("%s: %w", p.tp, errNoDirectory))
		} else {
			chosen[k] = p
		}
	}

	if len(chosen) > 0 {
		done, err := w.replay(r.Reader(head), settled(w.s, func(k wal.Key) (string, error) {
			if p := chosen[k]; p != nil {
				return p.dir, nil
			}
			return "", nil
		}))
		if err != nil {
			return err
		}
		for k, p := range chosen {
			if err := done.Partitions[k].Err; err != nil {
				errs = errors.Join(errs, fmt.Errorf("%s: %w", p.tp, err))
			} else {
				void = append(void, k)
			}
		}
	}
	return errors.Join(errs, w.s.needed(func() error { return r.Void(head, void...) }))
}

// void is plog.Options.Void.
func (w *writeAhead) void(p *part, l *plog.Log) error {
	r := w.ring.Load()
	if r == nil {
		return l.SyncFiles()
	}

	head, holds := r.Holds(p.walKey())
	if err := l.SyncFiles(); err != nil || !holds {
		return err
	}

	w.files.Lock()
	defer w.files.Unlock()
	return w.s.needed(func() error { return r.Void(head, p.walKey()) })
}

// disown stops caring for the entries of partitions that are out of the rounds and durably deleted. When it returns no
// replay is writing to their directories.
func (w *writeAhead) disown(parts []*part) {
	w.files.Lock()
	defer w.files.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range parts {
		delete(w.owners, p.walKey())
		p.logged.Store(false)
	}
	w.retryAt.Store(0)
}

// forget is disown for replicas whose directories are durably gone, and whose place another copy of the same partition
// may take: their entries are voided.
func (w *writeAhead) forget(parts []*part) error {
	w.disown(parts)
	w.files.Lock()
	defer w.files.Unlock()
	r := w.ring.Load()
	if r == nil {
		return nil
	}

	keys := make([]wal.Key, len(parts))
	for i, p := range parts {
		keys[i] = p.walKey()
	}
	head, _ := r.Holds(wal.Key{})
	return w.s.makingRoom(len(parts), func() error { return r.Void(head, keys...) })
}
