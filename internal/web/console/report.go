package console

import (
	"bytes"
	"context"
	"encoding/gob"
	"time"

	"sekali/internal/access/quota"
	"sekali/internal/cluster/status"
	"sekali/internal/front/fronttag"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
)

// Tag is the tagged field that carries a Query in a DescribeQuorum request between nodes, and a Report in the response.
const Tag = fronttag.ConsoleTag

// Source is the nodes of a cluster, or a single one. It applies no ACL.
type Source interface {
	// Nodes lists the nodes worth asking, this one among them, and those that are known to be down.
	Nodes() (live, down []int32)
	// Ask returns a node's report. It must return soon after ctx ends.
	Ask(ctx context.Context, node int32, q *Query) (*Report, error)
}

// Query selects the parts of a Report.
type Query struct {
	Health     bool
	Layout     bool
	Logs       bool
	Topic      string // if set, Layout and Logs cover only this topic, and Layout has its settings
	Held       bool
	Txns       bool
	Groups     bool
	Queues     bool // Groups, but only the queues
	Members    bool // Groups covers only Group, and has its members
	Unread     bool // Groups has ages, losses and diagnoses; with Topic, it covers only those with offsets there
	Late       bool
	Group      string
	Producers  bool
	Rejections bool // a node that knows this ignores Producers
	Notices    bool
	Usages     bool
	Quotas     bool
	Histories  []telemetry.Key
	Claims     []telemetry.Mark
	Records    *RecordQuery
}

// Report is what one node knows without asking another.
type Report struct {
	Node int32

	Status              *status.Report // Health
	DiskBytes, DiskFree int64          // Health; 0 if unknown

	Layout     []Topic
	Logs       []TopicLogs // of the partitions that it leads
	Held       []Held      // the same
	Txns       []Txn       // open ones that it coordinates
	Groups     []Group     // that it coordinates
	Late       []Late      `json:",omitempty"` // among those groups
	Loading    bool        // Txns or Groups is incomplete
	Judged     bool        `json:",omitempty"` // Groups and Late show every concern; false from 0.8.0 and earlier
	Producers  []telemetry.Summary
	Rejections []telemetry.Rejection `json:",omitempty"`
	Claims     []telemetry.Claim     `json:",omitempty"`
	Notices    []notice.Notice
	Usages     []quota.Usage
	Quotas     []quota.Entry
	Histories  map[telemetry.Key]*telemetry.History
	Records    *RecordPage // nil if it does not lead the partition
}

// doubtUnjudged keeps the groups of a node that reports no concerns from passing for fine.
func (r *Report) doubtUnjudged() {
	for i := range r.Groups {
		r.Groups[i].unjudged = !r.Judged
	}
}

// Topic is a topic as the metadata shows it.
type Topic struct {
	Name       string
	Internal   bool
	Partitions []Placement
	IDWindow   time.Duration // 0: it has no message ids
	IDsMax     int64         // of a partition; 0: no limit
	Settings   []Setting
}

// Placement is where a partition lives.
type Placement struct {
	Leader        int32 // -1: none
	Replicas, ISR []int32
}

// Setting is one setting of a topic.
type Setting struct {
	Name, Value string
	Own         bool // set on the topic
}

// TopicLogs are some partitions of a topic.
type TopicLogs struct {
	Topic string
	Logs  []Log
}

// Log is one partition on its leader.
type Log struct {
	Partition           int32
	Start, Stable, High int64
	Bytes               int64
	IDs                 int64
	IDAge               time.Duration // of the oldest message id
	Dropped             int64         // offsets of dropped duplicates just below Stable
	Appended            int64         `json:",omitempty"` // the end, with what is not committed yet
	RefusedStart        int64         `json:",omitempty"` // the start when a fetch was found out of range
	RefusedAge          time.Duration `json:",omitempty"` // of that fetch
}

// TP names a partition.
type TP struct {
	Topic     string
	Partition int32
}

// Held is a partition whose last stable offset an open transaction holds.
type Held struct {
	TP          TP
	PID         int64
	Epoch       int16
	First, High int64
	For         time.Duration // how long the leader has seen it so
	Behind      int           // further open transactions
}

// Txn is an open transaction at its coordinator.
type Txn struct {
	ID, State    string
	PID          int64
	Epoch        int16
	Decided      bool // only its markers are missing
	Age, Timeout time.Duration
	Token        string // if it is prepared
	Partitions   []TP
	Client       diagnosis.Client `json:",omitzero"`
}

// Group is a group at its coordinator.
type Group struct {
	ID, Type, State string
	Size            int
	Offsets         []Committed
	Members         []Member

	Worker    *diagnosis.Sighting  `json:",omitempty"` // one that runs without being a member
	Diagnosis *diagnosis.Diagnosis `json:",omitempty"` // needs Query.Unread; without Query.Members, of the latest poll
	StagedBy  []int64              `json:",omitempty"` // the producers whose open transactions have offsets of the group

	Idle        int    // members of a queue that wait for records
	LetterTopic string // of a queue
	HasSettings bool   // false from a node that does not tell LetterTopic

	Paused, Ordered bool
	Settings        map[string]string // that a queue has been given; needs Query.Members

	unjudged bool // its node reports no concerns
}

// Committed is a group's offset in a partition.
type Committed struct {
	TP     TP
	Offset int64    // -1: it reads the partition without one; only with Query.Unread
	Queue  *Backlog // of a share group, whose Offset is the lowest that is not done

	// These need Query.Unread.
	Measured bool          // the next two are known
	Oldest   time.Duration // of the first unread record; 0: there is none
	Lost     int64         // offsets that were deleted unread
	Lag      int64         `json:",omitempty"` // as in the metric
	ClearTo  int64         `json:",omitempty"` // no record waits below this end of the log

	Undecided bool              `json:",omitempty"` // the coordinator cannot tell whether records follow Offset
	Concern   diagnosis.Concern `json:",omitempty"`
}

// Backlog counts a queue's records from its start offset on, by state.
type Backlog struct {
	Done, Locked, Claimed, Dead, Delayed, Parked int64
	Held                                         int64         // behind their keys
	Letters, Dropped                             int64         // also below the start
	Oldest                                       time.Duration // of the record at the start; needs Query.Members
}

// Member is a member of a group.
type Member struct {
	ID, Instance, ClientID, Host string
	Assigned                     []TP
}

// Encode returns a Query or Report as it travels. Unlike JSON, gob keeps names that are not UTF-8.
func Encode[T Query | Report](v *T) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

// Decode reverses Encode. b must come from a node of the cluster.
func Decode[T Query | Report](b []byte) (*T, error) {
	v := new(T)
	return v, gob.NewDecoder(bytes.NewReader(b)).Decode(v)
}
