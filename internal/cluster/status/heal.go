package status

import (
	"fmt"
	"slices"
	"time"

	"sekali/internal/cluster"
)

// Heal is the controller's plan for rebuilding the replicas of nodes that are gone.
type Heal struct {
	Nodes  []int32 `json:"nodes"`
	WaitMs int64   `json:"wait_ms"`        // until moves may begin
	Held   string  `json:"held,omitempty"` // why none begins

	// The replicas that the nodes still have.
	Planned int `json:"planned"`
	Moving  int `json:"moving"`
	Blocked int `json:"blocked"`

	Left  int64      `json:"bytes_left"` // of the planned and the moving ones
	Steps []HealStep `json:"steps"`      // in the order of healStates, ListedMax at most
}

// HealStep is what becomes of one replica.
type HealStep struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	State     string  `json:"state"`
	Reason    string  `json:"reason,omitempty"` // why it is blocked
	From      []int32 `json:"from"`
	To        []int32 `json:"to,omitempty"`
	Bytes     int64   `json:"bytes"`
	Copied    int64   `json:"bytes_copied"` // an estimate; set by Merge
}

const (
	stepBlocked = "blocked"
	stepMoving  = "moving"
	stepPlanned = "planned"
)

var healStates = []string{stepBlocked, stepMoving, stepPlanned}

// HealOf describes a plan, which may be nil.
func HealOf(r *cluster.Rebuild) *Heal {
	if r == nil {
		return nil
	}

	h := &Heal{Nodes: r.Nodes, WaitMs: r.Wait.Milliseconds(), Held: r.Held, Steps: []HealStep{}}
	h.Planned, h.Moving, h.Blocked = r.Count()
	for _, s := range r.Steps {
		state := stepPlanned
		if s.Begun {
			state = stepMoving
		}
		if s.Blocked != "" {
			state = stepBlocked
		} else {
			h.Left += s.Bytes
		}
		h.Steps = append(h.Steps, HealStep{s.Topic, s.TP.Partition, state, s.Blocked, s.From, s.To, s.Bytes, 0})
	}

	slices.SortStableFunc(h.Steps, func(a, b HealStep) int {
		return slices.Index(healStates, a.State) - slices.Index(healStates, b.State)
	})
	h.Steps = h.Steps[:min(len(h.Steps), ListedMax)]
	return h
}

// String is the state of the plan in one line.
func (h *Heal) String() string {
	line := fmt.Sprint("healing of the nodes ", h.Nodes)
	if len(h.Nodes) == 1 {
		line = fmt.Sprint("healing of node ", h.Nodes[0])
	}
	if h.Held != "" {
		return line + " is on hold: " + h.Held
	}
	if h.WaitMs > 0 {
		line += fmt.Sprint(" begins in ", time.Duration((h.WaitMs+999)/1000)*time.Second)
	}
	return fmt.Sprintf("%s: %d moving, %d planned, %d blocked", line, h.Moving, h.Planned, h.Blocked)
}

// addHeal takes the plan from the controller's report, which may be nil, and its progress from the moves.
func (s *Status) addHeal(controller *Report) {
	if controller == nil || controller.Heal == nil {
		return
	}

	h := *controller.Heal
	s.Heal, h.Steps = &h, slices.Clone(h.Steps)
	for i, step := range h.Steps {
		if step.State != stepMoving {
			continue
		}
		at := slices.IndexFunc(s.Moves, func(m Move) bool { return m.Partition == step.Partition && m.Topic == step.Topic })
		if at >= 0 {
			h.Steps[i].Copied = min(max(s.Moves[at].Bytes-s.Moves[at].Left, 0), step.Bytes)
			h.Left -= h.Steps[i].Copied
		}
	}
}

// judgeEmptyVoters names the nodes whose absence no partition shows, although it brings etcd closer to a standstill.
func (s *Status) judgeEmptyVoters() {
	if s.Etcd == nil || s.Partitions.Total == 0 || s.Partitions.UnderReplicated > 0 {
		return
	}

	down := slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool {
		return n.Responds || !slices.Contains(s.Etcd.Voters, n.ID)
	})
	voters := len(s.Etcd.Voters)
	for _, n := range down {
		if n.State == Fenced && n.Replicas == 0 && !n.Removing {
			s.problem(Degraded, "node %d has no replicas but is still a voter of etcd, which needs %d of %d and has %d: "+
				"if it is lost, run `sekali cluster remove %[1]d`", n.ID, voters/2+1, voters, voters-len(down))
		}
	}
}
