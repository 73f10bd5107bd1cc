package source

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/klauspost/compress/snappy/xerial"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
)

func batchAt(base int64, values ...string) batch.View {
	var b batch.Builder
	for _, value := range values {
		b.Add(batch.Record{Value: []byte(value)})
	}
	v := b.Done(0, -1, -1, -1)
	v.Stamp(base, 0)
	return v
}

func message(magic int8, attrs uint8, offset, ms int64, value []byte) []byte {
	m := kmsg.MessageV1{Offset: offset, Magic: 1, Attributes: int8(attrs), Timestamp: ms, Value: value}
	b := m.AppendTo(nil)
	if magic == 0 {
		b = (&kmsg.MessageV0{Offset: offset, Attributes: int8(attrs), Value: value}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-frameLen))
	binary.BigEndian.PutUint32(b[frameLen:], crc32.ChecksumIEEE(b[magicAt:]))
	return b
}

// records lists the records of intact batches as OFFSET:VALUE@TIME.
func records(t *testing.T, batches []byte) string {
	t.Helper()
	var list []string
	for len(batches) > 0 {
		v, rest, err := batch.Next(batches)
		if err != nil {
			t.Fatal(err)
		}
		_, invalid := v.Validate(batch.Limits{Deep: true, Stored: true})
		if err := errors.Join(invalid, v.Records(func(r batch.Record) error {
			list = append(list, fmt.Sprintf("%d:%s@%d", v.BaseOffset()+int64(r.OffsetDelta), r.Value, v.Time(r)))
			return nil
		})); err != nil {
			t.Fatal(err)
		}
		batches = rest
	}
	return fmt.Sprint(list)
}

func TestResponseBeginsEarlyAndIsCutShort(t *testing.T) {
	whole, last := slices.Concat(batchAt(3, "a", "b"), batchAt(5, "c")), batchAt(6, "d")
	for n := range len(last) {
		data, f := slices.Concat(whole, last[:n]), Fetched{Next: 4}
		if err := f.take(data); err != nil || !slices.Equal(f.Batches, whole) || f.Next != 6 || f.Gaps || f.Thinned {
			t.Fatalf("%d bytes of the last batch: %+v, %v", n, f, err)
		}
		if &f.Batches[0] != &data[0] {
			t.Fatal("the batches were copied")
		}
	}
}

func TestDamagedBatchIsNeverReturned(t *testing.T) {
	good := batchAt(0, "a")
	for at := magicAt; at < len(good); at++ {
		bad, f := batchAt(1, "b"), Fetched{}
		bad[at] ^= 2
		if err := f.take(slices.Concat(good, bad)); err != nil || f.Next != 1 {
			t.Fatalf("byte %d: %+v, %v", at, f, err)
		}
		if err := (&Fetched{Next: 1}).take(bad); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
}

func TestOldFormats(t *testing.T) {
	a, b := []byte("a"), []byte("b")
	absolute := slices.Concat(message(0, 0, 10, 0, a), message(0, 0, 12, 0, b))
	relative := slices.Concat(message(1, 0, 1, 70, a), message(1, 0, 3, 60, b)) // after compaction
	oldLZ4 := batch.Compress(nil, batch.LZ4, absolute)
	oldLZ4[6]++
	wrap := func(codec, attrs uint8) []byte {
		return message(1, codec|attrs, 12, 90, batch.Compress(nil, codec, relative))
	}
	const untimed, timed = "10:a@-1 12:b@-1", "10:a@70 12:b@60"
	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"magic 0":     {absolute, untimed},
		"old lz4":     {message(0, batch.LZ4, 12, 0, oldLZ4), untimed},
		"gzip":        {wrap(batch.Gzip, 0), timed},
		"snappy":      {wrap(batch.Snappy, 0), timed},
		"snappy-java": {message(1, batch.Snappy, 12, 70, xerial.Encode(nil, relative)), timed},
		"append time": {wrap(batch.LZ4, uint8(batch.AttrAppendTime)), "10:a@90 12:b@90"},
	} {
		f := Fetched{Next: 9}
		err := f.take(slices.Concat(batchAt(9, "x"), c.data, batchAt(13, "y")))
		got := records(t, f.Batches)
		if err != nil || got != "[9:x@0 "+c.want+" 13:y@0]" || f.Converted == 0 || f.Gaps == f.Thinned {
			t.Errorf("%s: %s, %d converted, gaps %v, %v", name, got, f.Converted, f.Gaps, err)
		}
	}
}

func FuzzResponse(f *testing.F) {
	plain := message(1, 0, 0, 5, []byte("a"))
	f.Add([]byte(batchAt(2, "a")), batch.None)
	for codec := range batch.Zstd {
		f.Add(batch.Compress(nil, codec, plain), codec)
	}
	f.Fuzz(func(t *testing.T, data []byte, codec uint8) {
		for _, response := range [][]byte{data, message(1, codec, 100, 5, data)} {
			var first, again Fetched
			if first.take(response) != nil {
				continue
			}
			if err := again.take(first.Batches); err != nil || again.Converted > 0 || again.Next != first.Next {
				t.Errorf("what was accepted reads as %+v, %v", again, err)
			}
		}
	})
}
