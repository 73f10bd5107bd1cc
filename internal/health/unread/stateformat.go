package unread

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"sekali/internal/group"
	"sekali/meta"
)

// A stored value has the group's id in front of the JSON, so that every poll can tell cheaply whose it is.

const statePrefix = "implied/"

// storedTopic is the state of a group in one topic.
type storedTopic struct {
	ID      []byte          `json:"id"`
	Basis   basis           `json:"basis"`
	Offsets map[int32]int64 `json:"offsets"`
	Divided bool            `json:"divided,omitempty"`
	Dropped bool            `json:"dropped,omitempty"`
}

// stateKey has a hash of the id, which may be longer than a key.
func stateKey(id string) string {
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("%s%x", statePrefix, sum[:16])
}

// encodeState returns nil, which deletes the key, if there is nothing to store or more than a value can hold.
func encodeState(id string, state groupState) []byte {
	if !state.isStored() {
		return nil
	}

	topics := map[string]storedTopic{}
	for tp, at := range state.implied {
		if _, begun := topics[tp.Topic]; !begun {
			topics[tp.Topic] = storedTopic{ID: tp.ID[:], Basis: at.basis, Offsets: map[int32]int64{}}
		}
		topics[tp.Topic].Offsets[tp.Partition] = at.offset
	}
	for _, name := range state.divided {
		t := topics[name]
		t.Divided = true
		topics[name] = t
	}
	for _, name := range state.dropped {
		t := topics[name]
		t.Dropped = true
		topics[name] = t
	}

	text, _ := json.Marshal(topics) // names and numbers cannot fail
	value := append(kbin.AppendBytes(nil, []byte(id)), text...)
	if len(value) > meta.ValueBytesMax {
		return nil
	}
	return value
}

func splitState(value []byte) (id string, text []byte) {
	r := kbin.Reader{Src: value}
	id = string(r.Bytes())
	return id, r.Src
}

// decodeState returns an empty state for a value that cannot be read.
func decodeState(value []byte) (state groupState) {
	var topics map[string]storedTopic
	if _, text := splitState(value); len(text) == 0 || json.Unmarshal(text, &topics) != nil {
		return state
	}

	state.implied = impliedOffsets{}
	for name, t := range topics {
		if t.Divided {
			state.divided = append(state.divided, name)
		}
		if t.Dropped {
			state.dropped = append(state.dropped, name)
		}

		tp := group.TP{Topic: name}
		copy(tp.ID[:], t.ID)

		for number, offset := range t.Offsets {
			tp.Partition = number
			state.implied[tp] = impliedOffset{offset, t.Basis}
		}
	}

	slices.Sort(state.divided)
	slices.Sort(state.dropped)
	return state
}
