package store

import (
	"errors"
	"fmt"
	"math"
	"path"

	"sekali/internal/vfs"
	"sekali/meta"
)

// Replicas is the content of ReplicasFile. A replica is entered before its log acknowledges anything, so an entry
// without its directory is a lost copy, and a hosted partition without an entry is merely new. Unlike the offset files
// it goes by topic id, which tells a topic from an earlier one of the same name.
type Replicas struct {
	Identity                  // as meta.properties has it, which is restored from here
	Rev      meta.Rev         // of the metadata when it was written
	Copies   map[Replica]bool // true: marked as lost by a repair
	Short    map[Replica]bool // those of Copies that may lack acknowledged records; see Store.Shortened
}

// The values of a copy's entry, besides 0.
const (
	entryLost  = 1
	entryShort = 2
)

// Replica names one copy in Replicas.
type Replica struct {
	ID        TopicID
	Partition int32
}

func (p *part) replica() Replica { return Replica{p.tp.ID, p.tp.Partition} }

// The partition numbers of the entries that are about the node; no topic has so many.
const (
	clusterEntry   = math.MaxInt32     // cluster id and revision
	directoryEntry = math.MaxInt32 - 1 // directory id and node id
)

// ReadReplicas reads ReplicasFile; the error of a missing one is fs.ErrNotExist.
func ReadReplicas(fs vfs.FS, dir string) (Replicas, error) {
	name := path.Join(dir, ReplicasFile)
	b, err := vfs.ReadFile(fs, name)
	if err != nil {
		return Replicas{}, fmt.Errorf("store: %w", err)
	}
	r, err := decodeReplicas(b)
	if err != nil {
		return Replicas{}, fmt.Errorf("store: %s: %w", name, err)
	}
	return r, nil
}

func decodeReplicas(b []byte) (Replicas, error) {
	o, err := DecodeOffsets(b)
	if err != nil {
		return Replicas{}, err
	}

	r := Replicas{Copies: make(map[Replica]bool, len(o))}
	for at, value := range o {
		if at.Partition == clusterEntry {
			r.ClusterID, r.Rev = at.Topic, meta.Rev(value)
			continue
		}
		if at.Partition == directoryEntry {
			r.DirectoryID, r.NodeID = at.Topic, int32(value)
			continue
		}

		id, err := ParseTopicID(at.Topic)
		if err != nil {
			return Replicas{}, err
		}
		c := Replica{id, at.Partition}
		r.Copies[c] = value == entryLost
		if value == entryShort {
			r.noteShort(c)
		}
	}

	if r.ClusterID == "" || r.DirectoryID == "" {
		return Replicas{}, errors.New("it names no node")
	}
	// The form of the offset files lets a checksum be left out; here it is not.
	if string(b) != string(EncodeOffsets(r.entries())) {
		return Replicas{}, errors.New("checksum missing")
	}
	return r, nil
}

func (r *Replicas) noteShort(c Replica) {
	if r.Short == nil {
		r.Short = map[Replica]bool{}
	}
	r.Short[c] = true
}

func (r Replicas) entries() Offsets {
	o := Offsets{{r.ClusterID, clusterEntry}: int64(r.Rev), {r.DirectoryID, directoryEntry}: int64(r.NodeID)}
	for c, lost := range r.Copies {
		at := Place{c.ID.String(), c.Partition}
		switch {
		case lost:
			o[at] = entryLost
		case r.Short[c]:
			o[at] = entryShort
		default:
			o[at] = 0
		}
	}
	return o
}

// WriteReplicas replaces ReplicasFile; it returns when the new one is durable.
func WriteReplicas(fs vfs.FS, dir string, r Replicas) error {
	return WriteOffsets(fs, dir, ReplicasFile, r.entries())
}

// fileReplicas enters the copies that there are or should be, those of deleted topics until they are removed; under
// member.disk.
func (s *Store) fileReplicas() error {
	r := Replicas{Identity: s.id, Copies: map[Replica]bool{}}
	enter := func(p *part) { r.Copies[p.replica()] = p.marked }

	s.mu.Lock()
	r.Rev = s.cl.rev
	s.parts(func(p *part) {
		enter(p)
		if p.shortened.Load() {
			r.noteShort(p.replica())
		}
	})
	for _, p := range s.cl.doomed {
		if !p.away.Load() {
			enter(p)
		}
	}
	s.mu.Unlock()

	return WriteReplicas(s.c.FS, s.c.Dir, r)
}
