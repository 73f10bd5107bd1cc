// Package diagnosis names the most likely reason why a consumer group stands still, the client that is involved, and
// the next step. The command line, the console and the metrics all show its result.
//
// It only judges. Package unread decides when a group stands still, and collects the Facts.
package diagnosis

import (
	"slices"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
)

const (
	// StallAfter is how long a group's oldest waiting record must stay the same before the group gets a diagnosis.
	StallAfter = 15 * time.Second

	// CommitsWithin is how long a healthy worker may go without a commit. Kafka Connect commits once a minute.
	CommitsWithin = 70 * time.Second

	// loopWithin is how recent the events of a loop must be. It has room for the pauses of a supervisor.
	loopWithin = 6 * time.Minute

	// LoopStarts is how many starts of workers make a loop, and loopAborts how many timeouts.
	LoopStarts = 3
	loopAborts = 2
)

// Cause is why a group stands still. It is a label of a metric, and travels between nodes.
type Cause string

// The causes. Their wordings say what each means.
const (
	Rejected        Cause = "rejected"
	Throttled       Cause = "throttled"
	OpenTransaction Cause = "open_transaction"
	Timeouts        Cause = "timeouts"
	Restarts        Cause = "restarts"
	Rebalance       Cause = "rebalance"
	NoMember        Cause = "no_member"
	NoWorker        Cause = "no_worker"
	NoProgress      Cause = "no_progress"
	Failures        Cause = "failures"
	NoOffset        Cause = "no_offset"
	BeyondEnd       Cause = "beyond_end"
	Unknown         Cause = "unknown"
)

// IsLoop reports whether the cause is a failure that repeats. That is a fault even if no record is known to wait.
func (c Cause) IsLoop() bool { return c == Restarts || c == Timeouts || c == Rejected }

// MayBeHealthy reports whether a sound program can have the cause: one that runs now and then, or never commits.
func (c Cause) MayBeHealthy() bool { return c == NoWorker || c == NoOffset }

// Client is a program as its requests name it. The zero value stands for an unknown one.
type Client struct{ ID, Host string }

// Sighting is a client and how long ago it was seen.
type Sighting struct {
	Client
	Ago time.Duration
}

// Partition names a partition.
type Partition struct {
	Topic  string
	Number int32
}

// Stall is the record at which a group stands.
type Stall struct {
	Partition
	Offset   int64
	For      time.Duration // that the node has seen the group there
	Queue    bool          // the group is a queue, which has finished no record of the partition for that long
	Blocked  bool          // an open transaction begins there, and a record waits behind it
	Unproven bool          // the group has no offset there, and may have finished the record or begun after it
	Implied  bool          // the group has no offset there, so a worker would begin where its own setting says

	Locked  bool // some worker has records of the queue
	Failing bool // the queue keeps failing jobs, and finishes none
	MayFail bool // it may have done so under an earlier coordinator, and has finished none since
	Jammed  bool // so many of its records wait for their keys that it reads no further, and it has none to deliver

	// ImpliedElsewhere is Implied for another partition, whose records wait or may wait.
	ImpliedElsewhere bool

	// Overtaken says that in some partition the record at the group's offset is deleted, and later ones wait.
	Overtaken bool
}

// Txn is a transaction, or only its id.
type Txn struct {
	ID           string
	Client       Client
	Age, Timeout time.Duration
	Prepared     bool
	Decided      bool // only its markers are missing
}

// Transactions is what the nodes report of their transactions and clients. A node that does not respond leaves a gap.
type Transactions struct {
	Open       map[int64]Txn       // by producer id
	Blockers   map[Partition]int64 // the producer of the first open transaction
	Notices    []notice.Notice
	Rejections []telemetry.Rejection
	Claims     map[telemetry.Mark][]telemetry.Claim // to its Marks
}

// Facts is what is known of a group that stands still.
type Facts struct {
	Stall
	Group       string
	Clients     []telemetry.Client // that have lately worked for the group
	Members     []Client
	Owner       *Client // the member that has the partition
	Rebalancing bool
	Awaited     Client // the member that holds the rebalance up

	Worker    *Sighting     // one that runs without being a member
	Process   bool          // the group's workers are those of the Go API
	Starts    []Sighting    // the latest LoopStarts starts of workers, the oldest first
	TxnIDs    []string      // those that have lately sent offsets for the group, the latest last
	StagedBy  int64         // the producer whose open transaction has an offset for the partition; -1: none
	CommitAgo time.Duration // negative: it has no offsets

	// Transactions may have to wait for other nodes, so it is called only if the result can matter.
	Transactions func() *Transactions
}

// Diagnosis is a cause with what it names. Fields that do not apply are zero.
type Diagnosis struct {
	Cause Cause
	Stall
	Clients   []Client // of the group
	Txn       Txn
	Aborts    int64  // by a timeout
	Detail    string // of the notice about Txn
	CommitAgo time.Duration

	Rejection *telemetry.Rejection // the latest of a worker, whatever the cause
	OfAnother bool                 // its client may also be another program
}

