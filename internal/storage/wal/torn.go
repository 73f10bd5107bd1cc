package wal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"sekali/internal/vfs"
)

// cutSuffix ends the files that hold what was given up. Later ones have a number behind it.
const cutSuffix = ".cut"

// TornFile is the first copy of a round that a start has skipped.
const TornFile = ControlFile + ".round" + cutSuffix

// Owns reports whether a file at the top of a data directory is this package's.
func Owns(name string) bool {
	kept, number, cut := strings.Cut(name, cutSuffix)
	known := kept == ControlFile || kept == RingFile || (cut && kept+cutSuffix == TornFile)
	return known && strings.Trim(number, ".0123456789") == ""
}

// Torn is a last round that is not whole, and of which nothing proves that it was flushed. A crash has torn it before
// it was acknowledged, or it was damaged afterwards.
type Torn struct {
	Seq        uint64
	Pos, Bytes int64   // in RingFile; one block if its header is damaged
	Entries    []Entry // without data; none if its table is damaged
}

// Describe names the round, and the partitions and offsets that it held.
func (t *Torn) Describe(locate Locate) string {
	var held []string
	for _, e := range t.Entries {
		if dir, _ := locate(e.Key); dir != "" { // else its topic is deleted
			held = append(held, fmt.Sprintf("%s up to offset %d", path.Base(dir), e.End-1))
		}
	}

	text := fmt.Sprintf("the last round, number %d at byte %d, is torn or damaged", t.Seq, t.Pos)
	if held == nil {
		return text + ", and names no partition"
	}
	return text + "; it held records of " + strings.Join(held, ", ")
}

// suspect is a block that begins like a round of the ring, but has no whole header.
type suspect struct {
	pos    int64
	header [headerLen]byte
}

// resemblesRound is true if b has the salt or would be a header with it, which no record can bring about.
func resemblesRound(b []byte, salt Salt) bool {
	switch {
	case len(b) < headerLen || (be.Uint32(b[28:]) == 0 && be.Uint32(b[32:]) == 0): // zeros, or a seal
		return false
	case Salt(b[4:]) == salt:
		return true
	case string(b[:4]) != roundMagic:
		return false
	}

	mended := [headerLen]byte(b)
	copy(mended[4:], salt[:])
	_, ok := decodeHeader(mended[:], salt)
	return ok
}

// is reports whether the block has a round's number, or lacks nothing else.
func (s suspect) is(seq uint64, salt Salt) bool {
	had := be.Uint64(s.header[20:])
	be.PutUint64(s.header[20:], seq)
	_, ok := decodeHeader(s.header[:], salt)
	return ok || had == seq
}

// KeepTorn copies a torn round to a new file, and returns its name.
func (r *Reader) KeepTorn(t *Torn) (string, error) {
	to, err := vfs.FreeName(r.fs, path.Join(r.dir, TornFile))
	if err != nil {
		return "", fmt.Errorf("wal: %w", err)
	}

	f, err := r.fs.OpenFile(path.Join(r.dir, RingFile), os.O_RDONLY, 0)
	if err != nil {
		return "", fmt.Errorf("wal: %w", err)
	}
	b, err := io.ReadAll(io.NewSectionReader(f, t.Pos, t.Bytes))
	if err == nil {
		err = vfs.WriteFileAtomic(r.fs, r.dir, path.Base(to), b)
	}
	return path.Base(to), errors.Join(err, f.Close())
}

// SetAside renames what is left of a write-ahead log that cannot be read to names that end in .cut. Discard follows.
func SetAside(fs vfs.FS, dir string) error {
	for _, name := range []string{path.Join(dir, RingFile), path.Join(dir, ControlFile)} {
		to, err := vfs.FreeName(fs, name+cutSuffix)
		if err == nil {
			err = vfs.IgnoreMissing(fs.Rename(name, to))
		}
		if err != nil {
			return fmt.Errorf("wal: %w", err)
		}
	}
	return fs.SyncDir(dir)
}

// HasEntries reports whether a directory has a ring that can be read and has anything to replay.
func HasEntries(fs vfs.FS, dir string) bool {
	r, err := Open(fs, dir)
	if err != nil {
		return false
	}
	rep, err := r.Scan(func(Entry) error { return nil })
	return err == nil && rep.Entries > 0
}
