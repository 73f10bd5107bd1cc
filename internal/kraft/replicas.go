package kraft

import (
	"fmt"
	"slices"
)

// isrTag is the tag of the in-sync replicas in a change of a partition.
const isrTag = 0

type partition struct {
	topic [16]byte
	n     int32
}

// copyState is how the node's replica of a partition stands to the others.
type copyState struct {
	others bool // other brokers have replicas
	inSync bool // the node is in the last ISR that had a member
}

// Copies names, as topic-number and sorted, the partitions of which other brokers may have more records than the node.
type Copies struct {
	Absent []string // the node has no replica
	Behind []string // its replica is outside the ISR
	InSync []string // as far as the node knows: a broker does not learn what happens after it stops
}

// Copies judges every partition that has a replica on another broker.
func (k *Metadata) Copies() (c Copies) {
	for id, partitions := range k.Held {
		for n, here := range partitions {
			name := fmt.Sprintf("%s-%d", k.Names[id], n)
			switch state := k.copies[partition{id, n}]; {
			case !state.others:
			case !here:
				c.Absent = append(c.Absent, name)
			case !state.inSync:
				c.Behind = append(c.Behind, name)
			default:
				c.InSync = append(c.InSync, name)
			}
		}
	}

	slices.Sort(c.Absent)
	slices.Sort(c.Behind)
	slices.Sort(c.InSync)
	return c
}

// hold notes whether the node, and any other, is among the replicas of a partition.
func (k *Metadata) hold(id [16]byte, n int32, replicas []int32) {
	if k.Held[id] == nil {
		k.Held[id] = map[int32]bool{}
	}
	k.Held[id][n] = slices.Contains(replicas, k.node)

	state := k.copies[partition{id, n}]
	state.others = slices.ContainsFunc(replicas, func(node int32) bool { return node != k.node })
	k.copies[partition{id, n}] = state
}

// noteISR notes whether the node is in sync. It ignores an empty ISR: Kafka 4 empties it when its last member stops,
// and that member has every record.
func (k *Metadata) noteISR(id [16]byte, n int32, isr []int32) {
	if len(isr) > 0 {
		state := k.copies[partition{id, n}]
		state.inSync = slices.Contains(isr, k.node)
		k.copies[partition{id, n}] = state
	}
}

// nodes reads a compact array of node ids.
func (f *fields) nodes() (ids []int32) {
	for left := max(f.uvarint(), 1) - 1; left > 0 && !f.bad; left-- {
		ids = append(ids, f.int32())
	}
	return ids
}
