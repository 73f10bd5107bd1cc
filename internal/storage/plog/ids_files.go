package plog

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
	"sekali/internal/vfs"
)

// opIDs is the operation under which faults of the id table are reported.
const opIDs = "message ids"

// idStopReserve is the free bytes that id files leave to the rest of a stop.
const idStopReserve = 128 << 20

var errIDFiles = errors.New("the id files do not fit the log or each other")

// idFiles is what a dedup has on disk. The files are a cache of the table as of an offset that no crash and no election
// takes back.
type idFiles struct {
	full   []fullIDFile
	sealed int64         // the position up to which ids are in full files, or forgotten
	newest int64         // the offset in its name; -1: there is none
	head   int64         // the table's head when it was written
	when   time.Duration // of the log's latest checkpoint that this one has followed
	begun  *idSnapshot

	runs     *idrun.Set     // that the newest lists; not pinned
	runFloor int64          // of its marks
	coverage idmap.Coverage // that it names

	// used is the files that count, while there are others that could not be removed yet.
	used map[string]bool
}

type fullIDFile struct {
	idmap.FileRef
	end int64 // position
}

// idSnapshot is the table as of an offset. Settled ids do not move, so a position stands for them.
type idSnapshot struct {
	end, tail int64
	txns      []idmap.Txn
}

func (l *Log) idPath(offset int64) string { return path.Join(l.o.Dir, idmap.Name(offset)) }

// listIDFiles returns the offsets of the id files other than runs, ascending.
func (l *Log) listIDFiles() (offsets []int64, err error) {
	names, err := l.o.FS.ReadDir(l.o.Dir)
	return idOffsets(names), err
}

func idOffsets(names []string) (offsets []int64) {
	for _, name := range names {
		if at, ok := idmap.ParseName(name); ok {
			offsets = append(offsets, at)
		}
	}
	slices.Sort(offsets)
	return offsets
}

func isRunFile(name string) bool {
	_, ok := idmap.ParseRunName(name)
	return ok
}

func isIDFile(name string) bool { return strings.HasPrefix(name, idmap.FilePrefix) }

func (l *Log) idFilesStale() (bool, error) {
	return vfs.Exists(l.o.FS, path.Join(l.o.Dir, idmap.StaleFile))
}

// removeIDFiles removes the id files, temporary ones too, that unused names. It leaves those that an image has pinned
// and runs that are in use, and reports whether any is left.
func (l *Log) removeIDFiles(unused func(name string) bool) (left bool) {
	names, err := l.o.FS.ReadDir(l.o.Dir)
	for _, name := range names {
		switch {
		case !isIDFile(name) || !unused(name):
		case l.ids.pins.has(name) || l.ids.dir.InUse(name):
			left = true
		default:
			err = errors.Join(err, gone(l.o.FS.Remove(path.Join(l.o.Dir, name))))
		}
	}

	if err != nil {
		l.fault(opIDs, err)
	}
	return left
}

// closeIDs writes the files of a log that is being closed and has been flushed; chore is held.
func (l *Log) closeIDs() {
	if d := l.ids.state.Load(); d != nil && d.ready.Load() {
		d.merger.stop()
		d.takeSnapshot(true)
		d.writeSnapshot(true)
	}
}

// checkpoint takes a snapshot when one is due, and writes it once the log is durable and committed up to there; chore
// is held. A failure costs a longer replay at the next start.
func (d *dedup) checkpoint() {
	// A busy log is never committed up to its end. The snapshot of the last call is written first, so that every call can
	// empty the table.
	if d.writeSnapshot(false) {
		d.takeSnapshot(false)
		d.writeSnapshot(false)
	}
	d.removeUnused()
}

// takeSnapshot takes one if it is due and the files differ from the table.
func (d *dedup) takeSnapshot(closing bool) {
	l, f := d.l, &d.disk
	l.mu.Lock()
	when, limit := l.ck.when, l.markLimit()
	l.mu.Unlock()

	d.mu.Lock()
	defer d.mu.Unlock()
	end := l.end.Load()
	if l.ids.state.Load() != d { // a table that was replaced lacks the ids that have come since
		return
	}
	head, tail := d.table.Positions()

	// One is due whenever the log has taken one of its producers, and when runs are to be written or listed. It is also
	// due when the files hold ids that have left the table: all of them, or those of a full file.
	forRuns := d.wantsRun(tail-head) || d.runs.Peek() != f.runs
	emptied := head == tail && head != f.head
	spent := emptied || (len(f.full) > 0 && f.full[0].end <= head)
	due := closing && end <= limit
	if !due && f.begun == nil {
		due = when != f.when || forRuns || spent || d.unfile.Swap(false)
	}
	if !due {
		return
	}

	f.when = when
	moved := end != f.newest || head != f.head || d.table.RunFloor() != f.runFloor
	if moved || forRuns || *d.coverage.Load() != f.coverage {
		f.begun = &idSnapshot{end, tail, d.table.Txns()}
	}
}

