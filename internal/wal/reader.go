package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"math"
	"os"
	"path"
	"slices"

	"sekali/internal/vfs"
)

// surveyBytes is how much of the ring file is searched for headers at a time.
const surveyBytes = 1 << 20

// Reader reads a ring. Only Replay writes, and never to the ring.
type Reader struct {
	Control
	fs    vfs.FS
	dir   string
	until uint64 // rounds from this number on are skipped
}

// Open reads the control file of a data directory. The error wraps fs.ErrNotExist if there is none, or ErrDamaged.
func Open(fs vfs.FS, dir string) (*Reader, error) {
	name := path.Join(dir, ControlFile)
	b, err := vfs.ReadFileMax(fs, name, 64<<20)
	if errors.Is(err, io.ErrShortBuffer) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, err
	}
	c, err := DecodeControl(b)
	if err != nil {
		return nil, fmt.Errorf("%w: %s cannot be decoded", err, name)
	}
	return &Reader{Control: c, fs: fs, dir: dir, until: math.MaxUint64}, nil
}

// Damage is a run of rounds that were flushed, as a later round proves, and cannot be read.
type Damage struct {
	From, To uint64 // their numbers, To exclusive
	Pos      int64  // where they begin in RingFile, as far as that is known
	Named    bool   // their table is whole: Scan reports the entries, without data
}

// String describes the damage.
func (d Damage) String() string {
	if d.To == d.From+1 {
		return fmt.Sprintf("round %d at byte %d is damaged", d.From, d.Pos)
	}
	return fmt.Sprintf("rounds %d to %d from byte %d on are damaged", d.From, d.To-1, d.Pos)
}

// Report is what a Scan found.
type Report struct {
	Rounds, Entries int   // that are whole and count
	Bytes           int64 // of the data of those entries
	Torn            bool  // the last round is incomplete; it was not acknowledged and is skipped
	Damage          []Damage

	next uint64 // above every round
}

// located is a round whose header is whole.
type located struct {
	header
	pos int64
}

// Scan calls fn with every entry that counts, in the order in which they were written. Data is valid during the call.
// Errors: that of fn, of the file system, or ErrDamaged.
func (r *Reader) Scan(fn func(Entry) error) (rep Report, err error) {
	if rep.next = r.Tail; r.Size == 0 {
		return rep, nil
	}
	name := path.Join(r.dir, RingFile)
	f, err := r.fs.OpenFile(name, os.O_RDONLY, 0)
	if errors.Is(err, iofs.ErrNotExist) {
		err = fmt.Errorf("%w: %s is missing", ErrDamaged, name)
	}
	if err != nil {
		return rep, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	rounds, err := r.survey(f)
	if err != nil {
		return rep, err
	}
	var b []byte
	var entries []Entry
	behind := int64(0) // the round before
	for i, h := range rounds {
		if h.seq > rep.next {
			rep.Damage = append(rep.Damage, Damage{From: rep.next, To: h.seq, Pos: behind})
		}
		rep.next, behind = h.seq+1, h.pos+padded(h.length())
		b = slices.Grow(b[:0], int(h.length()))[:h.length()]
		n, err := f.ReadAt(b, h.pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return rep, err
		}
		var whole bool
		switch entries, whole = decodeEntries(entries[:0], &h, b[:n]); {
		case whole:
			rep.Rounds++
		case i == len(rounds)-1:
			rep.Torn = true
			continue
		default:
			rep.Damage = append(rep.Damage, Damage{From: h.seq, To: h.seq + 1, Pos: h.pos, Named: len(entries) > 0})
		}
		if err := r.report(&rep, entries, fn); err != nil {
			return rep, err
		}
	}
	return rep, nil
}

func (r *Reader) report(rep *Report, entries []Entry, fn func(Entry) error) error {
	for _, e := range entries {
		if e.Seq < r.Voids[e.Key] {
			continue
		}
		if e.Data != nil {
			rep.Entries++
			rep.Bytes += int64(len(e.Data))
		}
		if err := fn(e); err != nil {
			return err
		}
	}
	return nil
}

// survey searches the whole file for the rounds from the tail on, so that damage cannot hide those behind it, and sorts
// them by number.
func (r *Reader) survey(f vfs.File) (rounds []located, err error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size < BlockBytes {
		return nil, fmt.Errorf("%w: %s is cut to %d bytes", ErrDamaged, path.Join(r.dir, RingFile), size)
	}
	size = min(size, r.Size)
	b := make([]byte, min(size, surveyBytes))
	for pos := int64(0); pos < size; {
		n, err := f.ReadAt(b, pos)
		if err != nil && (n == 0 || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		at := int64(0)
		for at < int64(n) {
			h, ok := decodeHeader(b[at:n], r.Salt)
			if !ok || h.seq < r.Tail || h.seq >= r.until {
				at += BlockBytes // a round of the lap before may be partly overwritten: its length says nothing
				continue
			}
			rounds = append(rounds, located{h, pos + at})
			at += padded(h.length())
		}
		pos += at
	}
	slices.SortStableFunc(rounds, func(a, b located) int { return cmp.Compare(a.seq, b.seq) })
	return slices.CompactFunc(rounds, func(a, b located) bool { return a.seq == b.seq }), nil
}
