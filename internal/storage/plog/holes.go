package plog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"

	ckpt "sekali/internal/storage/checkpoint"
	"sekali/internal/vfs"
	"sekali/segment"
)

// HolesFile is the name of what tells a batch that compaction removed from one that was lost. A log of ours that was
// never compacted needs no such file, and Kafka does not look at it.
const HolesFile = "sekali.holes"

// Holes is the content of a HolesFile. From offset Below on, each batch begins where the one before it ends. Below it
// offsets cannot show that a batch is missing, so the size of its segment does.
type Holes struct {
	Below int64
	Sizes []SegmentSize
}

// SegmentSize says that the segment with the offsets [Base, End) holds at least Bytes of batches, for as long as End
// lies above the log start.
type SegmentSize struct{ Base, End, Bytes int64 }

// ErrShrunk: a segment is smaller than HolesFile says, or is not there. Which of its batches are lost is not known.
var ErrShrunk = errors.New("plog: batches that compaction had left are missing")

var errHoles = errors.New("plog: the record of what compaction has left is damaged")

// Encode returns the bytes of the file.
func (h Holes) Encode() []byte {
	return ckpt.Encode(append([]SegmentSize{{End: h.Below}}, h.Sizes...), func(b []byte, s SegmentSize) []byte {
		return fmt.Appendf(b, "%d %d %d", s.Base, s.End, s.Bytes)
	})
}

// DecodeHoles reads what Encode wrote. Anything else is an error, a text without its checksum too.
func DecodeHoles(b []byte) (Holes, error) {
	lines, fault := ckpt.Parse(b, 3)
	if fault != nil || len(lines) == 0 {
		return Holes{}, errHoles
	}
	list := make([]SegmentSize, len(lines))
	for i, line := range lines {
		text := strings.Join(line.Fields, " ")
		if _, err := fmt.Sscanf(text, "%d %d %d", &list[i].Base, &list[i].End, &list[i].Bytes); err != nil {
			return Holes{}, errHoles
		}
	}
	h := Holes{Below: list[0].End, Sizes: list[1:]}
	if !bytes.Equal(b, h.Encode()) {
		return Holes{}, errHoles
	}
	return h, nil
}

// Outdated reports whether compaction has come further than h knows, given the first dirty offset: the file is an old
// copy, or a program that does not keep it has compacted since. A first dirty offset of 1 says only that there may be
// holes.
func (h Holes) Outdated(firstDirty int64) bool { return firstDirty > max(h.Below, 1) }

// holesOf describes full segments as they are.
func holesOf(full []*segment.Segment, below int64) Holes {
	h := Holes{Below: below}
	for _, s := range full {
		if s.ID().Base < below && s.Size() > 0 {
			h.Sizes = append(h.Sizes, SegmentSize{s.ID().Base, s.NextOffset(), s.Size()})
		}
	}
	return h
}

// holesNow describes the log, with holes allowed below an offset at least. It leaves out the segments that a power cut
// may still shorten.
func (l *Log) holesNow(below int64) Holes {
	l.mu.Lock()
	segs, n := l.segs, 0 // never changed in place
	for n+1 < len(segs) && segs[n].NextOffset() <= l.filedEnd() && !slices.Contains(l.unsynced, segs[n]) {
		n++
	}
	l.mu.Unlock()
	return holesOf(segs[:n], max(below, l.holes.Load()))
}

// storeHoles makes h durable. After an error the file may be the old one or the new one. chore is held.
func (l *Log) storeHoles(h Holes) error {
	if err := vfs.WriteFileAtomic(l.o.FS, l.o.Dir, HolesFile, h.Encode()); err != nil {
		return err
	}
	l.holes.Store(h.Below)
	return nil
}

// allowHoles makes durable that there may be holes below an offset. chore is not held.
func (l *Log) allowHoles(below int64) error {
	l.chore.Lock()
	defer l.chore.Unlock()
	if err := l.Err(); err != nil || below <= l.holes.Load() {
		return err
	}
	return l.storeHoles(l.holesNow(below))
}

// allowSwap makes the file true of the segments from, and of the one that takes their place: a crash may leave either.
// chore is held.
func (l *Log) allowSwap(to *segment.Segment, from []*segment.Segment) error {
	base, end := to.ID().Base, from[len(from)-1].NextOffset()
	h := l.holesNow(end)
	h.Sizes = slices.DeleteFunc(h.Sizes, func(s SegmentSize) bool { return s.Base > base && s.Base < end })
	for i, s := range h.Sizes {
		if s.Base == base {
			h.Sizes[i].Bytes = min(s.Bytes, to.Size())
		}
	}
	return l.storeHoles(h)
}

// allowCut takes back the sizes of the segments that a cut at an offset shortens or removes. chore is held.
func (l *Log) allowCut(offset int64) error {
	h := l.holesNow(0)
	if h.Below == 0 {
		return nil
	}
	h.Sizes = slices.DeleteFunc(h.Sizes, func(s SegmentSize) bool { return s.End > offset })
	return l.storeHoles(h)
}

// readHoles learns what compaction has left. Without a file to go by, a log that anybody may have compacted is taken as
// it is. One that cannot be used goes for good: the next start might believe it.
func (r *recovery) readHoles() error {
	if r.o.FirstDirty > 0 || r.o.Config.Compact && (r.o.Adopt || r.o.Gaps) {
		r.left.Below = math.MaxInt64
	}
	name := path.Join(r.o.Dir, HolesFile)
	b, err := readHead(r.o.FS, name, checkpointMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var h Holes
	if err == nil {
		h, err = DecodeHoles(b)
	}
	if err != nil {
		r.l.fault("index", fmt.Errorf("%s: %w", name, err))
	} else if !r.o.Adopt && !h.Outdated(r.o.FirstDirty) {
		r.left = h
		return nil
	}
	r.left.Below = math.MaxInt64
	return errors.Join(gone(r.o.FS.Remove(name)), r.o.FS.SyncDir(r.o.Dir))
}

// sizesAgree holds the segments that were opened against the sizes that compaction left them with.
func (r *recovery) sizesAgree() error {
	sizes := map[int64]int64{}
	for _, s := range r.segs {
		sizes[s.ID().Base] = s.Size()
	}
	for _, s := range r.left.Sizes {
		if s.End > r.start && sizes[s.Base] < s.Bytes {
			return &CorruptError{
				Dir: r.o.Dir, End: s.Base, Mark: r.mark, Err: ErrShrunk, HelpCommand: r.help(),
				Path: path.Join(r.o.Dir, segment.Name(s.Base, segment.LogSuffix)), Pos: sizes[s.Base],
			}
		}
	}
	return nil
}

// beginHoles brings the file up to what the start has found: whatever is appended from now on has no holes. If that
// fails, as on a full disk, what is there stays true, and compaction changes nothing before it has written the file.
func (l *Log) beginHoles(r *recovery) {
	l.holes.Store(min(r.left.Below, l.end.Load()))
	if l.rep != nil { // nothing uncommitted was ever compacted
		l.holes.Store(min(r.left.Below, l.lim.high.Load()))
	}
	if h := l.holesNow(0); h.Below != r.left.Below || !slices.Equal(h.Sizes, r.left.Sizes) {
		if err := l.storeHoles(h); err != nil {
			l.fault("index", err)
		}
	}
}
