package fuzz

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"

	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

// FuzzWAL puts arbitrary bytes in the place of the write-ahead log's files, with mend giving the first round right
// checksums. Properties: the reader gives entries or ErrDamaged, never a panic; entries come in order, count by the
// control file and hold the ring's bytes.
func FuzzWAL(f *testing.F) {
	control, ring := walFiles(f)
	f.Add(control, ring, false)
	f.Add(control, ring[:wal.BlockBytes+60], true)
	f.Add(control[:len(control)/2], ring[wal.BlockBytes:], true)
	f.Fuzz(func(t *testing.T, control, ring []byte, mend bool) {
		if mend {
			ring = mendRound(bytes.Clone(ring))
		}
		m := vfs.NewMem()
		must(t, vfs.MkdirAllSync(m, "/d", 0o755))
		must(t, vfs.WriteFileAtomic(m, "/d", wal.ControlFile, control))
		must(t, vfs.WriteFileAtomic(m, "/d", wal.RingFile, ring))
		r, err := wal.Open(m, "/d")
		if errors.Is(err, wal.ErrDamaged) {
			return
		}
		must(t, err)
		seq := r.Tail
		rep, err := r.Scan(func(e wal.Entry) error {
			if e.Seq < max(seq, r.Voids[e.Key]) || e.Pos < 0 || e.End <= e.Base ||
				e.Data != nil && !bytes.HasPrefix(ring[e.At:], e.Data) {
				t.Fatalf("%+v after round %d", e, seq)
			}
			seq = e.Seq
			return nil
		})
		if (len(ring) < wal.BlockBytes || r.Labelled && int64(len(ring)) > r.Size) && errors.Is(err, wal.ErrDamaged) {
			return
		}
		must(t, err)
		if rep.Bytes > int64(len(ring)) {
			t.Fatalf("%+v from %d bytes", rep, len(ring))
		}
	})
}

func walFiles(f *testing.F) (control, ring []byte) {
	m := vfs.NewMem()
	must(f, vfs.MkdirAllSync(m, "/d", 0o755))
	r, err := wal.Create(m, "/d", wal.SizeMin, wal.Salt{1})
	must(f, err)
	for n := range int64(3) {
		e := wal.Entry{Pos: 5 * n, End: n + 1, Data: []byte("batch")}
		other := e
		other.Partition = 1
		_, err := r.Append([]wal.Entry{e, other})
		must(f, err)
		head, _ := r.Head()
		must(f, r.Void(head, other.Key))
	}
	must(f, r.Seal())
	control, err = vfs.ReadFile(m, "/d/"+wal.ControlFile)
	must(f, err)
	ring, err = vfs.ReadFile(m, "/d/"+wal.RingFile)
	must(f, err)
	return control, ring[:3*wal.BlockBytes+200]
}

// mendRound gives the round at the start of b the checksums of its bytes (docs/format/wal.md).
func mendRound(b []byte) []byte {
	if len(b) < 48 {
		return b
	}
	be, table := binary.BigEndian, crc32.MakeTable(crc32.Castagnoli)
	data := min(48+44*int64(be.Uint32(b[28:])), int64(len(b)))
	end := min(data+int64(be.Uint32(b[32:])), int64(len(b)))
	be.PutUint32(b[36:], crc32.Checksum(b[48:data], table))
	be.PutUint32(b[40:], crc32.Checksum(b[data:end], table))
	be.PutUint32(b[44:], crc32.Checksum(b[:44], table))
	return b
}
