package plog

import (
	"math/bits"
	"runtime/debug"
	"sync"
	"time"

	"sekali/segment"
)

// A log with Options.Void offers what it appends, so that a round can put a copy into a write-ahead log instead of
// flushing the segment file. Only bytes of the active segment go that way, and only once its name and all segments
// before it are flushed: at most one file of a log is ever behind.

const (
	// StagedBytesMax is the most that a log has in a small round. To write so much twice is cheaper than a flush.
	StagedBytesMax = 128 << 10
	// offeredBytesMax is the most that a round offers of one log.
	offeredBytesMax = 1 << 20
	// lightLoadMax: while more bytes wait for a flush, no zeros are written ahead, and appends may be buffered.
	lightLoadMax = 1 << 20

	// bufferedBytesMax is the size of the segment.Buffers that all logs share. They lie outside the heap, and so take no
	// more than 1/bufferedShare of the heap's limit, if there is one.
	bufferedBytesMax, bufferedShare = 80 << 20, 8

	stageShift = 11 // of the smallest buffer
)

// stage is a copy of the last bytes of a log.
type stage struct{ b []byte }

// stagePools holds idle stages by capacity, each class twice the one before.
var stagePools [10]sync.Pool

func stageClass(n int) int { return bits.Len(uint(n-1) >> stageShift) }

// newStage returns an empty stage with capacity for n bytes, which are at most offeredBytesMax.
func newStage(n int) *stage {
	class := stageClass(n)
	if s, ok := stagePools[class].Get().(*stage); ok {
		return s
	}
	return &stage{make([]byte, 0, 1<<(stageShift+class))}
}

func (s *stage) free() {
	if s != nil {
		s.b = s.b[:0]
		stagePools[stageClass(cap(s.b))].Put(s)
	}
}

// staging is a log's state towards the write-ahead log; under Log.mu.
type staging struct {
	bytes  int64 // appended since the last round began
	voided bool  // the log's entries were voided since then: the next round flushes the file itself
	zeros  bool  // the last round flushed a few bytes in the file itself: zeros ahead pay

	seg  *segment.Segment // the last one that a round offered
	size int64            // its size then
	from int64            // while it is behind: the files are flushed below this offset
}

// behind reports whether the write-ahead log may hold the only durable copy of some bytes.
func (g *staging) behind() bool { return g.seg != nil && g.seg.Synced() < g.size }

// offer lets a round use the write-ahead log if the last appends are all that it has to make durable; under mu.
func (l *Log) offer(r *Round) {
	g := &l.staging
	whole := g.bytes > 0 && g.bytes <= offeredBytesMax && g.bytes == r.size-r.from && !g.voided
	if whole && len(r.sealed) == 0 && !r.dir {
		if !g.behind() {
			g.from = l.durable
		}
		r.offered, r.first = true, l.durable
		r.light = g.bytes <= StagedBytesMax && l.o.Load.Bytes.Load() <= lightLoadMax
		g.seg, g.size = r.seg, r.size
	}

	g.bytes, g.voided = 0, false
}

// Staged returns the bytes that the round has to make durable, with the base offset of their segment and their position
// in it. They are valid until EndSync. Without data the round needs Datasync.
func (r *Round) Staged() (base, pos int64, data []byte) {
	r.Stage()
	if r.staged == nil {
		return 0, 0, nil
	}
	return r.seg.ID().Base, r.from, r.staged.b
}

// Logged takes the place of Datasync: the staged bytes are durable in the write-ahead log, whose flush took so long.
func (r *Round) Logged(took time.Duration) { r.logged, r.took = true, took }

// chooseWrites expects the next round to go the way of this one; under mu. Zeros ahead pay where rounds flush a few
// bytes in the log's own file.
func (l *Log) chooseWrites(r *Round) {
	if r.from < r.size {
		l.staging.zeros = r.light && !r.logged
		l.active.Spare(l.Role().Follower)
		l.active.Buffer(l.bufferingPays(r))
	}

	l.active.ExpectFlush(l.staging.zeros)
	l.active.KeepFrom(l.from)
}

// bufferingPays reports whether appends like those of a round are worth a copy in memory: if rounds do not flush the
// log's own file, if it has a small part in a heavy load, or if the copy lets the write go past the page cache. A log
// that is a heavy load by itself would only delay its flush by the write from memory. Under mu.
func (l *Log) bufferingPays(r *Round) bool {
	smallPart := r.heavy && r.bytes <= lightLoadMax
	if r.logged || smallPart {
		return true
	}
	return !r.light && l.active.WouldWriteDirect(r.size-r.from)
}

