package recycle

import (
	"errors"
	"io"
	iofs "io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

const (
	// Lifetime bounds how long the bytes of a deleted segment stay in a file that is kept. The file waits for half of it
	// at the most, and only in a log that has begun two segments within that time.
	Lifetime = 10 * time.Minute
	// sealTime is left of it for the seal that follows a roll.
	sealTime = time.Minute

	// sparesMax is the most files that wait in one log. Retention often deletes more than one at a time.
	sparesMax = 2

	// Files are kept while all of them take at most a keepShare of the free space, and go when they take a dropShare.
	keepShare, dropShare = 4, 2
)

// Pool is what the logs of one disk share. Any goroutine may use it. With a nil Pool nothing is recycled.
type Pool struct {
	FS    vfs.FS
	Clock clock.Clock
	Rand  io.Reader // source of keys
	// Begin is called before a log's first file is recycled. If it fails, the file is removed.
	Begin func() error

	held atomic.Int64 // bytes of the files that wait, or that are not finished

	mu   sync.Mutex
	logs map[*Spares]struct{} // that have kept a file
	open map[*File]struct{}   // that are not finished
}

// For returns the spares of a log that is being opened. Its directory is settled.
func (p *Pool) For(dir string) *Spares {
	if p == nil {
		return nil
	}
	return &Spares{pool: p, dir: dir, began: [2]time.Duration{-Lifetime, -Lifetime}}
}

// Release removes all files that wait, and reports whether there were any.
func (p *Pool) Release() (some bool) {
	if p == nil || p.held.Load() == 0 {
		return false
	}

	p.mu.Lock()
	logs := slices.Collect(maps.Keys(p.logs))
	p.mu.Unlock()
	for _, s := range logs {
		some = s.discard(func(*spare) bool { return true }) || some
	}
	return some
}

// Settle is the function of that name for the directory of a log that may have failed and not be closed yet. Its last
// flush or a reader could otherwise still write a trailer.
func (p *Pool) Settle(fs vfs.FS, dir string) ([]Torn, error) {
	if p != nil {
		p.mu.Lock()
		open := slices.Collect(maps.Keys(p.open))
		p.mu.Unlock()
		for _, f := range open {
			if path.Dir(f.name) == path.Clean(dir) {
				f.fence()
			}
		}
	}
	return Settle(fs, dir)
}

// exceeds reports whether the held files and so many more bytes take more than a share of the free space.
func (p *Pool) exceeds(dir string, more, share int64) bool {
	_, usable, err := p.FS.Free(dir)
	return err != nil || p.held.Load()+more > usable/share
}

// Spares holds the deleted segment files of one log until its next segments take them over. They keep the names that
// the log gave them for their removal, so every start removes them. A nil Spares holds none.
type Spares struct {
	pool *Pool
	dir  string

	preparing sync.Mutex // held over Tick; before mu
	key       uint64     // 0 until it is durable; stored under both

	mu      sync.Mutex
	closed  bool
	below   int64            // only segments below this offset are kept
	began   [2]time.Duration // when the last two segments began, the later one first
	waiting []*spare
	active  *spare // the log's last segment, if it is recycled
}

// spare is a file that is kept.
type spare struct {
	name    string
	trailer int64 // its position
	deleted time.Duration
	ready   bool        // it has a durable trailer without appends
	counted atomic.Bool // in Pool.held
	file    *File       // once it is taken and open
}

func (f *spare) empty() bool {
	if f.file == nil {
		return true
	}
	size, err := f.file.Size()
	return size == 0 && err == nil
}

func (p *Pool) uncount(f *spare) {
	if f.counted.Swap(false) {
		p.held.Add(-f.trailer)
	}
}

// Expire says that the log starts at an offset, before it removes the segments below. Only such files are recycled:
// their batches have lower offsets than any that will follow, which still stops a scan if the trailer is lost.
func (s *Spares) Expire(below int64) {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.below = below
	}
}

// Wrap returns the file system for segments of a size. Removing one may keep its file, and creating one may return a
// *File.
func (s *Spares) Wrap(fs vfs.FS, segmentBytes int64) vfs.FS {
	if s == nil {
		return fs
	}
	return &segmentFS{fs, s, segmentBytes}
}

type segmentFS struct {
	vfs.FS
	spares *Spares
	size   int64
}

// Remove implements vfs.FS.
func (w *segmentFS) Remove(name string) error {
	if w.spares.keep(name, w.size) {
		return nil
	}
	return w.FS.Remove(name)
}

// OpenFile implements vfs.FS.
func (w *segmentFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	if flag == os.O_RDWR|os.O_CREATE && strings.HasSuffix(name, logSuffix) {
		if f, err := w.spares.take(name, w.size); f != nil || err != nil {
			return f, err
		}
	}
	return w.FS.OpenFile(name, flag, perm)
}

// keep takes a file in the place of its removal, if it is a full segment of a busy log.
func (s *Spares) keep(name string, segmentBytes int64) bool {
	digits, _, isLog := strings.Cut(path.Base(name), logSuffix+".")
	base, err := strconv.ParseInt(digits, 10, 64)
	if !isLog || err != nil {
		return false
	}

	p, f := s.pool, &spare{name: name, trailer: padded(segmentBytes), deleted: s.pool.Clock.Mono()}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || base >= s.below || len(s.waiting) >= sparesMax || f.deleted-s.began[1] >= Lifetime/2 {
		return false
	}

	st, err := p.FS.Stat(name)
	if err != nil || st.Size > segmentBytes || st.Size < segmentBytes/2 || p.exceeds(s.dir, f.trailer, keepShare) {
		return false
	}

	f.counted.Store(true)
	p.held.Add(f.trailer)
	s.waiting = append(s.waiting, f)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.logs == nil {
		p.logs, p.open = map[*Spares]struct{}{}, map[*File]struct{}{}
	}
	p.logs[s] = struct{}{}
	return true
}

