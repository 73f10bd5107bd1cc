package status

import (
	"cmp"
	"slices"

	"sekali/internal/cluster"
	"sekali/internal/front/fronttag"
)

// PlanTag is the tagged field that carries a PlanRequest in a ListPartitionReassignments request, and the Plan in its
// response, both as JSON.
const PlanTag = fronttag.PlanTag

// PlanRequest asks how the partitions could be spread over the nodes. It changes nothing.
type PlanRequest struct {
	Replicas int  `json:"replicas"` // of every topic; 0: as it has
	ByBytes  bool `json:"by_bytes,omitempty"`
}

// Plan is the moves of a spread, internal topics first.
type Plan struct {
	Moves []Move `json:"moves"`
	Loads []Load `json:"loads,omitempty"` // of every node, if the plan is by bytes
}

// Load is the bytes of a node's replicas before and after a plan.
type Load struct {
	Node   int32 `json:"node"`
	Before int64 `json:"before"`
	After  int64 `json:"after"`
}

// Move is a reassignment that is planned or under way.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Internal  bool    `json:"internal,omitempty"`
	Together  bool    `json:"together,omitempty"` // the topic's moves must begin in one request
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`

	// Of one under way.
	Waiting []int32 `json:"waiting_for,omitempty"` // the nodes of To that are not live and in sync
	Bytes   int64   `json:"bytes,omitempty"`       // of all new copies together; set by Merge
	Left    int64   `json:"bytes_left,omitempty"`  // an estimate; set by Merge
}

func (r *Report) addMove(v *cluster.View, t *cluster.Topic, p *cluster.Partition) {
	waiting := slices.DeleteFunc(slices.Clone(p.Target()), func(id int32) bool { return p.InISR(id) && v.Live(id) })
	r.Moves = append(r.Moves, Move{
		Topic: t.Name, Partition: p.TP.Partition, Internal: t.Internal, From: p.Origin, To: p.Target(), Waiting: waiting,
	})
}

func (r *Report) trimMoves() {
	slices.SortFunc(r.Moves, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	r.Moves = r.Moves[:min(len(r.Moves), ListedMax)]
}

// addMoves takes the moves of the latest view, with the progress that their leaders report.
func (s *Status) addMoves(latest *Report, reports []*Report) {
	type name struct {
		topic     string
		partition int32
	}
	s.Moves = append([]Move{}, latest.Moves...)
	moves := map[name]*Move{}
	for i, m := range s.Moves {
		moves[name{m.Topic, m.Partition}] = &s.Moves[i]
	}

	for _, r := range reports {
		for _, l := range r.Lags {
			if m := moves[name{l.Topic, l.Partition}]; m != nil {
				m.Bytes += l.Bytes
				m.Left += l.Left
			}
		}
	}
}
