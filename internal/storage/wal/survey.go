package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"sekali/internal/vfs"
)

// surveyBytes is how much of the ring file is searched for headers at a time.
const surveyBytes = 1 << 20

// located is a round whose header is whole.
type located struct {
	header
	pos int64
}

// layout is what the beginnings of a ring's blocks say.
type layout struct {
	rounds   []located // from the tail on, by number
	flushed  uint64    // a seal or a later round proves it of the rounds below this number
	suspects []suspect
	lacks    int64 // bytes at the end of the file
	salted   bool  // some block bears the ring's salt
}

// survey searches the whole file, so that damage cannot hide the rounds behind it.
func (r *Reader) survey(f vfs.File) (*layout, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	l, name := new(layout), path.Join(r.dir, RingFile)
	if size < BlockBytes {
		return nil, fmt.Errorf("%w: %s is cut to %d bytes", ErrDamaged, name, size)
	}

	b := make([]byte, min(size, r.Size, surveyBytes))
	for pos, end := int64(0), min(size, r.Size); pos < end; {
		n, err := f.ReadAt(b[:min(int64(len(b)), end-pos)], pos)
		if err != nil && (n == 0 || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		at := int64(0)
		for at < int64(n) {
			at += r.surveyBlock(l, b[at:n], pos+at)
		}
		pos += at
	}

	slices.SortStableFunc(l.rounds, func(a, b located) int { return cmp.Compare(a.seq, b.seq) })
	l.rounds = slices.CompactFunc(l.rounds, func(a, b located) bool { return a.seq == b.seq })

	// A file of full length in which no block bears the salt is this ring only if it has the label.
	if !r.Labelled {
		return l, nil
	}
	l.lacks = max(r.Size+BlockBytes-size, 0)
	if l.lacks > 0 || l.salted {
		return l, nil
	}
	own, err := r.hasLabel(f)
	if err == nil && !own {
		err = fmt.Errorf("%w: %s is overwritten, or is of another start than %s", ErrDamaged, name, ControlFile)
	}
	return l, err
}

// surveyBlock enters the block at pos, with which b begins, and returns the distance to the next one to look at.
func (r *Reader) surveyBlock(l *layout, b []byte, pos int64) int64 {
	h, ok := decodeHeader(b, r.Salt)
	if !ok {
		if below := decodeSeal(b, r.Salt); below > 0 {
			l.flushed = max(l.flushed, min(below, r.until))
			l.salted = true
		} else if resemblesRound(b, r.Salt) {
			l.suspects = append(l.suspects, suspect{pos, [headerLen]byte(b)})
		}
		return BlockBytes
	}

	l.salted = true
	if h.seq < r.Tail || h.seq >= r.until {
		return BlockBytes // a round of the lap before may be partly overwritten: its length says nothing
	}
	l.rounds = append(l.rounds, located{h, pos})
	l.flushed = max(l.flushed, h.seq)
	return padded(h.length())
}
