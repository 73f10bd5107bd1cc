package journal

import (
	"encoding/json"
	"reflect"
	"testing"
)

const sampleNotes = `{"damage":"d","unkept":"u","logged":5,"doubt":"o","legacy":true,` +
	`"removed":[{"group":"g","queue":true,"topic":"a","partition":1,"offset":2}],` +
	`"tails":[{"topic":"a","topic_id":"` + sampleID + `","partition":0,"open":{"7":1},"from":3,"next":8,"held":true,` +
	`"entry":2}],"overridden":[{"topic":"a","partition":0,"first_offset":1,"last_offset":6,"bytes":9,"kept_in":"k"}],` +
	`"topics":{"a":{"new":true,"created":true,` +
	`"partitions":{"0":{"origin":{"node":1,"epoch":2,"time":3},"transactional":true,"cleared":4}}}}}`

func withNotes(t *testing.T, notes []byte) (*State, error) {
	s := new(State)
	if err := json.Unmarshal([]byte(sampleState), s); err != nil {
		t.Fatal(err)
	}
	return s, s.decodeNotes(notes)
}

func TestNotesLeaveTheValueAsItWas(t *testing.T) {
	s, err := withNotes(t, []byte(sampleNotes))
	if err != nil {
		t.Fatal(err)
	}
	value, _ := json.Marshal(s)
	if notes, _ := s.encodeNotes(); string(notes) != sampleNotes || string(value) != sampleState {
		t.Errorf("%s\n%s", notes, value)
	}
	var e Entry
	if err := e.encodeState(s); err != nil {
		t.Fatal(err)
	}
	if again, err := e.state(); err != nil || !reflect.DeepEqual(again, s) {
		t.Errorf("%+v, %v", again, err)
	}
}

func TestFirstCopyWithoutNotesHasNoFreshTime(t *testing.T) {
	parts := []Partition{{Fresh: 6, Lag: 1}, {Fresh: 6, Lag: 1, Limit: 1}}
	s := State{Cut: new(Cut), Topics: []Topic{{Partitions: parts}}}
	if err := s.decodeNotes(nil); err != nil || parts[0].Fresh != 0 || parts[1].Fresh != 6 ||
		parts[0].Origin != (Origin{Node: UnknownNode, Time: 6}) {
		t.Errorf("M10: %+v, %v", s.Topics, err)
	}
}

func FuzzNotes(f *testing.F) {
	f.Add([]byte(sampleNotes))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := withNotes(t, text)
		if err != nil {
			return
		}
		if text, err = s.encodeNotes(); err == nil {
			_, err = withNotes(t, text)
		}
		if err != nil {
			t.Fatalf("what was read cannot be written and read again: %v", err)
		}
	})
}
