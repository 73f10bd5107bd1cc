package status

import (
	"sekali/internal/front/fronttag"
	"sekali/internal/tier/tierstatus"
)

// ChangeTag is the tagged field that carries a Change in a DescribeQuorum request, and its Outcome in the response,
// both as JSON.
const ChangeTag = fronttag.ChangeTag

// Action is what a Change does to a node.
type Action string

// The actions. Each may be repeated.
const (
	Remove  Action = "remove"
	Keep    Action = "keep" // ends a removal
	Replace Action = "replace"
	GiveUp  Action = "give_up" // no election waits for the node
	// ElectStale gives a stranded partition to the node. Once it has, a repetition is rejected.
	ElectStale Action = "elect_stale"

	// SkipLost concerns no node. It lists the ranges that no replica can read, and with AcceptLoss gives them up.
	SkipLost Action = "skip_lost"
	// ClaimTier concerns no node either. It takes the bucket over, also for a single node.
	ClaimTier Action = "claim_tier"
	// PlanClaim says what ClaimTier would give up. It is an action of its own, since an older node would ignore a flag
	// and claim.
	PlanClaim Action = "plan_claim"
)

// Change asks for the next step of an action. It needs the right to alter the cluster.
type Change struct {
	Action     Action `json:"action"`
	Node       int32  `json:"node"`
	AcceptLoss bool   `json:"accept_loss,omitempty"`
	Partition  string `json:"partition,omitempty"` // as topic-number; for SkipLost, empty means all
	Epoch      int32  `json:"epoch,omitzero"`      // of ElectStale: the leader epoch that the plan has seen
}

// Loss is a range of offsets that no replica can read.
type Loss struct {
	Partition string `json:"partition"`
	First     int64  `json:"first"`
	Last      int64  `json:"last"`
	Bytes     int64  `json:"bytes,omitzero"` // 0: not known
	Kept      string `json:"kept,omitempty"` // why it cannot be given up
}

// Outcome is how far a Change has come. Unless it is done or rejected, the request is to be sent again, to any node.
type Outcome struct {
	Done     bool    `json:"done,omitempty"`
	Hosted   int     `json:"hosted,omitempty"` // replicas that are still to be moved
	Down     []int32 `json:"down,omitempty"`   // other nodes, for which those moves may be waiting
	Rejected string  `json:"rejected,omitempty"`
	Stalled  string  `json:"stalled,omitempty"` // why this attempt made no progress
	Losses   []Loss  `json:"losses,omitempty"`

	Claim *tierstatus.ClaimPlan `json:"claim,omitempty"`
}
