package group

import (
	"reflect"
	"testing"
)

func TestBytesOfABaseline(t *testing.T) {
	b := &Baseline{TopicID: [16]byte{15: 1}, Ends: []int64{0, UnknownEnd, 300}, TimeMs: 2,
		Starts: []Start{Elsewhere, NotBegun, AtEnd}}
	want := Record{
		Key:   unhex(t, "044c 0001 67 0001 74"),
		Value: unhex(t, "0001 00000000000000000000000000000001 0000000000000002 06 00 b509"),
	}
	if got := encodeBaseline("g", "t", b); !reflect.DeepEqual(got, want) {
		t.Fatalf("encoded as % x, want % x", got, want)
	}

	logged, err := DecodeRecord(want)
	if err != nil || !reflect.DeepEqual(logged, Logged{Type: KeyBaseline, Group: "g", Topic: "t", Value: b}) {
		t.Errorf("decoded as %+v, %v", logged, err)
	}

	version0 := unhex(t, "0000 00000000000000000000000000000001 0000000000000002 02 00 db04")
	b.Starts[0] = NotBegun
	if _, _, got, err := decodeBaseline(want.Key, version0); err != nil || !reflect.DeepEqual(got, b) {
		t.Errorf("version 0 is decoded as %+v, %v", got, err)
	}
}

func FuzzBaseline(f *testing.F) {
	seed := encodeBaseline("g", "t", &Baseline{Ends: []int64{0, UnknownEnd, 300}})
	f.Add(seed.Key, seed.Value)

	f.Fuzz(func(t *testing.T, key, value []byte) {
		if !isBaselineKey(key) {
			return
		}
		id, topic, b, err := decodeBaseline(key, value)
		if err != nil {
			return
		}

		r := encodeBaseline(id, topic, b)
		if _, _, again, err := decodeBaseline(r.Key, r.Value); err != nil || !reflect.DeepEqual(again, b) {
			t.Errorf("%+v came back as %+v, %v", b, again, err)
		}
	})
}
