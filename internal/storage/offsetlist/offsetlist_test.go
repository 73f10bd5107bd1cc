package offsetlist

import (
	"bytes"
	"slices"
	"testing"

	"sekali/batch"
)

func segmentOf(bases ...int64) (b []byte) {
	for _, base := range bases {
		b = batch.AppendEmpty(b, base, base+1, 0)
	}
	return b
}

func listOf(t testing.TB, b []byte, end int64) *List {
	l, err := Build(bytes.NewReader(b), ID{10, end, int64(len(b))})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestOnlyASegmentWithoutHolesIsDense(t *testing.T) {
	if !listOf(t, segmentOf(10, 12), 14).Dense() {
		t.Error("no hole, but not dense")
	}
	for _, l := range []*List{
		listOf(t, segmentOf(11, 13), 15), listOf(t, segmentOf(10, 13), 15), listOf(t, segmentOf(10, 12), 15),
	} {
		if l.Dense() {
			t.Errorf("%v has a hole", l.ID)
		}
	}
}

func TestCompareTellsAMoveFromOtherDamage(t *testing.T) {
	b := segmentOf(12, 20, 30)
	l := listOf(t, b, 32)
	for bit := range batch.HeaderLen * 8 {
		bad := slices.Clone(b)
		bad[batch.HeaderLen+bit/8] ^= 1 << (bit % 8)
		var want []Move
		if bit < 64 {
			want = []Move{{batch.HeaderLen, batch.View(bad[batch.HeaderLen:]).BaseOffset(), 20}}
		}
		inDelta := bit/8 >= 23 && bit/8 < 27
		moves, other, err := l.Compare(bytes.NewReader(bad))
		if !slices.Equal(moves, want) || other != inDelta || err != nil {
			t.Fatalf("bit %d: %v, %t, %v", bit, moves, other, err)
		}
	}
}

func TestAListBelongsToOneSegment(t *testing.T) {
	l := listOf(t, segmentOf(12, 20), 22)
	if id, ok := ParseName(l.Name()); !ok || id != l.ID {
		t.Fatalf("%s is %v", l.Name(), id)
	}
	if _, err := Decode(ID{l.Base, l.End + 1, l.Size}, l.Encode()); err == nil {
		t.Fatal("accepted under another name")
	}
}

func FuzzDecode(f *testing.F) {
	b := segmentOf(12, 20, 30)
	l := listOf(f, b, 32)
	f.Add(l.entries)
	f.Fuzz(func(t *testing.T, entries []byte) {
		file := (&List{l.ID, entries}).Encode()
		got, err := Decode(l.ID, file)
		if err != nil {
			return
		}
		if _, _, err := got.Compare(bytes.NewReader(b)); err != nil || !bytes.Equal(got.Encode(), file) {
			t.Fatalf("%x: %v", file, err)
		}
	})
}
