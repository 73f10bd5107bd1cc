package share

import (
	"bytes"
	"cmp"
	"math"
	"time"
)

// Names in the protocol.
const (
	Type        = "share"             // of the group and of its protocol
	Assignor    = "simple"            // every member gets all partitions of its topics
	ClaimMember = "sekali.share"      // the member id of a TxnOffsetCommit that claims acquired records
	DeadMember  = "sekali.share.dead" // and of one that claims dead records, for their letters
)

// Limits of one partition.
const (
	UnfinishedMax = 16384         // records that were delivered and are not done
	OutlineMax    = 2048          // batches of an Outline that are kept
	CountMax      = math.MaxInt16 // deliveries of a record
	OffsetMax     = 1 << 62       // keeps sums of offsets from overflowing
)

// TP names a partition.
type TP struct {
	Topic     string
	ID        [16]byte
	Partition int32
}

// Compare orders partitions by topic and number.
func (tp TP) Compare(o TP) int {
	return cmp.Or(cmp.Compare(tp.Topic, o.Topic), bytes.Compare(tp.ID[:], o.ID[:]), cmp.Compare(tp.Partition, o.Partition))
}

// Span is the offsets from First to Last, both included. With their delivery count it stands for their receipts.
type Span struct {
	First, Last int64
	Count       int16
}

// Len is the number of offsets.
func (s Span) Len() int64 { return s.Last - s.First + 1 }

func (s Span) valid() bool { return 0 <= s.First && s.First <= s.Last && s.Last < OffsetMax }

// Cause is why a record is given up.
type Cause uint8

// The causes.
const (
	Rejected      Cause = iota // by a worker
	DeliveryLimit              // its last delivery failed
	Retention                  // the log start has passed it
	Compaction                 // its offset has been emptied
)

// String is the cause as the label of a metric.
func (c Cause) String() string {
	return [...]string{"rejected", "delivery_limit", "retention", "compaction"}[c]
}

// Failed are records that no worker has accepted, and that are not delivered again.
type Failed struct {
	Span
	Cause  Cause
	Reason string // that a worker gave
}

// Settings are the values in force for one group.
type Settings struct {
	Lock          time.Duration // [share.record.lock.duration.ms]
	DeliveryLimit int16         // [share.delivery.count.limit]
	Window        int64         // [share.partition.max.record.locks]
	Renew         bool          // [share.renew.acknowledge.enable]
	Committed     bool          // [share.isolation.level] is read_committed
	Start         Start         // [share.auto.offset.reset]
	StartAge      time.Duration // of ByDuration
	Session       time.Duration // [share.session.timeout.ms]
	Heartbeat     time.Duration // [share.heartbeat.interval.ms]
	SizeMax       int           // [group.share.max.size]
	DeadTopic     string        // [errors.deadletterqueue.topic.name]
	DeadCopy      bool          // [errors.deadletterqueue.copy.record.enable]
	LimitChosen   bool          // someone has set DeliveryLimit, for the group or for all nodes
	Backoff       time.Duration // [sekali.share.backoff.ms]
	BackoffMax    time.Duration // [sekali.share.backoff.max.ms]
	Paused        bool          // [sekali.share.paused] no record is granted
	Topic         string        // [sekali.share.topic] the only one that the queue may begin; empty: any
	Parks         bool          // [sekali.share.park.enable] a record that the limit would drop is parked
	Holds         bool          // [sekali.share.hold.enable] retention by time waits for unfinished records
	Ordered       bool          // [sekali.share.ordered] records with the same key are delivered one after the other
	PassLetters   bool          // [sekali.share.ordered.pass.letters] a key goes on behind a record that was given up

	FormerDeadTopics string // [sekali.share.former.letter.topics] see LetterTopics

	// The coordinator fills in the rest for each use.

	Wall    int64 // the time, in milliseconds since 1970
	Delays  bool  // every node can read what 0.3.0 cannot: times, reasons and pages
	Crowded bool  // the node has no memory for more pages, so a partition that has some takes in no new record
	Tight   bool  // little memory is left for keys or groups, so an ordered queue looks less far ahead

	// DiskFull says that workers may be unable to write their output. A delivery that fails meanwhile does not count
	// towards the limit. Its record still returns after a pause, since finishing it may be what frees the disk.
	DiskFull bool
}

