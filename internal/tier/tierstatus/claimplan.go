package tierstatus

import "fmt"

// Loss is offsets of a partition that the bucket has, in objects or in its newest backup, and that a claim gives up.
type Loss struct {
	Topic     string `json:"topic"` // its id, if neither the claimant nor the newest backup has the name
	Partition int32  `json:"partition"`
	First     int64  `json:"first"`
	Last      int64  `json:"last"`
	Bytes     int64  `json:"bytes"` // of the segments that have any of the offsets
}

// String is a line of a plan.
func (l Loss) String() string {
	return fmt.Sprintf("%s-%d: offsets %d to %d, %d bytes", l.Topic, l.Partition, l.First, l.Last, l.Bytes)
}

// ClaimPlan is what it would cost to take the bucket over.
type ClaimPlan struct {
	Losses  []Loss `json:"losses,omitempty"`
	Refusal string `json:"refusal,omitempty"` // why the loss has to be accepted; empty if it need not be
	Advice  string `json:"advice,omitempty"`  // what to do instead; it ends with a command
}
