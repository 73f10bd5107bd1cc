package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// The stored form of a state is described in docs/format/worker-state.md.
const (
	// checkpointKey is the key of the last record of each transaction.
	checkpointKey     = "sekali.checkpoint"
	checkpointVersion = 1
	// acceptValue is an operator's checkpoint: the records before it and the group's offsets count as they are.
	acceptValue = "accept"

	// keyMemory is about what entries takes for a key, beyond its bytes.
	keyMemory = 48
	// heapGrowth is how far Go's collector lets the heap grow beyond what is in use, by default.
	heapGrowth = 2
)

var errNewer = errors.New("a later release has written it")

// checkpoint says whose state a topic is, and what it must hold.
type checkpoint struct {
	Version int     `json:"version"`
	Group   string  `json:"group"`
	Input   string  `json:"input"`
	Offsets []int64 `json:"offsets"` // by partition of the input
	digest
}

// digest sums up a state, whatever the order of its changes.
type digest struct {
	Keys int64  `json:"keys"`
	Sum  uint64 `json:"sum,string"`
}

func parseCheckpoint(value []byte) (checkpoint, error) {
	// Another version may give the other fields other types, so the version counts even if those cannot be read.
	var p checkpoint
	err := json.Unmarshal(value, &p)
	switch {
	case p.Version > checkpointVersion:
		return checkpoint{}, fmt.Errorf("%w, in version %d", errNewer, p.Version)
	case err != nil:
		return checkpoint{}, err
	case p.Version != checkpointVersion || p.Group == "" || p.Input == "" || len(p.Offsets) == 0:
		return checkpoint{}, errors.New("it lacks its version, group, input or offsets")
	case p.Keys < 0 || slices.Min(p.Offsets) < -1:
		return checkpoint{}, errors.New("it has a negative number")
	}
	return p, nil
}

func (p *checkpoint) encode() []byte {
	value, _ := json.Marshal(p) // strings and numbers cannot fail
	return value
}

// offset returns the group's offset in a partition of the input, or -1.
func (p *checkpoint) offset(partition int32) int64 {
	if int(partition) >= len(p.Offsets) {
		return -1
	}
	return p.Offsets[partition]
}

func (p *checkpoint) setOffset(partition int32, offset int64) {
	for len(p.Offsets) <= int(partition) {
		p.Offsets = append(p.Offsets, -1)
	}
	p.Offsets[partition] = offset
}

// totals are the digest of a state, and the memory that a process needs for it.
type totals struct {
	digest
	memory int64
}

// count adds an entry with the sign 1, and subtracts it with -1.
func (t *totals) count(e entry, sign int64) {
	if e.both == nil {
		return
	}
	t.Keys += sign
	t.Sum += uint64(sign) * xxhash.Sum64(e.both) * uint64(2*e.keyLen+1)
	t.memory += sign * heapGrowth * int64(len(e.both)+keyMemory)
}