// WriteDue reports whether the round's log has buffered enough for WriteBehind. Before EndSync.
func (r *Round) WriteDue() bool { return r.seg != nil && r.seg.WriteDue() }

// WriteBehind writes the buffered appends of a log whose rounds go through the write-ahead log. It makes nothing
// durable. Any goroutine. An error takes the log offline, and it comes back from the write-ahead log.
func WriteBehind(l *Log) {
	l.filing.Lock()
	defer l.filing.Unlock()
	s, _ := l.lagging()
	if s == nil {
		return
	}
	defer s.Unpin()

	if err := s.WriteBehind(); err != nil {
		_ = l.fail("flush", err) // reported, and returned to whoever asks next
	}
}

// writeBuffered writes the appends that the active segment has in memory; under mu. Errors: as those of Append.
func (l *Log) writeBuffered(op string) error {
	if err := l.active.WriteBuffered(); err != nil {
		return l.writeFailed(op, err)
	}
	return nil
}

// tickBuffered keeps the file of a log that has gone quiet from lagging, and frees the memory for others.
func (l *Log) tickBuffered() {
	l.mu.Lock()
	defer l.unlock()
	if l.down.Load() != nil {
		return
	}
	if err := l.active.WriteIdle(); err != nil {
		_ = l.writeFailed("append", err) // reported; after a full disk the next Tick tries again
	}
}

func newBuffers() *segment.Buffers {
	heapLimit := debug.SetMemoryLimit(-1) // a negative value only asks
	return segment.NewBuffers(int(min(bufferedBytesMax, heapLimit/bufferedShare)))
}

// LimitBuffers replaces the memory for buffered appends, before the first log is opened. Below 64 MiB, the writes from
// it shrink in proportion.
func (s *Shared) LimitBuffers(size int) { s.buffers = segment.NewBuffers(size) }

// Trim frees the memory for buffered appends that was not used since the last call.
func (s *Shared) Trim() { s.buffers.Trim() }

// BufferBytes returns how much memory for buffered appends is taken from the system.
func (s *Shared) BufferBytes() int { return s.buffers.Bytes() }

// filedEnd is the offset below which the segment files themselves are flushed; under mu.
func (l *Log) filedEnd() int64 {
	if l.staging.behind() {
		return min(l.staging.from, l.durable)
	}
	return l.durable
}

// lagging returns the segment that is behind, pinned, or nil, and the durable end.
func (l *Log) lagging() (*segment.Segment, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down.Load() != nil || !l.staging.behind() || !l.staging.seg.TryPin() {
		return nil, 0
	}
	return l.staging.seg, l.durable
}

// StartFiles begins write-back that SyncFiles will wait for: of n bytes, no more than most, from a position of the
// segment on. A next call can go on at to. An error takes the log offline.
func (l *Log) StartFiles(from, most int64) (to, n int64) {
	l.filing.Lock()
	defer l.filing.Unlock()
	s, _ := l.lagging()
	if s == nil {
		return from, 0
	}
	defer s.Unpin()

	from = max(from, s.Synced())
	n = max(min(most, s.Size()-from), 0)
	if err := s.StartWrite(from, from+n); err != nil {
		_ = l.fail("flush", err) // SyncFiles returns it
	}
	return from + n, n
}

// SyncFiles flushes the bytes that rounds have offered before the call in their segment file. Any goroutine. After an
// error the log is down (I15), and the write-ahead log may hold the only copy.
func (l *Log) SyncFiles() error {
	l.filing.Lock() // a cut comes through here first, and so cannot overlap the flush
	defer l.filing.Unlock()
	s, durable := l.lagging()
	if s == nil {
		return l.Err()
	}
	defer s.Unpin()

	if err := s.Sync(); err != nil {
		return l.fail("flush", err)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.staging.from = max(l.staging.from, durable)
	return nil
}

// voidEntries keeps a replay of the write-ahead log from undoing what the caller is about to remove or replace; chore
// is held.
func (l *Log) voidEntries() error {
	if l.o.Void == nil {
		return nil
	}
	if err := l.o.Void(l); err != nil {
		return err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.staging.voided = true
	if !l.staging.behind() {
		l.staging.seg = nil
	}
	return nil
}

// filedSnapshot is the newest producer snapshot at or below an offset that the flushed files reach; chore is held.
func (l *Log) filedSnapshot(offset int64) int64 {
	l.mu.Lock()
	behind, end := l.staging.behind(), l.filedEnd()
	l.mu.Unlock()
	if !behind {
		return offset
	}
	for i := len(l.ck.files) - 1; i >= 0; i-- {
		if at := l.ck.files[i]; at <= min(offset, end) {
			return at
		}
	}
	return -1
}
