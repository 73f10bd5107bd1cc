package front

import "encoding/binary"

// partitionOf places a record: where it says, else by its key, else by its id, else in the call's own partition.
func partitionOf(r *Record, partitions, own int32) int32 {
	switch {
	case r.Partition != nil:
		return *r.Partition
	case r.Key != nil:
		return int32(murmur2(r.Key)&0x7fffffff) % partitions
	case r.ID != "":
		return int32(murmur2([]byte(r.ID))&0x7fffffff) % partitions
	}
	return own
}

// nextInTurn returns the next partition that has a leader, or any if none has.
func (r *route) nextInTurn() int32 {
	n, first := uint32(len(r.leaders)), r.turn.Add(1)-1
	for i := range n {
		if p := (first + i) % n; r.leaders[p] != "" {
			return int32(p)
		}
	}
	return int32(first % n)
}

// returnTurn undoes nextInTurn for a call that will ask again. With two turns each, such calls would never reach half
// of an even number of partitions.
func (r *route) returnTurn() { r.turn.Add(^uint32(0)) }

// murmur2 is MurmurHash2 with the seed of Kafka's Java producer.
func murmur2(b []byte) uint32 {
	const seed, m = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * m
		h = h*m ^ (k^k>>24)*m
	}

	for i, c := range b {
		h ^= uint32(c) << (8 * i)
	}
	if len(b) > 0 {
		h *= m
	}

	h = (h ^ h>>13) * m
	return h ^ h>>15
}
