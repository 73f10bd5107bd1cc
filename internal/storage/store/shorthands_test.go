package store

import (
	"context"
)

// Short forms of the calls that the broker makes, and views of what a store keeps to itself.

func (s *Store) applyOne(dry bool, e Edit) error { return s.Apply(context.Background(), dry, e)[0] }

func (s *Store) AddPartitions(name string, total int32) error {
	return s.AddPartitionsTo(name, total, nil, false)
}

func (s *Store) ValidatePartitions(name string, total int32) error {
	return s.AddPartitionsTo(name, total, nil, true)
}

func (s *Store) AddPartitionsTo(name string, total int32, assignment [][]int32, dry bool) error {
	return s.applyOne(dry, EditPartitions(name, total, assignment))
}

// Alter replaces what is set for a topic.
func (s *Store) Alter(id TopicID, set map[string]string) error {
	return s.Update(id, func(map[string]string) (map[string]string, error) { return set, nil })
}

func (s *Store) Update(id TopicID, fn func(old map[string]string) (map[string]string, error)) error {
	return s.applyOne(false, EditSettings(id, fn))
}

func (s *Store) UpdateGroup(id string, dry bool, edit func(set map[string]string) error) error {
	return s.applyOne(dry, EditGroup(id, edit))
}

// BeginDelete deletes a topic of a cluster, and does not wait for its name to be free.
func (s *Store) BeginDelete(id TopicID) error {
	return s.DeleteTopics(context.Background(), []TopicID{id}, nil, nil)[0]
}

// PartitionSize is the bytes one partition takes, without its index files.
type PartitionSize struct {
	TP    TP
	Bytes int64
}

// Sizes lists every partition; one that is not open counts 0.
func (s *Store) Sizes() []PartitionSize {
	var out []PartitionSize
	for _, t := range s.cat.Load().ByID {
		for _, p := range t.parts {
			if p.away.Load() {
				continue
			}
			size := PartitionSize{TP: p.tp}
			if l := p.log.Load(); l != nil {
				size.Bytes = l.Size()
			}
			out = append(out, size)
		}
	}
	return out
}

// DirectoryID is the id of this data directory.
func (s *Store) DirectoryID() string { return s.id.DirectoryID }

// Fresh reports whether Open found the directory of this cluster node new. Every partition that the node hosted at
// that moment is then in Lost.
func (s *Store) Fresh() bool { return s.cl != nil && s.cl.fresh }