// writeSnapshot writes the snapshot that was taken, if any. It returns false if that has to wait, or has failed.
func (d *dedup) writeSnapshot(closing bool) bool {
	l, s := d.l, d.disk.begun
	if s == nil {
		return true
	}

	l.mu.Lock()
	limit := l.markLimit()
	l.mu.Unlock()
	room := d.hasRoom(closing)
	frees := !closing && d.disk.runs != nil && d.runs.Peek() != d.disk.runs // runs go only once they are unlisted
	if s.end > limit || (!room && !frees) {
		return false
	}

	d.disk.begun = nil
	var err error
	if room {
		err = d.moveIfWanted(s.tail)
	}
	if err != nil && frees {
		l.fault(opIDs, err)
		err = nil
	}

	if err == nil && d.disturbsImage(s) {
		d.unfile.Store(true)
		return true
	}
	if err == nil {
		err = d.writeFiles(s)
	}

	if err != nil {
		l.fault(opIDs, err)
		d.unfile.Store(true)
	}
	return err == nil
}

// disturbsImage reports whether the files of a snapshot could replace one that an image needs. With runs there is only
// the newest file, which has a new name as soon as the log has grown.
func (d *dedup) disturbsImage(s *idSnapshot) bool {
	if d.runs.Peek() == nil {
		return d.l.ck.held > 0
	}
	return d.l.ids.pins.has(idmap.Name(s.end))
}

// hasRoom reports whether the disk can spare room for id files. A store that stops says that its disk is full, because
// it has given up its reserve; that is for the files which a clean stop needs.
func (d *dedup) hasRoom(closing bool) bool {
	if full := d.l.o.Load.Full.Load(); !full || !closing {
		return !full
	}
	_, usable, err := d.l.o.FS.Free(d.l.o.Dir)
	return err == nil && usable > idStopReserve+d.held.Load()*idmap.BytesPerID
}

// writeFiles adds full files, replaces the newest and only then removes those that it no longer lists.
func (d *dedup) writeFiles(s *idSnapshot) error {
	l, f := d.l, &d.disk
	f.used = nil // after a failure either newest file may be the one that lasts

	for {
		file := idmap.File{TopicID: l.o.TopicID, Header: d.header, End: s.end, Epoch: l.EpochAt(s.end - 1), Oldest: -1}
		d.mu.Lock()
		head, _ := d.table.Positions()
		runs, runFloor := d.runs.Peek(), d.table.RunFloor()
		if runs != nil {
			f.full, f.sealed = nil, head
			file.Listed, file.Marks = infosOf(runs.Runs()), d.table.Marks()
		}

		from, to := max(f.sealed, head), s.tail
		file.Newest = runs != nil || to-from < idmap.FileIDs
		if !file.Newest {
			to = from + idmap.FileIDs
		}
		file.Runs = d.table.Runs(from, to)
		if file.Newest && head < s.tail {
			file.Oldest = d.table.OldestOffset()
		}
		d.mu.Unlock()

		if file.Newest {
			file.Txns = s.txns
			file.Coverage = *d.coverage.Load() // read after the ids, since it only shrinks
			if err := d.writeNewest(&file, head); err != nil {
				return err
			}
			f.runs, f.runFloor, f.coverage = runs, runFloor, file.Coverage
			return nil
		}
		if err := d.writeFull(&file, to); err != nil {
			return err
		}
	}
}

// writeFull writes the ids up to a position, under the offset of one of them.
func (d *dedup) writeFull(file *idmap.File, end int64) error {
	l, f := d.l, &d.disk
	if len(file.Runs) > 0 {
		name, last := file.Runs[0].Entries[0].Offset, file.Runs[len(file.Runs)-1].Entries
		if name == f.newest { // that file must last until its successor is written
			name = last[len(last)-1].Offset
		}
		b := file.Encode()
		if err := vfs.WriteFileAtomic(l.o.FS, l.o.Dir, idmap.Name(name), b); err != nil {
			return err
		}
		f.full = append(f.full, fullIDFile{idmap.FileRef{Offset: name, Sum: idmap.Sum(b)}, end})
	}
	f.sealed = end
	return nil
}

