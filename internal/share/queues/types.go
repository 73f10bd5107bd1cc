package queues

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Config is what the groups need from their first load on. Each field may be nil.
type Config struct {
	// Settings returns the settings of a group, without blocking; nil: share.Defaults.
	Settings func(group string) share.Settings
	// UseFeature is called before the first group is created or served, until it has succeeded. It may block.
	UseFeature func() error
	// UseDelays is the same before the first state that 0.3.0 cannot read is written or served.
	UseDelays func() error
	// Doubts reports, without blocking, whether workers may hold receipts from another history of a topic.
	Doubts func(topic string) bool
	// MayCreate reports, without blocking, whether a worker that reads these topics may create the queue that it names.
	MayCreate func(topics []string) bool
	// MayBegin reports, without blocking, whether a worker may make an existing queue read a further topic.
	MayBegin func(group, topic string) bool
	// LocksExpire, if set, is told of workers whose locks keep expiring. It runs on a shard.
	LocksExpire func(ExpiredLocks)

	Spares Spares
	Logger *slog.Logger
}

// Hooks connect the groups to the rest of the node. Each may be nil. They run on a shard and must not block.
type Hooks struct {
	// Notice tells a leader, once after a call that found nothing more in a partition, that records have become available
	// there or that the window has room. It may overtake the reply, and a change of coordinator loses it.
	Notice func(node int32, group string, tp share.TP)
	// Dead reports that Service.Dead may have something new.
	Dead func()
	// Expiring reports letters that keep retention from their originals, each time that it asks.
	Expiring func(Expiring)
	// DiskFull returns share.Settings.DiskFull.
	DiskFull func() bool
	// Delays returns share.Settings.Delays.
	Delays func() bool
	// Date is Service.Date. It alone runs on its caller's goroutine, and may block.
	Date func(context.Context, []share.Queue)

	Redelivered  func(records int64)
	ClaimRefused func(group string, code *kerr.Error)
	Dropped      func(group string, tp share.TP, records share.Failed) // without a dead letter
}

// HeartbeatIn is one ShareGroupHeartbeat.
type HeartbeatIn struct {
	Group, Member  string
	Epoch          int32
	ClientID, Host string
	Rack           *string  // nil: unchanged
	Topics         []string // nil: unchanged
}

// HeartbeatOut is the response to a ShareGroupHeartbeat. Assigned counts only when Changed.
type HeartbeatOut struct {
	Epoch    int32
	Interval time.Duration
	Assigned []Topic
	Changed  bool
	Reason   string // with an error: its cause, where the code does not say it
}

// Topic stands for all partitions of a topic.
type Topic struct {
	Name       string
	ID         [16]byte
	Partitions int32
}

// Info describes a group.
type Info struct {
	Group, State string
	Epoch        int32    // of the group and of its assignment
	Members      []Member // by id
}

// Member describes a member. Its slices must not be modified.
type Member struct {
	ID, Rack, ClientID, Host string
	Epoch                    int32
	Topics                   []string
	Assigned                 []Topic
}

// DeadRecords are the records of one partition that wait for their dead letters and are not claimed.
type DeadRecords struct {
	Group string
	share.TP
	Incarnation int64
	Records     []share.Failed
	DeadTopic   string
	DeadCopy    bool
}

// Expiring are the open letters of a group whose originals retention by time has asked for.
type Expiring struct {
	Group      string
	DeadTopic  string
	Partitions []ExpiringLetters
}

// ExpiringLetters are those of one partition.
type ExpiringLetters struct {
	share.TP
	Incarnation int64
	Letters     []share.Span // ascending
}
