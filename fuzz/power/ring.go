//go:build linux

package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

// ringCuts counts the cuts that have put the write-ahead log to the test.
type ringCuts struct {
	needed int // it held the only copy of some records
	lapped int // it had wrapped too
}

// look reads the ring that a cut has left.
func (n *ringCuts) look(dir string) error {
	r, err := store.OpenWAL(vfs.OS(), dir)
	if r == nil {
		return err
	}
	locate, err := store.LocateWAL(vfs.OS(), dir)
	if err != nil {
		return err
	}
	needed := false
	rep, err := r.Scan(func(e wal.Entry) error {
		if part, err := locate(e.Key); err == nil && !needed { // else its topic is deleted
			b, err := readAt(wal.SegmentPath(part, e.Base), e.Pos, len(e.Data))
			needed = err == nil && !bytes.Equal(b, e.Data)
		}
		return nil
	})
	if err == nil && len(rep.Damage) > 0 {
		err = errors.New("a cut has damaged the write-ahead log: " + rep.Damage[0].String())
	}
	if err != nil || !needed {
		return err
	}
	if n.needed++; wrapped(dir) {
		n.lapped++
	}
	return nil
}

// wrapped reports whether the ring's first round has been overwritten.
func wrapped(dir string) bool {
	const numberAt = 20 // in a round's header
	first, err := readAt(filepath.Join(dir, wal.RingFile), numberAt, 8)
	return err == nil && binary.BigEndian.Uint64(first) > 1
}

// awaitWrap waits, for some seconds at the most, until the ring of a running daemon has wrapped.
func awaitWrap(dir string) {
	for begin := time.Now(); !wrapped(dir) && time.Since(begin) < 5*time.Second; {
		time.Sleep(10 * time.Millisecond)
	}
}

// readAt returns n bytes of a file, zeros for those behind its end.
func readAt(name string, pos int64, n int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	b := make([]byte, n)
	if _, err = f.ReadAt(b, pos); errors.Is(err, io.EOF) {
		err = nil
	}
	return b, errors.Join(err, f.Close())
}
