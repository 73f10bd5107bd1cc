package wal

import (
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

// Reader reads a ring. It searches the file once, so it does not see later rounds.
type Reader struct {
	Control
	fs    vfs.FS
	dir   string
	until uint64 // rounds from this number on are skipped

	layout *layout // nil before the first Scan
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

// Damage is a run of rounds that were flushed, as a later round or a seal proves, and cannot be read.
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
	Torn            *Torn // the last round, if it is skipped
	Lacks           int64 // bytes that were cut off the end of the file, with any number of rounds
	Damage          []Damage

	next uint64 // above every round
}

// Scan calls fn with every entry that counts, in the order in which they were written. Data is valid during the call.
// Errors: that of fn, of the file system, or ErrDamaged.
func (r *Reader) Scan(fn func(Entry) error) (rep Report, err error) {
	rep.next = r.Tail
	if r.Size == 0 {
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

	if r.layout == nil {
		found, err := r.survey(f)
		if err != nil {
			return rep, err
		}
		r.layout = found
	}

	var b []byte
	var entries []Entry
	behind := int64(0) // the round before
	for _, h := range r.layout.rounds {
		// A gap in the numbers is rounds that were flushed, as this later one proves.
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
		entries, whole = decodeEntries(entries[:0], &h, b[:n])
		switch {
		case whole:
			rep.Rounds++
		case h.seq >= r.layout.flushed:
			rep.Torn = &Torn{h.seq, h.pos, h.length(), entries}
			continue
		default:
			rep.Damage = append(rep.Damage, Damage{From: h.seq, To: h.seq + 1, Pos: h.pos, Named: len(entries) > 0})
		}

		if err := r.report(&rep, entries, fn); err != nil {
			return rep, err
		}
	}

	r.reportEnd(&rep, behind)
	return rep, nil
}

// reportEnd adds what is missing behind the last round that has a header, which ends at a position.
func (r *Reader) reportEnd(rep *Report, behind int64) {
	l := r.layout
	rep.Lacks = l.lacks
	if l.flushed > rep.next {
		rep.Damage = append(rep.Damage, Damage{From: rep.next, To: l.flushed, Pos: behind})
		rep.next = l.flushed
		return
	}

	// A block that resembles the next round is that round with a torn header.
	for _, s := range l.suspects {
		if rep.Torn == nil && s.is(rep.next, r.Salt) {
			rep.Torn = &Torn{Seq: rep.next, Pos: s.pos, Bytes: BlockBytes}
		}
	}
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
