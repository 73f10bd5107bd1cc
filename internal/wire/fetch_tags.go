package wire

import "encoding/binary"

// EpochEnd is a leader epoch and the offset behind its last record (KIP-595).
type EpochEnd struct {
	Epoch int32
	End   int64
}

// Leader is the current leader of a partition, as a hint for a client that asked another node (KIP-951).
type Leader struct{ ID, Epoch int32 }

// Endpoint is where clients reach a node.
type Endpoint struct {
	ID   int32
	Host string
	Port int32
	Rack *string
}

// The tagged fields of a Fetch response.
const (
	tagDiverging = 0 // of a partition
	tagLeader    = 1 // of a partition
	tagNodes     = 0 // of the response

	fetchNodesVersion = 16
)

func (e *fetchEncoder) partTags(p *FetchPart) {
	if !e.flexible {
		return
	}

	// The number of tags is written as zero, and raised in place for each one.
	count := len(e.f.head)
	e.noTags()

	if d := p.Diverging; d != nil {
		e.f.head[count]++
		e.f.head = append(e.f.head, tagDiverging, 4+8+1)
		e.int32(d.Epoch)
		e.int64(d.End)
		e.noTags()
	}

	if l := p.Leader; l != nil {
		e.f.head[count]++
		e.f.head = append(e.f.head, tagLeader, 4+4+1)
		e.int32(l.ID)
		e.int32(l.Epoch)
		e.noTags()
	}
}

func (e *fetchEncoder) responseTags(a *FetchAnswer) {
	if e.version < fetchNodesVersion || len(a.Nodes) == 0 {
		e.noTags()
		return
	}

	field := binary.AppendUvarint(nil, uint64(len(a.Nodes))+1)
	for _, n := range a.Nodes {
		field = binary.BigEndian.AppendUint32(field, uint32(n.ID))
		field = appendCompact(field, &n.Host)
		field = binary.BigEndian.AppendUint32(field, uint32(n.Port))
		field = append(appendCompact(field, n.Rack), 0)
	}

	e.f.head = binary.AppendUvarint(append(e.f.head, 1, tagNodes), uint64(len(field)))
	e.f.head = append(e.f.head, field...)
}

// appendCompact appends a compact nullable string.
func appendCompact(dst []byte, s *string) []byte {
	if s == nil {
		return append(dst, 0)
	}
	return append(binary.AppendUvarint(dst, uint64(len(*s))+1), *s...)
}
