package plog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"path"

	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

// PutFile takes one file of a copy: its name, its size in bytes, and as many bytes of content.
type PutFile func(name string, size int64, content io.Reader) error

// Image is a log as it was at one moment, to be copied while the log goes on: everything that had been written, and
// nothing after it. Segments that retention removes meanwhile stay readable, producer snapshots stay, and nothing is
// compacted until Release. One goroutine uses it. The image of a replicated log ends at the high watermark.
type Image struct {
	Start, End int64 // offsets: log start, and behind the last record
	FirstDirty int64 // of compaction; 0: there are no holes

	l      *Log
	segs   []*segment.Segment // pinned from copied on
	copied int
	size   int64 // bytes of the last one; the others are full
	epochs []epochStart
	held   bool
	tier   tierImage
	ids    idImage
}

// Images takes the images of several logs at one and the same moment: no append to any of them lies between two images.
// For that all of them stand still for as long as it takes to look at each. An error is that of a log that does not
// serve; no image is held then. One call at a time, with every log once.
func Images(logs []*Log) ([]*Image, error) {
	all := make([]*Image, len(logs))
	for i, l := range logs {
		l.hold()
		all[i] = &Image{l: l, held: true, ids: l.pinIDFiles()}
	}
	for _, l := range logs {
		l.mu.Lock()
	}
	var err error
	for _, m := range all {
		if err = m.take(); err != nil {
			break
		}
	}
	for _, l := range logs {
		l.mu.Unlock()
	}
	if err != nil {
		for _, m := range all {
			m.Release()
		}
		return nil, err
	}
	return all, nil
}

