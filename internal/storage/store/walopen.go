package store

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"sekali/internal/base/shell"
	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

const (
	// The ring takes at most this part of the free space, and is not made smaller than walBytesLeast for that.
	walShare      = 16
	walBytesLeast = 4 << 20

	cannotCreate = "it cannot be created; each partition is flushed by itself until it can"
)

var errNoDirectory = errors.New("the write-ahead log holds records of it, but no directory bears its topic id")

// OpenWAL returns a reader of a directory's write-ahead log, nil if it has none. The error wraps wal.ErrDamaged if
// there should be one and it cannot be read.
func OpenWAL(fs vfs.FS, dir string) (*wal.Reader, error) {
	version, _ := markedVersion(fs, dir) // without a marker the ring counts
	if version == FormatVersion {
		return nil, nil
	}

	r, err := wal.Open(fs, dir)
	if !errors.Is(err, errNotExist) {
		return r, err
	}
	if names, _ := Features(fs, dir); slices.Contains(names, feature.WAL) {
		return nil, fmt.Errorf("%w: %s is missing", wal.ErrDamaged, path.Join(dir, wal.ControlFile))
	}
	return nil, nil
}

// LocateWAL finds the directories of a write-ahead log's partitions by the topic ids that they bear.
func LocateWAL(fs vfs.FS, dir string) (wal.Locate, error) {
	names, err := fs.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}

	byNumber := map[int32][]string{}
	for _, name := range names {
		if _, n, kind := parseDir(name); kind == dirLive {
			byNumber[n] = append(byNumber[n], path.Join(dir, name))
		}
	}

	dirs := map[wal.Key]string{}
	return func(k wal.Key) (string, error) {
		// The topic ids are read for one partition number at a time, when it is first asked for.
		for _, name := range byNumber[k.Partition] {
			if id, err := ReadPartitionID(fs, name); err == nil {
				dirs[wal.Key{Topic: id, Partition: k.Partition}] = name
			}
		}
		delete(byNumber, k.Partition)

		if dirs[k] == "" {
			return "", errNoDirectory
		}
		return dirs[k], nil
	}, nil
}

// RemoveWAL gives up whatever the write-ahead log of a directory holds, and removes its files and its feature: for
// tools, beside a stopped process, after a replay.
func RemoveWAL(fs vfs.FS, dir string) error {
	if err := wal.Discard(fs, dir); err != nil {
		return err
	}
	names, err := Features(fs, dir)
	if err == nil && slices.Contains(names, feature.WAL) {
		err = WriteFeatures(fs, dir, withoutFeatures(names, feature.WAL)...)
	}
	if err != nil {
		return err
	}
	return errors.Join(fs.Remove(path.Join(dir, wal.ControlFile)), fs.SyncDir(dir))
}

func withoutFeatures(features []string, gone ...string) []string {
	return slices.DeleteFunc(slices.Clone(features), func(name string) bool { return slices.Contains(gone, name) })
}

func walName(name string) bool { return wal.Owns(name) }

// recover replays the ring that the last process has left, whatever the settings are now, before any log is opened.
// The ring stays until begin.
func (w *writeAhead) recover() error {
	c := &w.s.c
	w.found = map[wal.Key]wal.Outcome{}
	r, err := OpenWAL(c.FS, c.Dir)
	if err == nil && r != nil {
		err = w.inherit(r)
	} else if err == nil && wal.HasEntries(c.FS, c.Dir) {
		w.doubtful, w.unreadable = true, true
		w.discard(WALStale, path.Join(c.Dir, wal.RingFile)+" holds records, but "+FormatFile+" says that there is no "+
			"write-ahead log", "one of them is an old copy; the ring is not replayed, and kept under a name that ends in .cut")
	}

	if errors.Is(err, wal.ErrDamaged) && w.s.cl != nil {
		w.doubtful, w.unreadable = true, true
		w.discard(WALUnreadable, err.Error(), "its files are kept under names that end in .cut; "+catchesUp)
		return nil
	}
	if errors.Is(err, wal.ErrDamaged) {
		return fmt.Errorf("store: %w, and may hold the only copy of acknowledged records: copy the directory; then put "+
			"that same file back, not an older one, or accept the loss: sekali check --repair %s", err, shell.Word(c.Dir))
	}
	if err != nil {
		return fmt.Errorf("store: write-ahead log: %w", err)
	}
	return nil
}

