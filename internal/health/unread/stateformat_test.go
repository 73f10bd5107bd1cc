package unread

import (
	"maps"
	"slices"
	"testing"
)

const impliedSample = "\x00\x00\x00\x02g\xff" +
	`{"pay":{"id":"BwAAAAAAAAAAAAAAAAAAAA==","basis":2,"offsets":{"1":3,"2":0}}}`

func TestStoredImpliedOffsets(t *testing.T) {
	offsets := impliedOffsets{
		{Topic: "pay", ID: [16]byte{7}, Partition: 1}: {3, byPastSubscription},
		{Topic: "pay", ID: [16]byte{7}, Partition: 2}: {0, byPastSubscription},
	}

	if got := encodeState("g\xff", groupState{implied: offsets}); string(got) != impliedSample {
		t.Errorf("encoded as %q", got)
	}
	if got := decodeState([]byte(impliedSample)).implied; !maps.Equal(got, offsets) {
		t.Errorf("decoded as %v", got)
	}
}

func FuzzImpliedOffsets(f *testing.F) {
	f.Add([]byte(impliedSample))
	f.Add([]byte(impliedSample[:5]))
	f.Add(encodeState("g", groupState{divided: []string{"pay", "refunds"}, dropped: []string{"old"}}))

	f.Fuzz(func(t *testing.T, value []byte) {
		state := decodeState(value)
		again := decodeState(encodeState("g", state))
		if !slices.Equal(again.dropped, state.dropped) {
			t.Errorf("the dropped topics %q come back as %q", state.dropped, again.dropped)
		}
		if !maps.Equal(again.implied, state.implied) || !slices.Equal(again.divided, state.divided) {
			t.Errorf("%v became %v", state, again)
		}
	})
}