// Image is Images for this log alone. Calls may overlap.
func (l *Log) Image() (*Image, error) {
	all, err := Images([]*Log{l})
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// hold ends a compaction that runs, and keeps compaction and the removal of snapshots away until letGo.
func (l *Log) hold() {
	l.quit.raise()
	l.cleaner.Lock() // one that has begun ends first
	l.cleaner.Unlock()
	l.chore.Lock()
	l.ck.held++
	l.chore.Unlock()
}

func (l *Log) letGo() {
	l.chore.Lock()
	l.ck.held--
	l.chore.Unlock()
	l.quit.Add(-1)
}

// take notes where the log stands; Log.mu is held.
func (m *Image) take() error {
	l := m.l
	if d := l.down.Load(); d != nil {
		return d.err
	}
	m.Start, m.End, m.FirstDirty = l.lim.start.Load(), l.end.Load(), l.firstDirty.Load()
	m.epochs, m.size = *l.epochs.Load(), l.active.Size()
	m.tier = Tiered(l).image()
	m.segs = l.segs // never changed in place
	if l.rep != nil {
		high, _, _ := l.lim.get()
		m.End, m.size, m.segs = high.offset, high.pos, l.segs[:l.view.Load().floor(high.base)+1]
		m.epochs = cutEpochs(m.epochs, m.Start, m.End)
	}
	for _, s := range m.segs {
		pinned(s)
	}
	return nil
}

// Release lets the log go on as before. A second call does nothing.
func (m *Image) Release() {
	if !m.held {
		return
	}
	m.held = false
	m.done(len(m.segs))
	m.ids.release()
	m.l.letGo()
}

// done gives back the pins of the first n segments: a pinned one keeps its descriptor once it was opened.
func (m *Image) done(n int) {
	for ; m.copied < n; m.copied++ {
		m.segs[m.copied].Unpin()
	}
}

// Size is the bytes of the segments.
func (m *Image) Size() (n int64) {
	for i := range m.segs {
		n += m.sizeOf(i)
	}
	return n
}

func (m *Image) sizeOf(i int) int64 {
	if i == len(m.segs)-1 {
		return m.size
	}
	return m.segs[i].Size()
}

// Files calls put with the name, size and content of every file that the directory of the copy needs, one after the
// other, and returns the recovery point that holds once all of them are durable. It is called once. Every batch is
// checked on its way: damage is an error that is a *segment.CorruptError, and nothing damaged reaches a copy as if it
// were whole. If the log went out of service meanwhile the error says so, and what was put is worth nothing.
func (m *Image) Files(put PutFile) (recovery int64, err error) {
	recovery, err = m.files(put)
	if d := m.l.down.Load(); d != nil {
		return 0, d.err // its files may have been changed under the image
	}
	return recovery, err
}

func (m *Image) files(put PutFile) (recovery int64, err error) {
	small := func(name string, b []byte) error { return put(name, int64(len(b)), bytes.NewReader(b)) }
	if err := small(EpochFile, encodeEpochs(cutEpochs(m.epochs, m.restoredStart(), math.MaxInt64))); err != nil {
		return 0, err
	}
	if h := holesOf(m.segs[:len(m.segs)-1], m.l.holes.Load()); h.Below > 0 {
		if err := small(HolesFile, h.Encode()); err != nil {
			return 0, err
		}
	}
	if err := m.tier.putWindow(put); err != nil {
		return 0, err
	}
	if err := m.ids.files(put); err != nil {
		return 0, err
	}
	snapshots := m.snapshots()
	if snapshots, err = m.upToSound(snapshots); err != nil {
		return 0, err
	} else if n := len(snapshots); n > 0 {
		recovery = snapshots[n-1]
	}
	first := 0 // segments below the log start that only wait to be removed are left out, as a start does
	for first+1 < len(m.segs) && m.segs[first+1].ID().Base <= min(m.Start, recovery) {
		first++
	}
	for _, at := range snapshots {
		if at < m.segs[first].ID().Base {
			continue
		}
		b, err := m.l.readSnapshot(at)
		if err == nil {
			err = small(segment.Name(at, snapshotSuffix), b)
		} else if at != recovery && !scarce(err) {
			continue // as a start would
		}
		if err != nil {
			return 0, err
		}
	}
	for i := first; i < len(m.segs); i++ {
		m.done(i)
		if err := m.segment(i, put, small); err != nil {
			return 0, err
		}
	}
	return recovery, nil
}

// segment puts the files of one segment.
func (m *Image) segment(i int, put PutFile, small func(name string, b []byte) error) error {
	s, size, end := m.segs[i], m.sizeOf(i), m.End
	if i+1 < len(m.segs) {
		end = m.segs[i+1].ID().Base
	}
	name := func(suffix string) string { return segment.Name(s.ID().Base, suffix) }
	list, err := m.l.lists.of(s)
	if list != nil && list.End == end && i+1 < len(m.segs) {
		err = small(list.Name(), list.Encode())
	}
	if err != nil {
		return err
	}
	if err := put(name(segment.LogSuffix), size, m.read(s, size)); err != nil {
		return err
	}
	gate := m.l.rep.enterRead()
	offsets, times, txns, err := s.IndexImage(size, end) // the headers are in the page cache now
	gate.leaveRead()
	if indexFault(err) {
		return m.l.readFailed(err)
	} else if err != nil {
		return err
	}
	if err := small(name(segment.IndexSuffix), offsets); err != nil {
		return err
	}
	if err := small(name(segment.TimeSuffix), times); err != nil {
		return err
	}
	return small(name(segment.TxnSuffix), txns)
}

// indexFault reports whether an error is about an index that only opening the log again rebuilds. No batch is damaged.
func indexFault(err error) bool { return errors.As(err, new(*segment.IndexError)) }

// snapshots lists those of the producer state that say nothing of what came after the image, ascending. They stay while
// it is held.
func (m *Image) snapshots() (list []int64) {
	m.l.chore.Lock()
	defer m.l.chore.Unlock()
	for _, at := range m.l.ck.files {
		if at >= m.segs[0].ID().Base && at <= m.End {
			list = append(list, at)
		}
	}
	return list
}

// upToSound cuts a list of snapshots behind the newest that can be read. The copy replays the log from there, which
// tells as much. It can do without any only if the log still has every batch.
func (m *Image) upToSound(list []int64) (_ []int64, err error) {
	for ; len(list) > 0; list = list[:len(list)-1] {
		if _, err = m.l.readSnapshot(list[len(list)-1]); err == nil || scarce(err) {
			return list, err
		}
	}
	if m.segs[0].ID().Base == 0 && m.FirstDirty == 0 {
		return nil, nil
	}
	return nil, err
}

// readSnapshot returns a verified producer snapshot. If it is missing or damaged, the next Tick writes a new one from
// memory.
func (l *Log) readSnapshot(at int64) ([]byte, error) {
	b, err := vfs.ReadFile(l.o.FS, l.snapshotPath(at))
	if err == nil {
		_, err = pidmap.Decode(b, func(*pidmap.Producer) error { return nil })
	}
	if err == nil || scarce(err) || l.down.Load() != nil {
		return b, err
	}
	err = fmt.Errorf("%s: %w; a new snapshot is written within seconds", l.snapshotPath(at), err)
	l.fault("producer snapshot", err)
	l.chore.Lock()
	defer l.chore.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ck.spoiled, l.ck.wanted = true, true
	return nil, err
}

// read gives the first size bytes of a segment, each batch checked, again if it was: a copy may be all that is left.
func (m *Image) read(s *segment.Segment, size int64) io.Reader {
	defer m.l.rep.enterRead().leaveRead()
	if _, damaged := s.Unverified(); damaged == 0 {
		m.l.doubt(s)
	}
	r := segment.NewReader(s, s.ID().Base, size)
	r.Holes, r.Epoch = math.MaxInt64, math.MinInt32
	return &batches{s: s, r: r, l: m.l, path: path.Join(m.l.o.Dir, segment.Name(s.ID().Base, segment.LogSuffix))}
}

// batches is the bytes of a segment as an io.Reader.
type batches struct {
	s    *segment.Segment
	r    *segment.Reader
	l    *Log
	rest []byte
	path string
}

// Read implements io.Reader.
func (b *batches) Read(p []byte) (int, error) {
	if len(b.rest) == 0 {
		defer b.l.rep.enterRead().leaveRead()
		pos := b.r.Pos
		v, err := b.l.lists.next(b.s, b.r)
		if errors.Is(err, io.EOF) {
			return 0, io.EOF
		}
		if indexFault(err) || scarce(err) {
			return 0, b.l.readFailed(err)
		}
		if err != nil {
			return 0, &segment.CorruptError{Path: b.path, Pos: pos, Err: err}
		}
		b.rest = v
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}