// writeNewest writes the file that lists the full ones or the runs still in use, and then removes all others.
func (d *dedup) writeNewest(file *idmap.File, head int64) error {
	l, f := d.l, &d.disk
	f.full = slices.DeleteFunc(f.full, func(full fullIDFile) bool { return full.end <= head })
	used := map[string]bool{idmap.Name(file.End): true}
	for _, full := range f.full {
		file.Full = append(file.Full, full.FileRef)
		used[idmap.Name(full.Offset)] = true
	}
	for _, run := range file.Listed {
		used[idmap.RunName(run.Number)] = true
	}

	if err := vfs.WriteFileAtomic(l.o.FS, l.o.Dir, idmap.Name(file.End), file.Encode()); err != nil {
		return err
	}
	f.newest, f.head, f.used = file.End, head, used
	d.filed.Store(file.End)
	d.removeUnused()
	return nil
}

// removeUnused removes what the newest file does not list. A run that a merge has finished since is open, and stays.
func (d *dedup) removeUnused() {
	f := &d.disk
	if f.used != nil && !d.l.removeIDFiles(func(name string) bool { return !f.used[name] }) {
		f.used = nil
	}
}

// findNewest returns the newest file among those of some offsets.
func (d *dedup) findNewest(offsets []int64) (*idmap.File, error) {
	for _, at := range slices.Backward(offsets) { // a crash may have left full ones after it
		if file, _, err := d.readFile(at); err != nil || file.Newest {
			return file, err
		}
	}
	return nil, errIDFiles
}

// readFiles fills an empty table from the files. The offset from which the log goes on is files.newest, -1 if there are
// none.
func (r *idLoad) readFiles() (files idFiles, err error) {
	d, l := r.d, r.d.l
	names, err := l.o.FS.ReadDir(l.o.Dir)
	offsets := idOffsets(names)
	if err != nil || len(offsets) == 0 {
		return idFiles{newest: -1}, err
	}

	newest, err := d.findNewest(offsets)
	if err != nil {
		return files, err
	}
	if end := newest.End; end > l.end.Load() || (end > l.lim.start.Load() && l.EpochAt(end-1) != newest.Epoch) {
		return files, fmt.Errorf("%s: %w", l.idPath(end), errIDFiles)
	}

	if err := d.openRuns(newest); err != nil {
		return files, err
	}
	files.runs, files.runFloor, r.listed = d.runs.Peek(), d.table.RunFloor(), d.runs.serial
	runs := slices.DeleteFunc(names, func(name string) bool { return !isRunFile(name) })
	if len(runs) > len(newest.Listed) {
		files.head = -1 // so that a checkpoint comes, which removes the unlisted ones
	}

	for _, ref := range newest.Full {
		file, sum, err := d.readFile(ref.Offset)
		if err == nil && sum != ref.Sum {
			err = fmt.Errorf("%s: %w", l.idPath(ref.Offset), errIDFiles)
		}
		if err != nil || d.halted() {
			return files, errors.Join(err, d.interrupted())
		}

		restoreFrom(d.table, file, newest.Oldest)
		_, files.sealed = d.table.Positions()
		files.full = append(files.full, fullIDFile{ref, files.sealed})
		if err := r.makeRoom(0); err != nil {
			return files, err
		}
	}

	restoreFrom(d.table, newest, newest.Oldest)
	files.newest, files.coverage = newest.End, newest.Coverage
	return files, nil
}

func (d *dedup) readFile(offset int64) (file *idmap.File, sum uint32, err error) {
	name := d.l.idPath(offset)
	b, err := vfs.ReadFile(d.l.o.FS, name)
	if err != nil {
		return nil, 0, err
	}

	file, err = idmap.Decode(b)
	if err == nil && (file.TopicID != d.l.o.TopicID || file.Header != d.header || (file.Newest && file.End != offset)) {
		err = errIDFiles
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", name, err)
	}
	return file, idmap.Sum(b), nil
}

// restoreFrom enters the ids of a file, but none that was settled before the one at the offset oldest.
func restoreFrom(t *idmap.Table, file *idmap.File, oldest int64) {
	runs := file.Runs

	// While the table is empty, the id at oldest has not been met yet, and the runs before it are skipped.
	for _, tail := t.Positions(); tail == 0 && len(runs) > 0; runs = runs[1:] {
		if i := slices.IndexFunc(runs[0].Entries, func(e idmap.Entry) bool { return e.Offset == oldest }); i >= 0 {
			runs[0].Entries = runs[0].Entries[i:]
			break
		}
	}
	t.Restore(runs, file.Txns)
}
