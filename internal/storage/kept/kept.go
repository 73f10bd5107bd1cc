// Package kept saves records that a log is about to lose to another history, and finds them again.
//
// They go into a directory beside the partition's, so they outlive the replica. Its name ends in -stray, which every
// release leaves alone. It holds the batches as .log files, and a note that says what they are. Only an operator
// removes it.
package kept

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/segment"
)

const (
	// NoteFile holds Records as JSON.
	NoteFile = "sekali.overridden"

	pieceBytes = 256 << 10
	nameMax    = 255
)

// Kind is why a directory exists.
type Kind string

// The kinds.
const (
	Overridden Kind = ""           // another history has taken the records' offsets
	Unverified Kind = "unverified" // the bucket should have the records, but nobody has read them back
	Lost       Kind = "lost"       // there is only the note: the last copy has lost the records
)

// Records describes what one directory keeps.
type Records struct {
	Kind      Kind   `json:"kind,omitzero"`
	Partition string `json:"partition"` // as topic-number
	First     int64  `json:"first"`
	Last      int64  `json:"last"`      // of what can be read; of Lost ones below First if it is not known
	Committed int64  `json:"committed"` // the offsets below it were acknowledged; the others may have been
	Bytes     int64  `json:"bytes"`
	Cause     string `json:"cause"` // such as "an unclean election"
	// Undecided says that the leader may have some or all of them, so that sending them again could double them.
	Undecided bool   `json:"undecided,omitzero"`
	Dir       string `json:"-"`
}

// FirstFile is the file in which the records begin.
func (r Records) FirstFile() string {
	return path.Join(r.Dir, segment.Name(r.First, segment.LogSuffix))
}