// take gives the name of a new segment to a file that is ready. It returns nil if there is none. It flushes nothing.
func (s *Spares) take(name string, segmentBytes int64) (vfs.File, error) {
	p := s.pool
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := s.active; last != nil && last.name == name && last.empty() {
		// The log tries again to begin that segment, and expects what the last try has left to be empty.
		if err := vfs.IgnoreMissing(p.FS.Remove(name)); err != nil {
			return nil, err
		}
	}

	s.active = nil
	s.began = [2]time.Duration{p.Clock.Mono(), s.began[0]}

	i := slices.IndexFunc(s.waiting, func(f *spare) bool { return f.ready && f.trailer == padded(segmentBytes) })
	if i < 0 {
		return nil, nil
	}

	f := s.waiting[i]
	if _, err := p.FS.Stat(name); !errors.Is(err, iofs.ErrNotExist) || p.FS.Rename(f.name, name) != nil {
		return nil, nil // a new file serves as well, or meets the same error
	}
	s.waiting = slices.Delete(s.waiting, i, i+1)
	s.active = f
	f.name = name

	raw, err := p.FS.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		p.uncount(f)
		return nil, err
	}

	f.file = &File{File: raw, fs: p.FS, name: name, trailer: f.trailer, open: entry{key: s.key}}
	f.file.release = func() {
		p.uncount(f)
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.open, f.file)
	}
	f.file.sum.ResetWithSeed(s.key)

	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[f.file] = struct{}{}
	return f.file, nil
}

// Tick prepares the files that wait, and removes those that have waited too long or whose space is wanted. roll asks
// the log to begin a new segment, so that the present one is sealed and loses its old bytes. Tick flushes.
func (s *Spares) Tick() (roll bool) {
	if s == nil {
		return false
	}

	s.preparing.Lock()
	defer s.preparing.Unlock()
	s.mu.Lock()
	active, waiting := s.active, slices.Clone(s.waiting)
	s.mu.Unlock()
	if active == nil && len(waiting) == 0 {
		return false
	}

	now, short := s.pool.Clock.Mono(), s.pool.exceeds(s.dir, 0, dropShare)
	for _, f := range waiting {
		s.mu.Lock()
		ready, name := f.ready, f.name
		s.mu.Unlock()
		// A file that cannot be prepared is removed, as it would have been. The log's own writes report a bad disk.
		if short || now-f.deleted >= Lifetime/2 || (!ready && s.prepare(f, name) != nil) {
			s.discard(func(other *spare) bool { return other == f })
		}
	}

	roll = active != nil && active.counted.Load() && (short || now-active.deleted >= Lifetime-sealTime)
	if roll && active.empty() {
		_ = active.file.Finish() // or the roll, which removes an empty file, would free its blocks under the log's lock
	}
	return roll
}

var errShared = errors.New("the file has another name or reader")

// prepare gives a file its trailer.
func (s *Spares) prepare(f *spare, name string) (err error) {
	fs := s.pool.FS
	raw, err := fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, raw.Close())
		s.mu.Lock()
		defer s.mu.Unlock()
		f.ready = err == nil
	}()

	if !vfs.Unshared(raw) { // a hard link of a backup, or a copy that is under way, would get the new bytes
		return errShared
	}

	// The file must not return under its old name once it has changed.
	if err := errors.Join(s.makeKey(), fs.SyncDir(s.dir)); err != nil {
		return err
	}
	if err := raw.Allocate(f.trailer + blockLen); err != nil {
		return err
	}
	if !vfs.Reserved(fs, s.dir, raw) { // appends count on the blocks
		return errors.ErrUnsupported
	}

	var trailer [blockLen]byte
	for slot := range slots {
		(&entry{key: s.key}).encode((*[slotLen]byte)(trailer[slot*slotLen:]))
	}
	if err := errors.Join(write(raw, zeros[:blockLen], 0), write(raw, trailer[:], f.trailer)); err != nil {
		return err
	}
	return raw.Datasync()
}

func (s *Spares) makeKey() error {
	if s.key != 0 {
		return nil
	}

	var random [8]byte
	if _, err := io.ReadFull(s.pool.Rand, random[:]); err != nil {
		return err
	}
	if err := s.pool.Begin(); err != nil {
		return err
	}

	key := be.Uint64(random[:]) | 1 // never 0, which means no key
	if err := create(s.pool.FS, path.Join(s.dir, keyName(key))); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.key = key
	return nil
}

// discard removes the chosen files that wait, and reports whether there were any.
func (s *Spares) discard(chosen func(*spare) bool) bool {
	var gone []*spare
	s.mu.Lock()
	s.waiting = slices.DeleteFunc(s.waiting, func(f *spare) bool {
		if !chosen(f) {
			return false
		}
		gone = append(gone, f)
		return true
	})
	s.mu.Unlock()

	for _, f := range gone {
		_ = s.pool.FS.Remove(f.name) // otherwise the next start does
		s.pool.uncount(f)
	}
	return len(gone) > 0
}

// Close removes the files that wait, and keeps no more.
func (s *Spares) Close() {
	if s == nil {
		return
	}

	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.discard(func(*spare) bool { return true })

	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	delete(s.pool.logs, s)
}
