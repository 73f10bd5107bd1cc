package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"sekali/internal/vfs"
)

// Rounds alone cannot show that later ones are gone. Two more kinds of block do: a seal behind the last round, and the
// label that ends the file.

const sealMagic = "SKWE"

// Seal writes, behind the last round, that this was flushed: damage to it then cannot pass for a torn write. The seal
// takes no room, since the next round replaces it, and is not flushed, since it is true whenever it reaches the disk.
// It is for the goroutine of Append.
func (r *Ring) Seal() error {
	r.mu.Lock()
	c := r.c
	next, head := r.next, r.head
	due := r.f != nil && !r.failed && next > max(r.sealed, c.Tail) && head+BlockBytes-r.tail <= c.Size
	r.mu.Unlock()
	if !due {
		return nil
	}

	r.sealed = next
	err := r.buf.use(next, BlockBytes, func(b []byte) error {
		// A seal is the header of an empty round, with another magic and so another checksum.
		encodeRound(b, c.Salt, next, nil)
		copy(b, sealMagic)
		be.PutUint32(b[44:], sum(b[:44]))
		_, err := r.f.WriteAt(b, head%c.Size)
		return err
	})
	if err != nil {
		return fmt.Errorf("wal: %w", err)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.wiping.sealEnd = head + BlockBytes
	return nil
}

// decodeSeal returns the number below which the seal at b proves all rounds flushed; 0 if there is none.
func decodeSeal(b []byte, salt Salt) uint64 {
	if len(b) < headerLen || string(b[:4]) != sealMagic || Salt(b[4:]) != salt || be.Uint32(b[44:]) != sum(b[:44]) {
		return 0
	}
	return be.Uint64(b[20:])
}

func (c *Control) writeLabel(f vfs.File) error {
	_, err := f.WriteAt(bytes.Repeat(c.Salt[:], BlockBytes/len(c.Salt)), c.Size)
	return err
}

// hasLabel reports whether any of the label's copies of the salt is left.
func (c *Control) hasLabel(f vfs.File) (bool, error) {
	b := make([]byte, BlockBytes)
	n, err := f.ReadAt(b, c.Size)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return bytes.Contains(b[:n], c.Salt[:]), nil
}

// Lengthen gives a shortened ring its length back, and so accepts the loss of what was cut off.
func (r *Reader) Lengthen() error {
	f, err := r.fs.OpenFile(path.Join(r.dir, RingFile), os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	if err = r.writeLabel(f); err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}
