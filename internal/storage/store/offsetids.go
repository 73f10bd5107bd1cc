package store

import (
	"maps"
	"math"
)

// Offset files go by topic name. An earlier state of one could give a topic the log start of a deleted namesake, and
// followers would delete up to it. So a cluster node's files also list the ids of their topics.

// IDEntry is the partition number of an entry of an offset file that has a topic id in place of a name.
const IDEntry = math.MaxInt32 - 1

// withIDs adds the id of each topic that has an offset above 0.
func (s *Store) withIDs(o Offsets) Offsets {
	if s.cl == nil {
		return o
	}

	ids := map[TopicID]bool{}
	s.parts(func(p *part) {
		if o[p.place()] > 0 {
			ids[p.tp.ID] = true
		}
	})
	for id := range ids {
		o[Place{id.String(), IDEntry}] = 0
	}
	return o
}

// dropNamesakes removes the entries of earlier topics from a file that lists ids.
func (s *Store) dropNamesakes(o Offsets) {
	ids := map[string]bool{}
	for at := range o {
		if at.Partition == IDEntry && s.cl != nil {
			ids[at.Topic] = true
		}
	}

	topics := s.cat.Load().ByName
	maps.DeleteFunc(o, func(at Place, _ int64) bool {
		t := topics[at.Topic]
		return len(ids) > 0 && t != nil && !ids[t.ID.String()]
	})
}

// guessesStart reports whether a log whose start is not on file may begin at its first segment. Where another replica
// can tell, it must not: a missing segment would pass for a deleted one, and the followers would delete theirs.
func (s *Store) guessesStart(p *part) bool {
	return s.cl == nil || s.cl.Spared == nil || !s.cl.Spared(p.tp)
}
