package tierformat

import (
	"encoding/json"
	"errors"
	"fmt"
)

// KeyFile is a recent copy of the key in a partition's directory. It exists while the tier holds records.
const KeyFile = "sekali.tier"

// ErrKeyLost is for a partition whose KeyFile shows records of which the metadata knows nothing.
var ErrKeyLost = errors.New("the metadata has forgotten the partition's records in the bucket: with the right " +
	"sekali.tier.url, remote.storage.enable=true finds them again")

// Key is what the metadata holds of a partition. The tier has the offsets [Start, End), whatever else the manifest
// lists.
type Key struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	Epoch int32 `json:"epoch"` // the leader epoch of offset End-1, or -1
	// Seq only rises. An upload is published only while Seq is the one in the names of its objects.
	Seq      int64  `json:"seq"`
	Manifest string `json:"manifest,omitempty"` // the object's name, which contains its hash
	Paused   bool   `json:"paused,omitempty"`   // the settings forbid uploads, and Seq has risen since
	// Surplus asks for a new manifest. This one lists dead objects, which each backup would keep from the sweep.
	Surplus bool `json:"surplus,omitempty"`

	// The rest sums up the manifest. It is outdated if Start has reached Oldest.Next.
	Bytes   int64  `json:"bytes"`
	MaxTime int64  `json:"max_time"`
	Written int64  `json:"written"` // the latest of all objects
	Oldest  Extent `json:"oldest,omitzero"`
	// The sum of the objects' IndexHash, and the oldest one's share. They tell histories of the same size apart. 0.3.0
	// drops them.
	Hash       uint64 `json:"hash,omitempty"`
	OldestHash uint64 `json:"oldest_hash,omitempty"`
}

// SeqsPerEra puts the sequence numbers after a takeover above all that a former owner can reach.
const SeqsPerEra = 100_000_000

// Era returns the generation of the takeover that a sequence number follows, or 0.
func Era(seq int64) int64 { return seq / SeqsPerEra }

// Extent is an object or a segment as retention sees it.
type Extent struct {
	Next    int64 `json:"next"`
	Bytes   int64 `json:"bytes"`
	Written int64 `json:"written"`
}

// Holds reports whether the tier has any offset.
func (k Key) Holds() bool { return k.Start < k.End }

// Encode returns the value of the key.
func (k Key) Encode() []byte {
	b, _ := json.Marshal(k) // numbers and a string cannot fail
	return b
}

// DecodeKey is the inverse of Encode.
func DecodeKey(b []byte) (k Key, err error) {
	if json.Unmarshal(b, &k) != nil || k.Start < 0 || k.End < k.Start || k.Seq < 0 {
		return Key{}, fmt.Errorf("the key of a tiered partition is %w", ErrDamaged)
	}
	return k, nil
}

// EmptyAt returns the next key, which holds nothing and continues at an offset.
func (k Key) EmptyAt(offset int64) Key {
	return Key{Start: offset, End: offset, Epoch: -1, Seq: k.Seq + 1, Paused: k.Paused, MaxTime: -1}
}

// From returns the key without the offsets below start.
func (k Key) From(start int64) Key {
	if start > k.Start && start >= k.End {
		return k.EmptyAt(start)
	}

	k.Start = max(k.Start, start)
	if k.Holds() && k.Start >= k.Oldest.Next { // the manifest now lists a dead object
		k.Surplus = true
	}
	return k
}

// Publish returns the next key, which holds m, and the content of the manifest that it names.
func (k Key) Publish(m Manifest) (Key, []byte) {
	name, b := m.Root().Encode(k.Seq)
	return KeyOf(name, m), b
}

// KeyOf returns the key that holds m, which is the manifest of that name or a part of it.
func KeyOf(name string, m Manifest) Key {
	n, _ := ParseName(name)
	return Key{Start: m.Start, End: m.End, Epoch: m.EpochAt(m.End - 1), Seq: n.Seq + 1, Manifest: name}.Summing(m)
}

// Summing returns the key with an up-to-date summary of its manifest.
func (k Key) Summing(m Manifest) Key {
	k.Bytes, k.Hash = 0, 0
	k.MaxTime, k.Written = -1, 0
	k.Oldest, k.OldestHash = Extent{}, 0

	objects := m.Within(k.Start, k.End).Objects
	if len(objects) > 0 {
		k.Oldest, k.OldestHash = objects[0].Extent(), objects[0].IndexHash
	}
	return k.Adding(objects)
}

// Adding returns the key with further objects in its summary.
func (k Key) Adding(objects []Object) Key {
	for _, o := range objects {
		k.Hash += o.IndexHash
		k.Bytes += o.Extent().Bytes
		k.MaxTime = max(k.MaxTime, o.MaxTime)
		k.Written = max(k.Written, o.Written)
	}
	return k
}
