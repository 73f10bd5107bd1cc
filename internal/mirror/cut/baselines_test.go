package cut

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/group"
)

func TestACutHasAnOffsetWhereABaselineSaysWhereAGroupBegins(t *testing.T) {
	s := newScene(t)
	for range 3 {
		s.write(debits, nobody, nil, nil)
	}

	store := func(l group.Logged) (key []byte) {
		r, _ := l.Record()
		s.write(offsets, nobody, r.Key, r.Value)
		return r.Key
	}
	want := map[OffsetKey]Offset{}
	commit := func(id string, p Partition, offset int64) {
		store(group.Logged{Type: 1, Group: id, Topic: p.Topic, Value: &kmsg.OffsetCommitValue{Version: 3, Offset: offset}})
		want[OffsetKey{id, p}] = Offset{Offset: offset}
	}

	keys := map[string][]byte{}
	for id, b := range map[string]group.Baseline{
		"early": {Ends: []int64{0}}, "undecided": {Ends: []int64{2}},
		"at-end":    {Ends: []int64{2}, Starts: []group.Start{group.AtEnd}},
		"committed": {Ends: []int64{0}}, "reset": {Ends: []int64{0}}, "silent": {Ends: []int64{0}},
	} {
		keys[id] = store(group.Logged{Type: group.KeyBaseline, Group: id, Topic: debits.Topic, Value: &b})
		if id != "silent" {
			commit(id, credits, 0)
		}
	}
	commit("committed", debits, 1)
	s.write(offsets, nobody, keys["reset"], nil)

	want[OffsetKey{"early", debits}], want[OffsetKey{"at-end", debits}] = Offset{}, Offset{Offset: 2}
	want[OffsetKey{"silent", debits}] = Offset{}
	if got := s.cut().Offsets; !maps.Equal(got, want) {
		t.Errorf("the cut has %v, want %v", got, want)
	}
}