// Of returns the most likely cause, or nil while a live worker may only be between two commits. The rules go from the
// specific to the general, since one cause brings on others: a worker whose transactions time out restarts, and each
// restart makes the group rebalance.
func Of(f *Facts) *Diagnosis {
	d := &Diagnosis{Stall: f.Stall, CommitAgo: f.CommitAgo}
	if f.Process { // that always begins at the start
		d.Implied, d.ImpliedElsewhere, d.Overtaken = false, false, false
	}

	switch {
	case f.Unproven && f.CommitAgo >= 0 && !f.startsInVain(): // nothing is known to wait, and the group works elsewhere
		d.Cause = NoOffset
		return d
	case f.Blocked:
		d.Cause = OpenTransaction
		if pid, found := f.Transactions().Blockers[f.Partition]; found {
			d.Txn = f.Transactions().Open[pid]
		}
	case d.findTimeouts(f):
		d.Cause = Timeouts
	case f.StagedBy >= 0 && f.Transactions().Open[f.StagedBy].Age >= StallAfter:
		d.Cause, d.Txn = OpenTransaction, f.Transactions().Open[f.StagedBy]
	case d.findRestarts(f):
		d.Cause = Restarts
	case f.Rebalancing:
		d.Cause, d.Clients = Rebalance, []Client{f.Awaited}
	case len(f.Members) > 0 && f.Owner == nil:
		d.Cause = NoMember
	case len(f.Members) == 0 && f.Worker == nil:
		d.Cause = NoWorker
	case f.Unproven:
		d.Cause = NoOffset
	case f.Failing:
		d.Cause = Failures
	case f.For < CommitsWithin:
		return d.ifHeldUp(f)
	case f.Owner != nil:
		d.Cause, d.Clients = NoProgress, []Client{*f.Owner}
	default:
		d.Cause, d.Clients = NoProgress, []Client{f.Worker.Client}
	}

	d.addRejection(f)
	return d
}

func (d *Diagnosis) findTimeouts(f *Facts) bool {
	latest, count := f.noticed(notice.TimedOut)
	if count < loopAborts {
		return false
	}

	d.take(latest)
	d.Aborts = count
	return true
}

func (d *Diagnosis) findRestarts(f *Facts) bool {
	// A node of 0.8.0 takes it for a takeover when Process renews its own id after a failure.
	latest, takeovers := f.noticed(notice.TakenOver)
	takenOver := takeovers > 0 && !f.Process
	if !takenOver && !f.keepsStarting() {
		return false
	}

	if takenOver {
		d.take(latest)
	} else if n := len(f.TxnIDs); n > 0 {
		d.Txn.ID = f.TxnIDs[n-1]
	}

	for _, start := range f.Starts {
		if f.isRecent(start.Ago) && !slices.Contains(d.Clients, start.Client) {
			d.Clients = append(d.Clients, start.Client)
		}
	}
	return true
}

func (f *Facts) keepsStarting() bool {
	// A group that is not known to stand still may just have deployed as many members.
	deployed := f.Unproven && len(f.Members) >= LoopStarts
	return len(f.Starts) >= LoopStarts && f.isRecent(f.Starts[0].Ago) && !deployed
}

// startsInVain reports whether workers keep starting, and none of them has committed.
func (f *Facts) startsInVain() bool { return f.keepsStarting() && f.CommitAgo > f.Starts[0].Ago }

func (d *Diagnosis) take(n *notice.Notice) {
	d.Txn = Txn{ID: n.TxnID, Client: Client{n.Client.ID, n.Client.Host}}
	d.Detail = n.Detail
}

// isRecent reports whether an event can explain the stall. An unproven one has no known beginning.
func (f *Facts) isRecent(ago time.Duration) bool {
	return ago <= loopWithin && (ago <= f.For+StallAfter || f.Unproven)
}

// noticed sums up the recent notices of one kind about the group's transactions.
func (f *Facts) noticed(kind notice.Kind) (latest *notice.Notice, count int64) {
	if len(f.TxnIDs)+len(f.Members)+len(f.Starts) == 0 {
		return nil, 0
	}

	all, own := f.Transactions().Notices, f.family()
	for i := range all {
		n := &all[i]
		if n.Kind != kind || !f.isRecent(n.Age) || !own.concerns(n) {
			continue
		}

		count += n.Count
		if latest == nil || n.Age < latest.Age {
			latest = n
		}
	}
	return latest, count
}

// Rights reports whether somebody may do something.
type Rights func(op auth.Operation, kind auth.ResourceType, name string) bool

// ShownTo returns what somebody may see who may describe the group. That is nil without a right to the topic, and for
// a nil Diagnosis.
func (d *Diagnosis) ShownTo(may Rights) *Diagnosis {
	if d == nil || !may(auth.Describe, auth.Topic, d.Topic) {
		return nil
	}

	// These are the rights that DescribeProducers, DescribeTransactions and the console's notices need.
	shown := *d
	if !may(auth.Describe, auth.TransactionalID, d.Txn.ID) || d.Blocked && !may(auth.Read, auth.Topic, d.Topic) {
		shown.Txn, shown.Detail = Txn{}, ""
	}
	if !may(auth.Describe, auth.Cluster, auth.ClusterName) {
		shown.Txn.Client, shown.Detail = Client{}, ""
	}
	shown.hideRejection(may)
	return &shown
}