// limit is the number of deliveries after which a failure gives a record up.
func (s *Settings) limit() int16 {
	if s.DiskFull {
		return CountMax
	}
	return s.DeliveryLimit
}

// Drops reports whether the delivery limit loses records, or parks them. That takes a limit that someone has set.
func (s *Settings) Drops() bool { return s.DeadTopic == "" && s.LimitChosen }

// keeps reports whether a record at the delivery limit is neither dropped nor gets a dead letter. It rests instead, and
// is then delivered again.
func (s *Settings) keeps() bool { return s.DeadTopic == "" && !s.LimitChosen }

// rest is how long a record waits after so many deliveries: as long as a lock at first, and in the end 16 times that.
func (s *Settings) rest(count int16) time.Duration {
	return s.Lock << min(max(count-s.DeliveryLimit, 0), 4)
}

// restUntil is the end of such a rest. It is rounded, so that runs can join.
func (s *Settings) restUntil(now time.Duration, count int16) time.Duration {
	return (now + s.rest(count)).Truncate(s.Lock/8) + s.Lock/8
}

// Start is where a group begins in a partition.
type Start uint8

// The values of share.auto.offset.reset.
const (
	Latest Start = iota
	Earliest
	ByDuration
)

// Defaults are Kafka's settings, except for the three with which Kafka loses or invents jobs: a queue starts at the
// oldest record, reads only committed records, and parks what Kafka would drop at the delivery limit.
func Defaults() Settings {
	return Settings{
		Lock: 30 * time.Second, DeliveryLimit: 5, Window: 2000, Renew: true,
		Session: 45 * time.Second, Heartbeat: 5 * time.Second, SizeMax: 200, BackoffMax: 15 * time.Minute,
		Start: Earliest, Committed: true, Parks: true,
	}
}

// Progress is how far a group has come in a partition.
type Progress struct {
	TP
	Start int64  // the lowest offset that is not done
	Done  []Span // above Start, ascending, without counts

	// The records that were delivered and are not done, by state.
	Available, Acquired, Staged, Dead int64

	Delayed, Parked int64 // records that wait for their time, and for a redrive
	Lettered        int64 // records with a dead letter that a redrive can deliver again
	Dropped         int64 // records given up without a letter, since the last reset
	OldestMs        int64 // the timestamp of the first record from Start on; 0: there is none, -1: not known

	Due DueWork // only a coordinator tells

	Unlisted int64   // offsets above Start that are done, if they are too scattered to be listed in Done
	Exposed  [2]Wait // the oldest delayed record and the one that is due last, which retention threatens most

	// Of an ordered queue.
	Held        int64        // records that have been passed over, and wait for an earlier one with their key
	WaitingKeys []WaitingKey // the longest lines first
	Stalled     bool         // the look-ahead is used up, so later ones are not delivered
	Split       *SplitKey    // of the last hour; only a coordinator tells

	// For a move of the queue.
	Waiting   []Waiting // ascending; the lettered ones are also below Start or in Done
	Continues bool      // Done and Waiting add to an earlier Progress, and Start does not count
}

// DoneCount is the number of offsets above Start that are done.
func (p *Progress) DoneCount() int64 {
	n := p.Unlisted
	for _, s := range p.Done {
		n += s.Len()
	}
	return n
}

// Lag is the number of offsets below the high watermark that are not done.
func (p *Progress) Lag(high int64) int64 {
	lag := max(high-p.Start-p.Unlisted, 0)
	for _, s := range p.Done {
		lag -= max(min(s.Last+1, high)-s.First, 0)
	}
	return lag
}

// Queue is the progress of a group, in the order of its partitions.
type Queue struct {
	Group      string
	Native     bool // see Group
	Partitions []Progress
	Idle       int  // members that wait for records
	Ordered    bool // Settings.Ordered; only a coordinator tells
	Paused     bool // Settings.Paused; the same

	Deleted   []string // topics of which it holds only the names; the same
	Unfetched []TP     // partitions without a state that it will read from their start, such as added ones; the same
}
