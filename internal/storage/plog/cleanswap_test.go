package plog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pierrec/lz4/v4"

	"sekali/batch"
)

// inOneBlock compresses a batch as franz-go does: with lz4, in blocks of 4 MiB.
func inOneBlock(t *testing.T, plain batch.View) batch.View {
	out := bytes.NewBuffer(bytes.Clone(plain[:batch.HeaderLen]))
	w := lz4.NewWriter(out)
	if _, err := w.Write(plain[batch.HeaderLen:]); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	v := out.Bytes()
	v[22] |= batch.LZ4
	binary.BigEndian.PutUint32(v[8:], uint32(len(v)-12))
	binary.BigEndian.PutUint32(v[17:], crc32.Checksum(v[21:], crc32.MakeTable(crc32.Castagnoli)))
	return v
}

// TestCompactionOfWhatGrows: like records in one large block take ten times the room in the small blocks that
// compaction writes. It goes through all the same.
func TestCompactionOfWhatGrows(t *testing.T) {
	r := newRig(t, compactedOptions, func(o *Options) { o.Config.SegmentBytes, o.Config.SegmentMs = 32<<10, 1000 })
	value := make([]byte, 20_000)
	rand.NewChaCha8([32]byte{}).Read(value)
	b := batch.Builder{BaseTime: r.clk.Wall()}
	for i := range 41 {
		b.Add(batch.Record{Key: fmt.Appendf(nil, "k%d", i%40), Value: value})
	}
	if _, err := r.log.Append(in(inOneBlock(t, b.Done(0, -1, -1, -1)))); err != nil {
		t.Fatal(err)
	}
	before := r.log.Size()
	r.clk.Advance(time.Minute)
	r.ticks(5)
	out, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100})
	if err != nil || out.Removed != 1 || len(r.stored()) != 40 {
		t.Fatalf("compaction: %+v, %v; %d records are left", out, err, len(r.stored()))
	}
	if r.log.Size() < 4*before {
		t.Errorf("%d bytes became %d: the test shows nothing", before, r.log.Size())
	}
	r.restart()
	if n := len(r.stored()); n != 40 {
		t.Errorf("%d records after a restart", n)
	}
}
