// Package patch finds the damaged ranges in the segment files of one replica and writes the original batches back. It
// works on the files, so a copy whose log does not open can give and take batches too.
//
// Until compaction, a committed batch has the same bytes on every replica. Batches from another replica therefore fill
// a gap exactly, and are written in place: no position changes, and a crash in between leaves a smaller gap. Only
// giving a range up changes the size of a file, which needs the log closed.
package patch

import (
	"errors"
	"io/fs"
	"math"
	"path"
	"slices"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/segment"
)

// Files is the directory of one copy, with what is known about it from elsewhere.
type Files struct {
	FS          vfs.FS
	Dir         string
	Start, High int64 // the log start, and the offset below which everything is committed
	Compacted   bool  // there may be holes even if no plog.HolesFile says so
	Adopted     bool  // plog.Options.Gaps
	Undecided   bool  // the log is closed with segment.ErrUndecided, so there are gaps above High too
	Flushed     int64 // of an Undecided copy: no write below this offset is torn
	// EpochAt is that of the open log; nil while it is closed.
	EpochAt func(offset int64) int32
}

// Gap is a range of offsets that a copy should have and cannot read.
type Gap struct {
	First, Next int64
	// Short says that the files end in the gap: the copy may have had more than Next.
	Short bool
	// Doubt says that the gap is one batch that is sound but for its leader epoch, which may be right too.
	Doubt bool
	// Recent says that the gap lies above Files.High, and Torn that it looks like a write that a crash has interrupted.
	Recent, Torn bool

	base          int64  // of its file
	pos, to       int64  // the bytes that stand in its place
	tail          bool   // no batch follows in the file, which may grow
	last          bool   // nor in the log
	later         *int32 // unless it is Followed: the leader epoch of the next sound batch, in a later file
	fresh         bool   // the file has to be created
	sparse        bool   // compaction may have removed some of its batches
	before, after int32  // the leader epochs of the batches around it; -1: not known
	epochs        bool   // the epoch checkpoint has to be rebuilt
	kept          bool   // its bytes were copied aside
}

// Bytes is the size of what stands in the place of the batches.
func (g *Gap) Bytes() int64 { return max(g.to-g.pos, 0) }

// Closed reports whether no batch is missing any more.
func (g *Gap) Closed() bool { return g.First >= g.Next }

// Last reports whether the gap reaches the end of the log.
func (g *Gap) Last() bool { return g.last }

// Grows reports whether writing so many bytes into the gap takes more space on the disk.
func (g *Gap) Grows(n int) bool { return g.pos+int64(n) > g.to }

// Path names the file of a gap.
func (c *Files) Path(g *Gap) string { return c.path(g.base, segment.LogSuffix) }

func (c *Files) path(base int64, suffix string) string {
	return path.Join(c.Dir, segment.Name(base, suffix))
}

func (c *Files) bases() (bases []int64, err error) {
	names, err := c.FS.ReadDir(c.Dir)
	for _, name := range names {
		if base, suffix, ok := segment.ParseName(name); ok && suffix == segment.LogSuffix {
			bases = append(bases, base)
		}
	}
	return bases, err
}

// SizeAt returns the size of the file that holds an offset, or 0 if there is none.
func (c *Files) SizeAt(offset int64) (int64, error) {
	bases, err := c.bases()
	i := floor(bases, offset)
	if err != nil || i < 0 {
		return 0, err
	}
	info, err := c.FS.Stat(c.path(bases[i], segment.LogSuffix))
	return info.Size, err
}

// floor is the index of the last base at or below an offset, or -1.
func floor(bases []int64, offset int64) int {
	i, found := slices.BinarySearch(bases, offset)
	if found {
		return i
	}
	return i - 1
}

// holes reads what compaction has left. In doubt, all that is committed may be compacted.
func (c *Files) holes() plog.Holes {
	b, err := vfs.ReadFile(c.FS, path.Join(c.Dir, plog.HolesFile))
	if errors.Is(err, fs.ErrNotExist) && !c.Compacted {
		return plog.Holes{}
	}

	h, bad := plog.DecodeHoles(b)
	if err != nil || bad != nil {
		return plog.Holes{Below: c.High}
	}
	return h
}

// Within returns the gaps in a stretch that the open log has found damaged.
func (c *Files) Within(e *segment.DamageError) ([]*Gap, error) {
	base, _, _ := segment.ParseName(path.Base(e.Path))
	s, err := c.scan(base, e.Next, e.To)
	if err != nil {
		return nil, err
	}

	s.r.Pos, s.r.Next = e.Pos, e.First
	gaps, err := s.gaps()
	for _, g := range gaps {
		g.tail, g.fresh = false, false
		g.base = base
	}
	return gaps, errors.Join(err, s.close())
}

