package batch

import (
	"bytes"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// storedOnly are the forms that Kafka stores and that some consumers skip or cannot read.
func storedOnly() []packing {
	gz := func(t testing.TB, p []byte) []byte { return gzipped(t, p, nil) }
	javaStream := func(_ testing.TB, p []byte) []byte { return xerial.Encode(nil, p) }
	then := func(f func(testing.TB, []byte) []byte, tail []byte) func(testing.TB, []byte) []byte {
		return func(t testing.TB, p []byte) []byte { return append(f(t, p), tail...) }
	}
	return []packing{
		{"members", Gzip, halves(gz)},
		{"one byte", Gzip, then(gz, []byte{0})},
		{"32 bytes", Gzip, then(gz, make([]byte, 32))},
		{"junk", Gzip, then(gz, []byte("no gzip member at all"))},
		{"short junk", Gzip, then(gz, []byte{0x1f, 0x8b, 8, 0})},
		{"header as junk", Gzip, func(t testing.TB, p []byte) []byte { return append(gz(t, p), gz(t, p)[:18]...) }},
		{"empty member first", Gzip, func(t testing.TB, p []byte) []byte { return append(gz(t, nil), gz(t, p)...) }},
		{"empty member last", Gzip, then(gz, Compress(nil, Gzip, nil))},
		{"two streams", Snappy, halves(javaStream)},
		{"header twice", Snappy, func(t testing.TB, p []byte) []byte {
			return append(javaStream(t, nil), javaStream(t, p)...)
		}},
		{"empty stream last", Snappy, then(javaStream, xerial.Encode(nil, nil))},
		{"one byte", LZ4, then(plainOf(LZ4), []byte{0})},
		{"second frame", LZ4, then(plainOf(LZ4), Compress(nil, LZ4, []byte("more")))},
		{"empty frame last", LZ4, then(plainOf(LZ4), Compress(nil, LZ4, nil))},
		{"content size", LZ4, func(t testing.TB, p []byte) []byte {
			return badSize(framed(lz4.SizeOption(uint64(len(p))))(t, p))
		}},
		{"content sum", LZ4, func(t testing.TB, p []byte) []byte {
			p = framed()(t, p)
			p[len(p)-1] ^= 1
			return p
		}},
		{"content sum cut", LZ4, func(t testing.TB, p []byte) []byte { p = framed()(t, p); return p[:len(p)-1] }},
	}
}

func TestFormsRejectedFromClientsAreReadInLogs(t *testing.T) {
	for _, size := range []int{100, windowLen / 2} {
		plain := sized(None, 4, text(4*size))
		for _, x := range storedOnly() {
			t.Run(codecNames[x.codec]+"/"+x.name, func(t *testing.T) {
				v := repack(plain, x.codec, x.pack(t, plain[HeaderLen:]))
				_, err := v.Validate(client)
				want(t, err, ErrDecode, 87)
				if _, err := v.Validate(Limits{Deep: true, Stored: true}); err != nil {
					t.Fatal("as a stored batch:", err)
				}
				if !bytes.Equal(unpacked(t, v), plain[HeaderLen:]) {
					t.Fatal("Records gives other records")
				}
				if offsets, _ := timesOf(t, v); !slices.Equal(offsets, []int64{0, 1, 2, 3}) {
					t.Fatal("Times gives offsets", offsets)
				}
				out, err := v.Rewrite(nil, func(r Record) bool { return r.OffsetDelta != 1 }, -1)
				if err != nil || len(records(t, out)) != 3 {
					t.Fatal("Rewrite:", err)
				}
			})
		}
	}
}

func timesOf(t *testing.T, v View) (offsets, times []int64) {
	t.Helper()
	if err := v.Times(func(offset, ms int64) bool {
		offsets, times = append(offsets, offset), append(times, ms)
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return offsets, times
}

func allocatedBy(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestTimes(t *testing.T) {
	b := Builder{BaseTime: testTime}
	for _, delta := range []int64{5, -3, 9} {
		b.Add(Record{TimeDelta: delta, Value: text(windowLen)})
	}
	v := b.Done(Attrs(LZ4), -1, -1, -1)
	v.Stamp(100, 0)
	v, err := v.Rewrite(nil, func(r Record) bool { return r.OffsetDelta != 0 }, -1)
	if err != nil {
		t.Fatal(err)
	}
	offsets, times := timesOf(t, v)
	if !slices.Equal(offsets, []int64{101, 102}) || !slices.Equal(times, []int64{testTime - 3, testTime + 9}) {
		t.Errorf("offsets %v at %v", offsets, times)
	}
	v.StampAppendTime(77)
	if _, times := timesOf(t, v); !slices.Equal(times, []int64{77, 77}) {
		t.Errorf("append times %v", times)
	}
	calls := 0
	if err := v.Times(func(_, _ int64) bool { calls++; return false }); err != nil || calls != 1 {
		t.Errorf("%d calls after false: %v", calls, err)
	}
	want(t, v[:len(v)-100].Times(func(_, _ int64) bool { return true }), ErrDecode, 87)
}

// A record above the default limit passes a higher one, and its time is found in the memory of a window.
func TestRecordAboveTheDefaultLimit(t *testing.T) {
	v := sized(LZ4, 1, make([]byte, 75_000_000))
	_, err := v.Validate(client)
	want(t, err, ErrDecodedSize, 10)
	if _, err := v.Validate(client.with(func(l *Limits) { l.DecodedMax = 100_000_000 })); err != nil {
		t.Fatal(err)
	}
	var offsets []int64
	if n := allocatedBy(func() { offsets, _ = timesOf(t, v) }); n > 4<<20 || len(offsets) != 1 {
		t.Errorf("Times allocated %d bytes and saw %v", n, offsets)
	}
}

// A declared window of 128 MiB neither lowers the limit nor is allocated.
func TestZstdWindowShrinksToTheContent(t *testing.T) {
	value := make([]byte, 30<<20)
	copy(value, noise(1<<20))
	copy(value[29<<20:], value[:1<<20]) // a match that needs all of the window
	plain := sized(None, 1, value)
	packed := zstded(zstd.WithWindowSize(32<<20), zstd.WithEncoderLevel(zstd.SpeedFastest))(t, plain[HeaderLen:])
	v := repack(plain, Zstd, bigWindow(packed, 27))
	sent := bytes.Clone(v)
	var err error
	n := allocatedBy(func() { _, err = v.Validate(Limits{Deep: true, AllowZstd: true}) })
	if err != nil || n > 48<<20 || !bytes.Equal(v, sent) {
		t.Errorf("%d bytes allocated, batch unchanged: %v, error %v", n, bytes.Equal(v, sent), err)
	}
	_, err = v.Validate(Limits{Deep: true, AllowZstd: true, DecodedMax: 30 << 20})
	want(t, err, ErrDecodedSize, 10)
}

func TestRecordErrorsNamesEveryRecord(t *testing.T) {
	l := client.with(func(l *Limits) { l.RequireKey = true }).Times(testTime, 10, 10)
	for codec := None; codec <= Zstd; codec++ {
		b := Builder{BaseTime: testTime}
		key := []byte("k")
		for _, r := range []Record{{Key: key}, {}, {Key: key, TimeDelta: 11, Value: text(2 * windowLen)}, {Key: key},
			{TimeDelta: 11}, {Key: key, TimeDelta: -11}, {Key: key, TimeDelta: -1 - testTime}} {
			b.Add(r)
		}
		v := b.Done(Attrs(codec), -1, -1, -1)
		_, err := v.Validate(l)
		all := []RecordError{{1, 87, textKey}, {2, 32, textTime}, {4, 87, textKey}, {5, 32, textTime}}
		for _, most := range []int{2, 4} {
			var got []RecordError
			v.RecordErrors(l, err, func(r RecordError) bool { got = append(got, r); return len(got) != 2 || most > 2 })
			if Code(err) != 32 || !slices.Equal(got, all[:most]) {
				t.Errorf("%s: %v, named %v", codecNames[codec], err, got)
			}
		}
	}
}

func TestAppendTimeBitNamesEveryRecord(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		b := Builder{BaseTime: testTime}
		b.Add(Record{})
		b.Add(Record{})
		v := b.Done(Attrs(codec)|AttrAppendTime, -1, -1, -1)
		_, err := v.Validate(client)
		var got []RecordError
		v.RecordErrors(client, err, func(r RecordError) bool { got = append(got, r); return true })
		if Code(err) != 32 || !slices.Equal(got, []RecordError{{0, 32, err.Error()}, {1, 32, err.Error()}}) {
			t.Errorf("%s: %v, named %v", codecNames[codec], err, got)
		}
	}
}
