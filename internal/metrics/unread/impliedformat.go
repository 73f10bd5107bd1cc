package unread

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"sekali/group"
	"sekali/meta"
)

// A stored value has the group's id in front of the JSON, so that every look can tell cheaply whose it is.

const impliedPrefix = "implied/"

// storedTopic has the implied offsets of a group in one topic.
type storedTopic struct {
	ID      []byte          `json:"id"`
	Basis   basis           `json:"basis"`
	Offsets map[int32]int64 `json:"offsets"`
}

// impliedKey has a hash of the id, which may be longer than a key.
func impliedKey(id string) string {
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("%s%x", impliedPrefix, sum[:16])
}

// encodeImplied returns nil, which deletes the key, if there are no offsets or more than a value can hold.
func encodeImplied(id string, offsets impliedOffsets) []byte {
	if len(offsets) == 0 {
		return nil
	}

	topics := map[string]storedTopic{}
	for tp, at := range offsets {
		if _, begun := topics[tp.Topic]; !begun {
			topics[tp.Topic] = storedTopic{ID: tp.ID[:], Basis: at.basis, Offsets: map[int32]int64{}}
		}
		topics[tp.Topic].Offsets[tp.Partition] = at.offset
	}

	text, _ := json.Marshal(topics) // names and numbers cannot fail
	value := append(kbin.AppendBytes(nil, []byte(id)), text...)
	if len(value) > meta.ValueBytesMax {
		return nil
	}
	return value
}

func splitImplied(value []byte) (id string, text []byte) {
	r := kbin.Reader{Src: value}
	id = string(r.Bytes())
	return id, r.Src
}

// decodeImplied returns nil for a value that cannot be read.
func decodeImplied(value []byte) impliedOffsets {
	var topics map[string]storedTopic
	if _, text := splitImplied(value); len(text) == 0 || json.Unmarshal(text, &topics) != nil {
		return nil
	}

	offsets := impliedOffsets{}
	for name, t := range topics {
		tp := group.TP{Topic: name}
		copy(tp.ID[:], t.ID)

		for number, offset := range t.Offsets {
			tp.Partition = number
			offsets[tp] = impliedOffset{offset, t.Basis}
		}
	}
	return offsets
}
