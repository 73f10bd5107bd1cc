package unread

import (
	"maps"
	"testing"
)

const impliedSample = "\x00\x00\x00\x02g\xff" +
	`{"pay":{"id":"BwAAAAAAAAAAAAAAAAAAAA==","basis":2,"offsets":{"1":3,"2":0}}}`

func TestStoredImpliedOffsets(t *testing.T) {
	offsets := impliedOffsets{
		{Topic: "pay", ID: [16]byte{7}, Partition: 1}: {3, byPastSubscription},
		{Topic: "pay", ID: [16]byte{7}, Partition: 2}: {0, byPastSubscription},
	}

	if got := encodeImplied("g\xff", offsets); string(got) != impliedSample {
		t.Errorf("encoded as %q", got)
	}
	if got := decodeImplied([]byte(impliedSample)); !maps.Equal(got, offsets) {
		t.Errorf("decoded as %v", got)
	}
}

func FuzzImpliedOffsets(f *testing.F) {
	f.Add([]byte(impliedSample))
	f.Add([]byte(impliedSample[:5]))

	f.Fuzz(func(t *testing.T, value []byte) {
		offsets := decodeImplied(value)
		if again := decodeImplied(encodeImplied("g", offsets)); !maps.Equal(again, offsets) {
			t.Errorf("%v became %v", offsets, again)
		}
	})
}
