package wal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"sekali/internal/vfs"
)

// ErrDamaged says that the ring cannot be read at all: its control file is damaged, or the ring file is missing,
// emptied or not the one that it names.
var ErrDamaged = errors.New("the write-ahead log is damaged")

const (
	controlMagic = "SKWC\x00\x00\x00\x01"
	controlLen   = 44 // before the voids
	voidLen      = keyLen + 8
	// labelledMark follows a record's checksum, where programs that know no label do not look.
	labelledMark = "SKWL"
)

// Control is the content of ControlFile.
type Control struct {
	Size  int64 // of the ring; 0: there is none
	Salt  Salt
	Tail  uint64         // rounds below this number do not count
	Voids map[Key]uint64 // nor do a partition's entries in rounds below this one

	Labelled bool // the ring file has its full length from the start, and a label behind it
}

// Encode returns the file: the same record twice, since one damaged bit must not cost the whole ring.
func (c Control) Encode() []byte {
	b := append(be.AppendUint64([]byte(controlMagic), uint64(c.Size)), c.Salt[:]...)
	b = be.AppendUint32(be.AppendUint64(b, c.Tail), uint32(len(c.Voids)))
	for _, k := range slices.SortedFunc(maps.Keys(c.Voids), compareKeys) {
		b = be.AppendUint64(k.append(b), c.Voids[k])
	}
	b = be.AppendUint32(b, sum(b))

	if c.Labelled {
		b = append(b, labelledMark...)
	}
	return bytes.Repeat(b, 2)
}

func compareKeys(a, b Key) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// DecodeControl reads the bytes of ControlFile. The error is ErrDamaged.
func DecodeControl(b []byte) (Control, error) {
	// The second copy, which begins in the middle, serves if the first is damaged. No checksum covers the mark of the
	// label, so either copy of that counts.
	for _, record := range [][]byte{b, b[len(b)/2:]} {
		if c, ok := decodeRecord(record); ok {
			marked := len(b) > 2*c.recordLen() && bytes.HasSuffix(b, []byte(labelledMark))
			c.Labelled = c.Labelled || marked
			return c, nil
		}
	}
	return Control{}, ErrDamaged
}

// recordLen is the length of the record up to the end of its checksum.
func (c *Control) recordLen() int { return controlLen + len(c.Voids)*voidLen + 4 }

func decodeRecord(b []byte) (c Control, ok bool) {
	if len(b) < controlLen || string(b[:8]) != controlMagic {
		return c, false
	}

	end := controlLen + int64(be.Uint32(b[40:]))*voidLen
	if int64(len(b)) < end+4 || be.Uint32(b[end:]) != sum(b[:end]) {
		return c, false
	}

	c = Control{Size: int64(be.Uint64(b[8:])), Salt: Salt(b[16:]), Tail: be.Uint64(b[32:]), Voids: map[Key]uint64{}}
	for v := b[controlLen:end]; len(v) > 0; v = v[voidLen:] {
		c.Voids[decodeKey(v)] = be.Uint64(v[keyLen:])
	}
	c.Labelled = bytes.HasPrefix(b[end+4:], []byte(labelledMark))
	return c, c.Size >= 0 && c.Size <= SizeMax
}

func (c Control) write(fs vfs.FS, dir string) error {
	if err := vfs.WriteFileAtomic(fs, dir, ControlFile, c.Encode()); err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	return nil
}

// Discard durably gives up whatever the ring of a directory holds, and removes RingFile. It leaves a control file that
// names no ring.
func Discard(fs vfs.FS, dir string) error {
	if err := (Control{}).write(fs, dir); err != nil {
		return err
	}
	if err := vfs.IgnoreMissing(fs.Remove(path.Join(dir, RingFile))); err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	return nil
}
