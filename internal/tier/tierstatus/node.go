// Package tierstatus describes tiering to the operator: what each node reports, and what follows from all reports.
package tierstatus

// Claim says whether a cluster may write to its bucket.
type Claim string

// The states of the claim.
const (
	Unclaimed Claim = "unclaimed" // nothing has needed the bucket yet
	Held      Claim = "held"
	Missing   Claim = "missing" // restored, or another cluster owns the prefix: the bucket is only read
)

// Node is what one node knows without a request to the bucket or to another node.
type Node struct {
	URL        string      `json:"url"`
	Claim      Claim       `json:"claim"`
	ClaimError string      `json:"claim_error,omitempty"`
	Traffic    Traffic     `json:"traffic"`
	Backup     Backup      `json:"backup,omitzero"`
	ReadErrors int64       `json:"read_errors"` // failed downloads, and missing or damaged objects
	CacheBytes int64       `json:"cache_bytes"`
	Tiered     int         `json:"tiered"`               // partitions of tiered topics, whoever leads them
	Partitions []Partition `json:"partitions,omitempty"` // the tiered ones that it leads

	Sweep         Sweep  `json:"sweep,omitzero"` // of the controller
	ScrubbedBytes int64  `json:"scrubbed_bytes"`
	Reuploads     int64  `json:"reuploads"`                // missing or damaged objects that it has replaced from its disk
	ManifestError string `json:"manifest_error,omitempty"` // why a lost manifest cannot be rebuilt
}

// Sweep is the state of the deletion of dead objects.
type Sweep struct {
	TimeMs int64  `json:"time_ms,omitempty"` // of the last one that succeeded since the node's start
	Held   string `json:"held,omitempty"`    // why it kept dead objects beyond the delay
	Forked bool   `json:"forked,omitempty"`  // a twin's protest keeps them until a claim by command
	Error  string `json:"error,omitempty"`   // of the last attempt
}

// Backup is the newest complete backup in the bucket that a node knows of.
type Backup struct {
	Name       string `json:"name,omitempty"`
	TimeMs     int64  `json:"time_ms,omitempty"`
	IntervalMs int64  `json:"interval_ms,omitempty"` // not positive: no periodic backups
	Error      string `json:"error,omitempty"`       // of the last attempt
}

// Partition is a tiered partition as its leader sees it.
type Partition struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	LogStart    int64  `json:"log_start"`
	LocalStart  int64  `json:"local_start"`
	TierEnd     int64  `json:"tier_end"`
	LogEnd      int64  `json:"log_end"`
	LocalBytes  int64  `json:"local_bytes"`
	RemoteBytes int64  `json:"remote_bytes"`
	DueBytes    int64  `json:"due_bytes"`             // in sealed segments that should be in the bucket by now
	Blocked     string `json:"blocked,omitempty"`     // why uploads wait
	Failed      bool   `json:"failed,omitempty"`      // the last upload or check failed, and Blocked says why
	BadObjects  int    `json:"bad_objects,omitempty"` // missing or damaged in the bucket
	Bad         string `json:"bad,omitempty"`         // describes the first
}
