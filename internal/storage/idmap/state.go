package idmap

import "time"

// State is what an operator is shown of one partition's ids.
type State struct {
	Runs, RunBytes, FilterBytes int64 // RunBytes includes FilterBytes
	PageReads                   int64 // since the log was opened
	MemoryBytes                 int64 // of the table

	Loading    bool    // ids are rejected until the table is ready
	Rebuilding bool    // the window is being read from the log; unless Loading, the old runs answer meanwhile
	Progress   float64 // of the rebuild, from 0 to 1
	Damaged    bool    // a page of a run is damaged
	Incomplete bool    // the table may lack ids of the window, until a rebuild has replaced it
	Stalled    bool    // a rebuild has failed or lacked the space to begin, and none has succeeded since

	Rejects     Reject        // why the latest batch was rejected, until a new id is stored again
	RejectsFor  time.Duration // since the first of those rejections
	RejectedAgo time.Duration // since the latest
}

// NeedsRebuild reports whether the table lacks ids until they are read from the log, whether or not that has begun.
func (s State) NeedsRebuild() bool {
	return s.Rebuilding || s.Damaged || s.Incomplete || (s.Loading && s.Stalled)
}

// Reject is a reason for which a partition takes no new ids, whatever the batch.
type Reject int

// The reasons.
const (
	RejectNone        Reject = iota
	RejectLimit              // sekali.dedup.max.ids
	RejectLevel              // the cluster's feature level keeps the limit of a release without runs
	RejectMemory             // sekali.dedup.memory.bytes
	RejectUnlisted           // the directory's feature could not be listed
	RejectUnavailable        // a table of the topic is loading, offline or led elsewhere
	RejectDamage             // of a page of a run
)

// String returns the reason as a label.
func (r Reject) String() string {
	return [...]string{"", "max-ids", "feature-level", "memory", "feature-list", "unavailable", "damage"}[r]
}