// Survey returns gaps of a closed copy, given the error for which it is closed. It reads the segment that the error
// names and the one before it: the next attempt to open the log shows whether there are more.
func (c *Files) Survey(cause error) (gaps []*Gap, err error) {
	name := blamed(cause)
	bases, err := c.bases()
	if err != nil || len(bases) == 0 || name == "" {
		return nil, err
	}

	// Whole files are missing at the start of the log.
	if bases[0] > c.Start {
		gaps = append(gaps, &Gap{First: c.Start, Next: bases[0], base: c.Start, tail: true, fresh: true,
			sparse: c.Start < c.holes().Below, before: -1, after: -1})
	}

	named, _, ok := segment.ParseName(path.Base(name))
	if !ok {
		named = math.MaxInt64
	}

	var s *scanner
	for i := max(floor(bases, named)-1, 0); i <= floor(bases, named); i++ {
		earlier := s
		s, err = c.scanAt(bases, i)
		if err != nil {
			return nil, err
		}
		if earlier != nil {
			s.r.Epoch = earlier.r.Epoch
		}
		if e, ok := errors.AsType[*plog.CorruptError](cause); ok && errors.Is(cause, plog.ErrEpochInDoubt) {
			s.doubted = e.End
		}

		found, err := s.gaps()
		if err = errors.Join(err, s.close()); err != nil {
			return nil, err
		}
		gaps = append(gaps, found...)
	}
	return gaps, nil
}

// Concerns reports whether an error says that batches are damaged or missing.
func Concerns(err error) bool { return blamed(err) != "" }

// blamed returns the file in which an error has found damage, or "".
func blamed(err error) string {
	if e, ok := errors.AsType[*plog.CorruptError](err); ok {
		return e.Path
	}
	if e, ok := errors.AsType[*segment.CorruptError](err); ok {
		return e.Path
	}
	if e, ok := errors.AsType[*segment.DamageError](err); ok {
		return e.Path
	}
	return ""
}

// Piece is what one copy has of a range. Without Data, Deleted or Resumes, the copy ends before it.
type Piece struct {
	Data    []byte // sound batches in a row, from the one that holds the first offset
	High    int64  // below it they are committed
	Dense   int64  // from this offset on nothing is compacted, and the base offsets are proven
	Deleted bool   // retention or compaction has removed the range
	Resumes int64  // above 0: the copy is damaged at the first offset too, up to this one
	Unsure  bool   // the copy seems to end before the range, but has to be healed further down before that is known
	Ends    bool   // the copy is cut at the first offset or below; without Keeps, Resumes is only a lower bound
	Keeps   bool   // the copy's log is closed, and it has sound or committed batches from the first offset on

	Shortened bool     // the copy has a bad batch in place of the range, or a recovery has cut it
	NodeEpoch int64    // of the node that has the copy; 0: its present start is not registered yet
	Borders   *Borders // of the range in that copy; nil: not asked for
}

// Read returns the batches of [first, next): at least one if it has that, and no more once they reach bytesMax.
func (c *Files) Read(first, next int64, bytesMax int) (Piece, error) {
	p := Piece{High: c.High}
	bases, err := c.bases()
	if err = vfs.IgnoreMissing(err); err != nil || len(bases) == 0 {
		return p, err
	}

	i := floor(bases, first)
	if i < 0 {
		p.Deleted = first < c.Start
		if !p.Deleted {
			p.Resumes = bases[0]
		}
		return p, nil
	}

	s, err := c.scanAt(bases, i)
	if err != nil {
		return p, err
	}
	s.seek(first)

	var from int64 // the position of Data
	take := func(pos int64, v batch.View) bool {
		if v.BaseOffset() >= next || len(p.Data) >= bytesMax {
			p.Deleted = len(p.Data) == 0
			return false
		}
		if v.LastOffset() >= first {
			from = pos - int64(len(p.Data))
			p.Data = append(p.Data, v...)
		}
		return true
	}

	g, err := s.walk(take)

	// Gaps that end before the range are passed over.
	for g != nil && g.Next <= first {
		p.Data = nil
		p.Unsure = g.last && !g.Torn
		p.Shortened = g.last
		g, err = s.walk(take)
	}
	if g != nil && !g.fresh { // it may begin with the batch that was taken last
		p.Data = p.Data[:max(min(g.pos-from, int64(len(p.Data))), 0)]
	}

	// The range begins in a gap: say where this copy resumes, and whether it has anything behind the gap.
	if g != nil && len(p.Data) == 0 && !g.Torn {
		err = errors.Join(err, c.lookBehind(g, bases, i))
		p.Resumes = g.Next
		p.Ends = g.Recent && !g.Inner()
		p.Keeps = g.Inner() || (!g.Recent && !g.Short)
	}
	p.Shortened = p.Shortened || (g != nil && len(p.Data) == 0)
	p.Keeps = c.EpochAt == nil && (p.Keeps || len(p.Data) > 0)

	p.Dense = c.holes().Below // last: compaction raises it before it replaces a file
	if h := s.unproven; h != nil && len(p.Data) > 0 && batch.View(p.Data).BaseOffset() == h.BaseOffset() {
		p.Dense = max(p.Dense, h.LastOffset()+1) // so only a copy that recognizes the batch takes it
	}
	return p, errors.Join(err, s.close())
}