// Read returns the note of a directory.
func Read(fs vfs.FS, dir string) (Records, error) {
	r := Records{Dir: dir}
	text, err := vfs.ReadFile(fs, path.Join(dir, NoteFile))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

// Order says what Save keeps: the batches of a partition, from the first one that Lost accepts to the end, or
// up to Below.
type Order struct {
	FS  vfs.FS
	Dir string // the partition's; its files hold all that the log does, and nothing is appended meanwhile

	From  int64                              // no batch that ends below it is lost
	Lost  func(epoch int32, last int64) bool // by a batch's leader epoch and last offset; nil: every one
	Sure  int64                              // Lost only guesses if it accepts the first batch, below Sure
	Below int64                              // if positive, no batch that begins here or later is kept

	Kind      Kind
	Committed int64
	Cause     string
	MayGrow   func() error // whether the disk has room
}

// piece is the bytes [pos, end) of a segment, which begin at an offset.
type piece struct {
	file            string
	first, pos, end int64
}

// Save returns once the records are durable, with a zero result if there are none. It goes by the files alone, so the
// log may be closed or damaged. The same records are not saved twice.
func Save(o Order) (Records, error) {
	s := search{Order: o}
	if err := s.run(); err != nil || len(s.pieces) == 0 {
		return Records{}, err
	}

	r := Records{Kind: o.Kind, First: s.pieces[0].first, Committed: o.Committed, Cause: o.Cause}
	r.Last = max(s.last, r.First)
	r.Undecided = s.guessed || (s.whole && r.First < o.Sure)
	for _, p := range s.pieces {
		r.Bytes += p.end - p.pos
	}
	return s.store(r)
}

// SaveUnverified is Save for the offsets [from, below) of a tiered log that is about to leave them to the bucket.
func SaveUnverified(fs vfs.FS, dir string, from, below int64, mayGrow func() error) (Records, error) {
	if below <= from {
		return Records{}, nil
	}
	return Save(Order{FS: fs, Dir: dir, From: from, Below: below, Kind: Unverified, Committed: below, MayGrow: mayGrow})
}

// NoteLoss durably notes that the partition in a directory has lost the offsets [first, next), and perhaps later ones.
func NoteLoss(fs vfs.FS, dir string, first, next int64) (Records, error) {
	s := search{Order: Order{FS: fs, Dir: dir}}
	return s.store(Records{Kind: Lost, First: first, Last: next - 1})
}

// store writes the directory, unless it exists.
func (s *search) store(r Records) (Records, error) {
	o := &s.Order
	r.Partition = path.Base(o.Dir)
	id := sha256.Sum256(fmt.Append(s.head[:], r.Kind, r.Partition, r.First, r.Last, r.Bytes))
	r.Dir = sibling(o.Dir, id[:16], "-stray")

	if done, err := vfs.Exists(o.FS, r.Dir); err != nil {
		return Records{}, err
	} else if !done {
		staged := sibling(o.Dir, id[:16], "-future") // which the next start of a cluster node removes
		if err := s.write(staged, r); err != nil {
			return Records{}, errors.Join(err, vfs.RemoveAll(o.FS, staged))
		}
	}
	return r, o.FS.SyncDir(path.Dir(o.Dir))
}

// sibling names a directory as the store does those that it moves aside.
func sibling(dir string, id []byte, suffix string) string {
	name := path.Base(dir)
	dash := strings.LastIndexByte(name, '-')
	tail := fmt.Sprintf("%s.%x%s", name[dash:], id, suffix)
	return path.Join(path.Dir(dir), name[:min(dash, nameMax-len(tail))]+tail)
}

// search finds the lost batches.
type search struct {
	Order
	pieces []piece
	head   [batch.HeaderLen]byte // of the first one
	last   int64                 // the last offset of the latest batch that was read, and its epoch
	epoch  int32

	whole   bool // the first piece begins with the first batch of the copy
	guessed bool // the first piece begins with damaged bytes, which may be older than the loss
}

// run looks through the segment files that may have lost offsets, oldest first, and collects the pieces to keep.
func (s *search) run() error {
	names, err := s.FS.ReadDir(s.Dir)
	var bases []int64
	for _, name := range names {
		base, _ := strconv.ParseInt(strings.TrimSuffix(name, segment.LogSuffix), 10, 64)
		if name == segment.Name(base, segment.LogSuffix) {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)

	err = vfs.IgnoreMissing(err)
	for i := 0; i < len(bases) && err == nil && !s.beyond(bases[i]); i++ {
		next := int64(math.MaxInt64)
		if i+1 < len(bases) {
			next = bases[i+1]
		}
		if next > s.From {
			err = s.segment(bases[i], next)
			fromStart := i == 0 && len(s.pieces) > 0 && s.pieces[0].pos == 0
			s.whole = s.whole || fromStart
		}
	}
	return err
}

func (s *search) beyond(base int64) bool { return s.Below > 0 && base >= s.Below }

// lost reports whether the batch that ends at last is to be kept. All that follow a lost one are.
func (s *search) lost(last int64) bool {
	if len(s.pieces) > 0 {
		return true
	}
	return last >= s.From && (s.Lost == nil || s.Lost(s.epoch, last))
}

// segment looks through the file that has the offsets [base, next).
func (s *search) segment(base, next int64) (err error) {
	p := piece{file: path.Join(s.Dir, segment.Name(base, segment.LogSuffix)), pos: -1}
	f, err := s.FS.OpenFile(p.file, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return err
	}

	r := segment.NewReader(f, base, size)
	r.Holes = math.MaxInt64
	r.Epoch = math.MinInt32
	r.Ahead = true

	// The length and offsets of a batch that fails its checksum may be wrong, so it goes with the batch behind it.
	var sound struct{ pos, next int64 }
	for sound.next = base; p.end < size; {
		first, last := sound.next, next-1
		h, bad := r.Skip()
		ended := errors.Is(bad, io.EOF) || (bad == nil && s.beyond(h.BaseOffset()))
		if ended && sound.pos == p.end {
			break
		}

		if errors.Is(bad, segment.ErrChecksum) {
			h = make(batch.View, batch.HeaderLen)
			_, bad = f.ReadAt(h, r.Pos)
			r.Pos += 12 + int64(binary.BigEndian.Uint32(h[8:]))
			if bad == nil && r.Pos < size {
				p.end = r.Pos
				continue
			}
			bad = segment.ErrChecksum
		}

		end := size // behind a bad header nothing tells the batches apart, so all count as lost if the last may be
		if bad == nil {
			last, end = h.LastOffset(), r.Pos
			s.epoch, s.last = h.LeaderEpoch(), h.LastOffset()
		}
		if bad == nil && sound.pos == p.end {
			first = h.BaseOffset()
		}

		if p.pos < 0 && s.lost(last) {
			p.first, p.pos = first, sound.pos
			if len(s.pieces) == 0 {
				copy(s.head[:], h)
				s.guessed = bad != nil || sound.pos != p.end
			}
		}

		p.end = end
		sound.pos, sound.next = end, r.Next
	}

	if p.pos >= 0 {
		s.pieces = append(s.pieces, p)
	}
	return nil
}

// write fills the staged directory and renames it, so that r.Dir exists only when it is complete.
func (s *search) write(staged string, r Records) error {
	if err := s.FS.MkdirAll(staged, 0o755); err != nil {
		return err
	}

	for _, p := range s.pieces {
		if err := s.copy(p, path.Join(staged, segment.Name(p.first, segment.LogSuffix))); err != nil {
			return err
		}
	}

	note, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(s.FS, staged, NoteFile, append(note, '\n')); err != nil { // flushes the directory too
		return err
	}
	return s.FS.Rename(staged, r.Dir)
}

func (s *search) copy(p piece, name string) (err error) {
	from, err := s.FS.OpenFile(p.file, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()

	to, err := s.FS.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()

	buffer := make([]byte, min(pieceBytes, p.end-p.pos))
	for at := p.pos; at < p.end; at += pieceBytes {
		b := buffer[:min(pieceBytes, p.end-at)]
		if _, err := io.ReadFull(io.NewSectionReader(from, at, p.end-at), b); err != nil {
			return err
		}
		if err := s.MayGrow(); err != nil {
			return err
		}
		if _, err := to.WriteAt(b, at-p.pos); err != nil {
			return err
		}
	}
	return to.Datasync()
}
