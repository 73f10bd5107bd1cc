package idmap

import (
	"bytes"
	"slices"
	"testing"

	"sekali/batch"
)

func header(name, value string) batch.Header { return batch.Header{Key: name, Value: []byte(value)} }

func validated(t *testing.T, codec uint8, records ...batch.Record) *Batch {
	t.Helper()
	var b batch.Builder
	for _, r := range records {
		b.Add(r)
	}
	ids, _, err := Validate(b.Done(batch.Attrs(codec), -1, -1, -1), batch.Limits{Deep: true, AllowZstd: true}, "id")
	if err != nil {
		t.Fatal(err)
	}
	return ids
}

func TestIDsAreTheSameInEveryCodecAndRecordSize(t *testing.T) {
	large := bytes.Repeat([]byte("0123456789"), 70_000) // above the decompressor's window
	records := []batch.Record{
		{Value: []byte("v"), Headers: []batch.Header{header("x", "y"), header("id", "a")}},
		{Key: []byte("k"), Value: large, Headers: []batch.Header{header("id", "b")}},
		{Value: []byte("no id"), Headers: []batch.Header{header("ID", "c")}},
		{Value: []byte("v"), TimeDelta: 5, Headers: []batch.Header{header("id", "a")}},
	}
	a, b := DigestOf([]byte("a")), DigestOf([]byte("b"))
	want := []ID{
		{a, contentOf(nil, []byte("v"), nil), 0, None, false, a.hash()},
		{b, contentOf([]byte("k"), large, nil), 1, None, false, b.hash()},
		{a, contentOf(nil, []byte("v"), nil), 3, 0, false, a.hash()},
	}
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		ids := validated(t, codec, records...)
		if !slices.Equal(ids.IDs, want) || ids.Missing != 2 || ids.Keyless != 0 || ids.Malformed != None {
			t.Errorf("codec %d: %+v", codec, ids)
		}
	}
}

// The files hold digests and content hashes, so neither may ever change.
func TestHashesAreFixed(t *testing.T) {
	if d := DigestOf([]byte("abc")); d != (Digest{0xba7816bf8f01cfea, 0x414140de5dae2223}) {
		t.Errorf("digest %x", d)
	}
	if c := contentOf([]byte("k"), []byte("v"), nil); c != 0x26650255f62709d6 {
		t.Errorf("content %#x", c)
	}
	seen := map[uint64]bool{}
	parts := [][]byte{nil, {}, []byte("a"), []byte("ab"), []byte("b")}
	for i := range 125 {
		seen[contentOf(parts[i%5], parts[i/5%5], parts[i/25])] = true
	}
	if len(seen) != 125 {
		t.Errorf("125 contents have %d hashes", len(seen))
	}
}

func TestMalformedIDs(t *testing.T) {
	longest := string(bytes.Repeat([]byte("x"), IDBytesMax))
	for flaw, headers := range map[string][]batch.Header{
		"is null":                  {{Key: "id"}},
		"is empty":                 {header("id", "")},
		"is longer than 256 bytes": {header("id", longest+"x")},
		"is given more than once, with different values": {header("id", "b"), header("id", "a"), header("id", "a")},
	} {
		ids := validated(t, batch.None, batch.Record{Headers: []batch.Header{header("id", longest)}},
			batch.Record{Headers: headers}, batch.Record{Headers: []batch.Header{header("id", "")}})
		if ids.Malformed != 1 || ids.Flaw != flaw || len(ids.IDs) != 1 {
			t.Errorf("%s: %+v", flaw, ids)
		}
	}
}
