package share

// Call is what a leader asks of a group's coordinator for one ShareFetch or ShareAcknowledge. Acknowledgements apply
// first. A call that asks for records creates the group and the state of its partitions.
type Call struct {
	Group      string
	Node       int32  // the leader, for notices
	Session    bool   // the records go to a session; otherwise to Take
	MaxRecords int32  // of all partitions together
	MaxBytes   int32  // likewise; the first batch may be larger
	Exact      bool   // MaxRecords is not rounded up to the end of a batch
	Dry        bool   // acquire nothing, whatever the limits say, and report Ready
	Load       Load   // of the worker
	Ticket     Ticket // of a fetch without a session
	Parts      []Part
	Worker     Worker // with a session, only the ID of its member

	// Retention makes the call ask what is finished, and neither fetch nor acknowledge. It needs feature level 6.
	Retention bool
}

// Worker is who takes records without a session. The zero value is unknown: a leader of 0.3.0 does not tell.
type Worker struct {
	ID, ClientID, Host string
	Resumes            bool // it has seen the group's progress in the topics, so the call must not begin them anew
	Leaves             bool // it closes
}

// CreatorID is the Worker.ID of the fetch with which sekali queue create makes a queue.
const CreatorID = "begin"

// SurveyorID is the Worker.ID of a survey, with which a node lets an ordered queue learn its keys.
const SurveyorID = "survey"

// IsSurvey reports whether a call is one. It stands for no worker, and begins neither a queue nor a partition.
func (c *Call) IsSurvey() bool { return c.Dry && c.Worker.ID == SurveyorID }

// A request without a session has these in place of a session's epoch, or else 0.
const (
	WorkerResumes = 1
	WorkerLeaves  = -1
)

// Part is one partition of a Call. Earlier ones are served first, so the leader rotates them.
type Part struct {
	TP
	LeaderEpoch int32
	Acks        []Ack // all or nothing; in any order

	Fetch                  bool // records are wanted; only then do the fields below count
	LogStart, Stable, High int64
	Outline                Outline
	Keyed                  bool        // Keys has every record of the Outline
	Keys                   []RecordKey // ascending
	Lost                   []Ticket    // of earlier fetches whose records have not reached the worker
	Answer                 Question    // the last reply's Ask, with its Offset

	Compacted Compacted
	Holes     []Span // ascending; the offsets of the Outline that are in no batch, or in one without records

	// Expired is where retention by time would like the log to start. A call with Retention has it beside the offsets
	// and the Answer.
	Expired int64
}

// Ack acknowledges receipts.
type Ack struct {
	Span
	Incarnation int64 // of the reply that granted them
	Type        AckType
	Remark
}

// Remark is what a worker adds to a release or a rejection.
type Remark struct {
	DelayMs  int64
	HasDelay bool // DelayMs replaces the backoff
	Reason   string
}

// AckType is what becomes of acknowledged records. The values up to Renew are those of the protocol.
type AckType int8

// The types.
const (
	Gap AckType = iota
	Accept
	Release
	Reject
	Renew
	Return // a release that is not the worker's fault, so that the delivery limit does not apply
	Unsent // a Return of records that no worker has seen, so that the delivery does not count
	Leave  // a Release by a client that closes, which may have fetched the records ahead; it drops none
	Excuse // keeps the lock; if this delivery fails, that drops no record

	// 0.4.0 rejects these as malformed.

	Postpone // a Release that is no failure, so it counts towards neither the limit nor the backoff
	SetAside // a Reject that parks the record if the queue has no dead-letter topic
	GiveUp   // SetAside in a queue that holds retention back and parks, and Reject in any other
)

// Outline describes the offsets from From up to, but without, To, as a successful read has found them (Q7). Those in
// none of the batches hold nothing to deliver, and become done. The zero value describes nothing.
type Outline struct {
	From, To  int64
	Committed bool      // read under read_committed; an outline of the wrong isolation level is ignored
	Batches   []Batch   // ascending; the first may begin before From
	Times     []Waiting // ascending; the records with a NotBeforeHeader, and Parked if it is malformed
}

// Batch is a batch with records to deliver.
type Batch struct {
	First, Last int64
	Bytes       int32
}

// Question is something that the coordinator must know of a log before it grants records.
type Question struct {
	Kind   QuestionKind
	Of     int64 // the leader epoch, or the time in milliseconds
	Offset int64 // the answer; -1 if the log knows no such epoch or has no such record
}

// QuestionKind says what is asked for.
type QuestionKind int8

// The kinds.
const (
	NoQuestion    QuestionKind = iota
	EpochEnd                   // the end of a leader epoch
	OffsetForTime              // the first offset at or after a time
)

// Reply is the response to a Call. All that it reports is committed (Q1).
type Reply struct {
	// Code is a coordinator's error, GROUP_ID_NOT_FOUND for a group of another type, UNKNOWN_MEMBER_ID if a worker
	// resumes what was deleted or may not create it, or INVALID_TOPIC_EXCEPTION if it asks for another topic than the
	// queue's. Then Parts do not count, nothing was acquired, and the acknowledgements may or may not apply.
	Code      int16
	LockMs    int32
	Committed bool        // the group's isolation level
	Ordered   bool        // the group needs outlines with keys
	Parts     []PartReply // in the order of the call
	Dead      int64       // of a call without Parts: the group's records that wait for their dead letters
}

// PartReply is one partition of a Reply.
type PartReply struct {
	Code        int16 // of the fetch: FENCED_LEADER_EPOCH, or UNKNOWN_TOPIC_OR_PARTITION in the coordinator's view
	AckCode     int16 // FENCED_LEADER_EPOCH, INVALID_RECORD_STATE or INVALID_REQUEST
	Incarnation int64 // of the state, never 0 with grants; a reset changes it, which voids all receipts
	Grants      []Span
	Last        Last
	Ready       bool     // of a dry call: records could be granted
	Ask         Question // call again with the answer
	Start       int64    // of a call with Retention: the offsets below it are finished

	Next    int64 // the next outline should begin here; -1: none is wanted
	Ahead   int64 // available offsets below Next; if they are too few for the next call, it should bring an outline
	Starved bool  // only the lack of that outline has stopped the grants
}
