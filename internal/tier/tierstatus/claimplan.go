package tierstatus

import (
	"fmt"
	"strings"
)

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

	Owned bool `json:"-"` // the cluster owns the bucket and nobody contests that, so there is nothing to take
}

// Goes lists the losses in lines, under a heading.
func (p ClaimPlan) Goes() string {
	if len(p.Losses) == 0 {
		return "The bucket has no records that this cluster lacks.\n"
	}
	var text strings.Builder
	text.WriteString("A claim gives up these records in the bucket, and the sweep may then delete them:\n")
	for _, l := range p.Losses {
		text.WriteString("  " + l.String() + "\n")
	}
	return text.String()
}

// Refused is the whole text of a refusal.
func (p ClaimPlan) Refused() string {
	text := "the claim is refused: " + p.Refusal + ".\n" + p.Goes() + "A test copy needs no claim. Only if any other " +
		"copy is stopped for good, and its records are not needed, claim with --accept-data-loss."
	return strings.TrimSpace(text + "\n" + p.Advice)
}