// inherit vets and replays the ring of the last process, and keeps it as a ring that takes no rounds.
func (w *writeAhead) inherit(r *wal.Reader) error {
	locate, err := LocateWAL(w.s.c.FS, w.s.c.Dir)
	if err != nil {
		return err
	}
	locate = settled(w.s, locate)

	if err := w.vet(r, locate); err != nil {
		return err
	}

	done, err := r.Replay(locate, w.s.choreWorkers())
	if err != nil {
		return err
	}
	for _, d := range done.Damage {
		w.doubtful = w.doubtful || !d.Named
	}
	w.found = done.Partitions
	w.inherited = true
	w.s.recovery.ReplayedBytes = done.Bytes
	w.ring.Store(r.Resume(done))
	return nil
}

func (w *writeAhead) replay(r *wal.Reader, locate wal.Locate) (wal.Replayed, error) {
	done, err := r.Replay(locate, w.s.choreWorkers())
	for _, d := range done.Damage {
		w.notice("flushed rounds cannot be read; "+lacksRounds,
			fmt.Errorf("%s: %s", path.Join(w.s.c.Dir, wal.RingFile), d))
	}
	return done, err
}

// open is plog.Open once the segment files hold all that the ring has for them. A log that ends before what the ring
// proves was flushed is damaged.
func (w *writeAhead) open(p *part, o plog.Options) (*plog.Log, plog.Report, error) {
	found := w.found[p.walKey()]
	if w.found == nil {
		w.files.Lock()
		found.Err = w.restore(p)
		w.files.Unlock()
	}
	if found.Err != nil {
		return nil, plog.Report{}, found.Err
	}

	if w.s.c.usesWAL() {
		o.Void = func(l *plog.Log) error { return w.void(p, l) }
	}

	// The ring proves that the log was flushed up to found.End, so a single node's mark rises to there.
	if w.s.cl == nil && found.End > o.Mark {
		o.Mark, p.seen = found.End, found.End
		p.durable.Store(found.End)
	}
	o.Replayed.Base, o.Replayed.Size = found.Base, found.Size

	l, report, err := openSettled(w.s, o)
	found.End = p.undecided.opened(found.End, err)
	if err == nil && l.Offsets().End < found.End { // a replica, whose mark must not pass its high watermark (R9)
		p.marked = true
		return nil, report, errors.Join(fmt.Errorf("it ends at offset %d, but the write-ahead log had flushed it up to %d",
			l.Offsets().End, found.End), l.Close())
	}
	return l, report, err
}

// begin ends the start, after the marks are filed and before any append. The old ring stays for as long as it may hold
// the only copy of a partition's records, and a checkpoint replaces it then.
func (w *writeAhead) begin() error {
	found, kept := w.found, false
	w.found = nil
	w.s.parts(func(p *part) {
		if found[p.walKey()].Err != nil {
			w.own(p)
			kept = true
		}
	})

	if !kept {
		w.late.Store(w.s.c.LateWAL && w.s.c.usesWAL())
		return w.renew()
	}

	w.notice("it holds records of a partition that is offline; meanwhile each partition is flushed by itself", nil)

	// Only the entries of the partitions that failed still count. The others have been replayed, and are voided so
	// that no later replay undoes what happens to their logs from now on.
	r := w.ring.Load()
	head, keys := r.Head()
	void := keys[:0]
	for _, k := range keys {
		if w.owner(k) == nil {
			void = append(void, k)
		}
	}
	return errors.Join(r.Void(head, void...), w.s.UseFeature(feature.WAL))
}

