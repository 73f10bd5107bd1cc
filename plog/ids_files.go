package plog

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"sekali/internal/idmap"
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

// listIDFiles returns the offsets of the id files, ascending.
func (l *Log) listIDFiles() (offsets []int64, err error) {
	names, err := l.o.FS.ReadDir(l.o.Dir)
	for _, name := range names {
		if at, ok := idmap.ParseName(name); ok {
			offsets = append(offsets, at)
		}
	}
	slices.Sort(offsets)
	return offsets, err
}

func isIDFile(name string) bool { return strings.HasPrefix(name, idmap.FilePrefix) }

func (l *Log) idFilesStale() (bool, error) {
	return vfs.Exists(l.o.FS, path.Join(l.o.Dir, idmap.StaleFile))
}

// removeIDFiles removes the id files, temporary ones too, that unused names; chore is held.
func (l *Log) removeIDFiles(unused func(name string) bool) {
	names, err := l.o.FS.ReadDir(l.o.Dir)
	for _, name := range names {
		if isIDFile(name) && unused(name) {
			err = errors.Join(err, gone(l.o.FS.Remove(path.Join(l.o.Dir, name))))
		}
	}
	if err != nil {
		l.fault(opIDs, err)
	}
}

// closeIDs writes the files of a log that is being closed and has been flushed; chore is held.
func (l *Log) closeIDs() {
	if d := l.ids.state.Load(); d != nil && d.ready.Load() {
		d.checkpoint(true)
	}
}

// checkpoint takes a snapshot whenever the log has taken one of its producers, and writes it once the log is durable
// and committed up to there; chore is held. A failure costs a longer replay at the next start.
func (d *dedup) checkpoint(closing bool) {
	l, f := d.l, &d.disk
	l.mu.Lock()
	when, limit := l.ck.when, l.markLimit()
	l.mu.Unlock()

	d.mu.Lock()
	end := l.end.Load()
	head, tail := d.table.Positions()

	// A snapshot is also due when the files hold ids that have left the table: all of them, or those of a full file.
	emptied := head == tail && head != f.head
	spent := emptied || (len(f.full) > 0 && f.full[0].end <= head)
	due := closing && end <= limit
	if !due && f.begun == nil {
		due = when != f.when || spent || d.unfile.Swap(false)
	}
	if due && (end != f.newest || head != f.head) {
		f.begun = &idSnapshot{end, tail, d.table.Txns()}
	}
	d.mu.Unlock()

	if due {
		f.when = when
	}

	if f.begun == nil || f.begun.end > limit || l.ck.held > 0 || !d.hasRoom(closing) {
		return
	}
	if err := d.writeFiles(f.begun); err != nil {
		l.fault(opIDs, err)
		d.unfile.Store(true)
	}
	f.begun = nil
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
	for {
		file := idmap.File{TopicID: l.o.TopicID, Header: d.header, End: s.end, Epoch: l.EpochAt(s.end - 1), Oldest: -1}
		d.mu.Lock()
		head, _ := d.table.Positions()
		from := max(f.sealed, head)
		to := min(from+idmap.FileIDs, s.tail)
		file.Runs, file.Newest = d.table.Runs(from, to), to-from < idmap.FileIDs
		if file.Newest && head < s.tail {
			file.Oldest = d.table.OldestOffset()
		}
		d.mu.Unlock()

		if file.Newest {
			file.Txns = s.txns
			return d.writeNewest(&file, head)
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

// writeNewest writes the file that lists the full ones still in use, and then removes all others.
func (d *dedup) writeNewest(file *idmap.File, head int64) error {
	l, f := d.l, &d.disk
	f.full = slices.DeleteFunc(f.full, func(full fullIDFile) bool { return full.end <= head })
	used := map[string]bool{idmap.Name(file.End): true}
	for _, full := range f.full {
		file.Full = append(file.Full, full.FileRef)
		used[idmap.Name(full.Offset)] = true
	}

	if err := vfs.WriteFileAtomic(l.o.FS, l.o.Dir, idmap.Name(file.End), file.Encode()); err != nil {
		return err
	}
	f.newest, f.head = file.End, head
	d.filed.Store(file.End)
	l.removeIDFiles(func(name string) bool { return !used[name] })
	return nil
}

// readFiles fills an empty table from the files. The offset from which the log goes on is files.newest, -1 if there are
// none.
func (d *dedup) readFiles(t *idmap.Table) (files idFiles, err error) {
	l := d.l
	offsets, err := l.listIDFiles()
	if err != nil || len(offsets) == 0 {
		return idFiles{newest: -1}, err
	}

	var newest *idmap.File
	for i := len(offsets) - 1; newest == nil || !newest.Newest; i-- { // a crash may have left full ones after it
		if i < 0 {
			return files, errIDFiles
		}
		if newest, _, err = d.readFile(offsets[i]); err != nil {
			return files, err
		}
	}
	if end := newest.End; end > l.end.Load() || (end > l.lim.start.Load() && l.EpochAt(end-1) != newest.Epoch) {
		return files, fmt.Errorf("%s: %w", l.idPath(end), errIDFiles)
	}

	for _, ref := range newest.Full {
		file, sum, err := d.readFile(ref.Offset)
		if err == nil && sum != ref.Sum {
			err = fmt.Errorf("%s: %w", l.idPath(ref.Offset), errIDFiles)
		}
		if err != nil || d.halted() {
			return files, errors.Join(err, d.interrupted())
		}
		restoreFrom(t, file, newest.Oldest)
		_, files.sealed = t.Positions()
		files.full = append(files.full, fullIDFile{ref, files.sealed})
	}

	restoreFrom(t, newest, newest.Oldest)
	files.newest = newest.End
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

// idFiles puts the id files of an image. They were written before it was taken, and stay while it is held. One that is
// damaged or stale is left out, so the copy rebuilds its table from the log.
func (m *Image) idFiles(put func(name string, b []byte) error) error {
	if m.l.ids.state.Load() == nil {
		return nil
	}
	if stale, err := m.l.idFilesStale(); stale || err != nil {
		return err
	}

	offsets, err := m.l.listIDFiles()
	if err != nil {
		return err
	}
	for _, at := range offsets {
		b, err := vfs.ReadFile(m.l.o.FS, m.l.idPath(at))
		if err == nil {
			_, err = idmap.Decode(b)
		}
		if err == nil {
			err = put(idmap.Name(at), b)
		} else if !scarce(err) {
			m.l.fault(opIDs, fmt.Errorf("%s is left out of a copy: %w", m.l.idPath(at), err))
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}