// renew replaces a ring that is needed no more, or its leftovers, by a new one or by none.
func (w *writeAhead) renew() error {
	c := &w.s.c
	w.files.Lock()
	defer w.files.Unlock()

	if w.unreadable {
		if err := wal.SetAside(c.FS, c.Dir); err != nil {
			return err
		}
	}
	if w.inherited || w.unreadable {
		if err := wal.Discard(c.FS, c.Dir); err != nil {
			return err
		}
		w.ring.Store(nil)
		w.inherited, w.unreadable = false, false
	}

	if c.usesWAL() && !w.late.Load() {
		err := w.create()
		if err == nil {
			return nil
		}
		w.notice(cannotCreate, err)
		w.createAt = c.Clock.Mono() + walRenew
	}
	w.s.report("removing the write-ahead log", w.remove())
	return nil
}

// retire removes a ring that has failed, once a checkpoint has emptied it. Its file is never flushed again (I15), and
// may hold deleted records or share its blocks with a copy. The next ring waits, in case the disk still fails.
func (w *writeAhead) retire(r *wal.Ring) error {
	w.files.Lock()
	defer w.files.Unlock()

	_ = r.Close() // nothing in the file counts any more
	if err := w.s.needed(w.remove); err != nil {
		return err
	}

	w.ring.Store(nil)
	w.createAt = w.s.c.Clock.Mono() + walRenew
	return nil
}

// createIfDue gives a store that lacks its ring a new one. Unless it is the late first one, the reason
// for the lack has been logged.
func (w *writeAhead) createIfDue() {
	c := &w.s.c
	if !c.usesWAL() || c.Clock.Mono() < w.createAt {
		return
	}
	w.createAt = c.Clock.Mono() + walRenew

	w.files.Lock()
	defer w.files.Unlock()

	// An earlier attempt may have left a control file, which must not name another ring than the one on the disk.
	err := w.remove()
	if err == nil {
		err = w.create()
	}
	if err != nil {
		_ = w.remove() // for its space; otherwise the next attempt does
	}

	first := w.late.Swap(false)
	switch {
	case first && err != nil:
		w.notice(cannotCreate, err)
	case !first && err == nil:
		w.notice("it was created anew, and the partitions share their flushes again", nil)
	}
}

func (w *writeAhead) create() error {
	c := &w.s.c
	size := c.WALBytes
	if size <= 0 {
		size = WALBytesDefault
	}
	if _, usable, err := c.FS.Free(c.Dir); err == nil && usable/walShare < size { // otherwise Create finds out
		size = usable / walShare
		if size < walBytesLeast {
			return fmt.Errorf("the disk has only %d bytes free", usable)
		}
	}

	var salt wal.Salt
	source := c.Rand
	if source == nil {
		source = rand.Reader
	}
	if _, err := io.ReadFull(source, salt[:]); err != nil {
		return err
	}

	began := c.Clock.Mono()
	r, err := wal.Create(c.FS, c.Dir, size, salt)
	if err != nil {
		return err
	}
	w.createTook.Store(int64(c.Clock.Mono() - began))

	if err := w.s.UseFeature(feature.WAL); err != nil {
		return errors.Join(err, r.Close())
	}
	w.since.Store(int64(c.Clock.Mono()))
	w.ring.Store(r)
	return nil
}

// remove is RemoveWAL if any file of one is there.
func (w *writeAhead) remove() error {
	c := &w.s.c
	w.s.marks.Lock() // as UseFeature
	defer w.s.marks.Unlock()
	for _, name := range []string{wal.ControlFile, wal.RingFile} {
		if there, err := vfs.Exists(c.FS, path.Join(c.Dir, name)); err != nil {
			return err
		} else if there {
			return RemoveWAL(c.FS, c.Dir)
		}
	}
	return nil
}

// end empties and removes the ring once the rounds have stopped. After an error it stays for the next start.
func (w *writeAhead) end() error {
	r := w.ring.Load()
	if r == nil {
		return nil
	}

	err := errors.Join(r.Close(), w.checkpoint(r))
	if err == nil {
		w.files.Lock()
		defer w.files.Unlock()
		w.ring.Store(nil)
		err = w.remove()
	}
	if err != nil {
		return fmt.Errorf("store: closing the write-ahead log: %w", err)
	}
	return nil
}
