// Package replica keeps the logs of one node in step with those of the others. A Manager gives every hosted log the
// role that the view names, copies batches from leaders to followers, moves the high watermark, proposes changes of
// the ISR and replaces copies that are lost or damaged.
//
// Decisions are made by two types that do no I/O and read no clock: leader (leader.go, isr.go) and follower
// (follower.go). One goroutine drives them for all partitions; whatever may wait for the disk runs in workers beside
// it, and batches are read and appended on all cores (parallel.go). Each safety rule has one place:
//
//	R1   leader.screen, leader.acknowledged, follower.expects
//	R2   leader.counts
//	R3   leader.caughtUp
//	R4   partition.mayLead
//	R5   leader.propose
//	R6   leader.admissible, Manager.tendCopy
//	R7   Manager.stepFollower
//	R8   leader.committable, leader.removals
//	R9   Manager.truncated
//	R12  leader.confirmedRound, Manager.stepLeader
//	R13  Manager.serve, Manager.readFailed
//	R14  Manager.onFollow
//	R15  Manager.reportPosition, leader.proofs
//	R16  leader.awaitsHistory, agreedEnd
//	R21  leader.exposed, and the receipts of Manager.stepLeader and Manager.stepFollower
//	R22  Manager.admitReaders
//	R24  Manager.keepOverridden
//
// In isr.go, leader.removals decides when a follower leaves the ISR, and leader.admissions when it returns. One that
// has stalled must first keep up for a probation, unless commits are held up without it.
//
// # Copying
//
// A follower asks once and keeps receiving batches up to the leader's end, so leader and follower flush in parallel.
// One frame carries many partitions, idle ones send nothing, and 64 MiB for each peer may be unacknowledged. Both sides
// check each CRC. A new high watermark (HW) goes out with the next batches, or after 20 ms. A follower that serves the
// consumers of its rack says so in its acknowledgements. It gets each HW at once, and the leader redirects consumers to
// no other follower.
//
// When a new leader epoch begins, the follower sends its end offset and last epoch for the prefix test. If the logs
// diverged, it truncates, never below its HW, and asks again. The producer map is rebuilt from a snapshot at or below
// HW. If a producer's first batch was rejected or truncated, its later batches are not accepted until it has sent that
// batch again. The leader runs the test in checkPrefix (lastbatch.go), and Manager.onDiverged (follow.go) truncates to
// the offset that Log.DivergedAt (internal/storage/plog/prefix.go) returns.
//
// A replica that a move adds starts as an empty log. It is seeded if the leader's log is larger than 4 MiB. This needs
// no T2, since the replica has acknowledged no record. A node deletes a copy only when its view shows the partition's
// key without it, and under R18; a missing or undecodable key deletes nothing. The leader enforces both throttles: its
// own sending rate, and the receiver's rate divided by the number of leaders that copy to that receiver.
//
// # Message ids
//
// A follower adds the ids of the batches that it copies to its table, without checking for duplicates. Along with the
// batches, the leader sends their age, the lowest offset whose id it remembers, and the size of its table. The follower
// uses these to date its ids, evict old ones and limit its own table. After a truncation the table is loaded again from
// its files and the log. A seeded replica gets the leader's files.
package replica

import (
	"cmp"
	"log/slog"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/heal"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/receipts"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// TP names a partition by its topic's id.
type TP = peer.TP

// Agent writes the changes of the metadata that replication asks for. *cluster.Agent has the contracts.
type Agent interface {
	ReportIDs(tp TP, lacks bool, done func(error))
	Epoch() int64
	ProposeISR(p cluster.Proposal)
	Resign(tp TP, leaderEpoch int32, why cluster.Reason, done func(error))
	GiveUp(tp TP, lost bool, done func(error))
	Positions(from int32, reports []peer.Position)
	Disprove(tp TP, done func(error))
	Depose(tp TP, leaderEpoch int32)
	SuspectDisks()
	WriteHangs()
	WriteRejected()
}

// Config is what a Manager needs.
type Config struct {
	ID    int32
	Store *store.Store
	Agent Agent
	Net   peer.Net
	Clock clock.Clock
	Log   *slog.Logger         // nil: none
	View  func() *cluster.View // the latest view that Store has applied
	Heal  *heal.Service        // nil: a damaged copy is always replaced

	Receipts *receipts.Book
	Kept     func() // is called when overridden records were set aside; it may block, and may be nil

	RackReads bool // followers serve the consumers of their racks

	Timers   Timers
	SeedRate int64 // bytes a second that the node sends as images to replace copies; 0: 64 MiB
	// MoveRate gives the present rate for the replicas that reassignments add; nil or 0 mean the constant of that name.
	MoveRate func() int64

	// Leadership, unless nil, receives events in order on the manager's goroutine. It must neither block nor keep the
	// slice.
	Leadership func([]Event)
}

// Timers are the limits of patience. None of them bears on safety. Zero means the default.
type Timers struct {
	// Stall is how long an ISR member may lack what floor replicas have; half as long again while its node
	// acknowledges anything at all, and longer while the leader's own flushes are slow. Default: 250 ms.
	Stall     time.Duration
	Lag       time.Duration // how long it may lack what the leader has; default: 10 s
	SlowFlush time.Duration // after which a write of this node hangs; default: cluster.HangLimit
	Hold      time.Duration // how long compaction waits for a replica that does not advance; default: 5 min
}

func (t Timers) withDefaults() Timers {
	return Timers{
		Stall: cmp.Or(t.Stall, cluster.DefaultStall), Lag: cmp.Or(t.Lag, 10*time.Second),
		SlowFlush: cmp.Or(t.SlowFlush, cluster.HangLimit(t.Stall)), Hold: cmp.Or(t.Hold, 5*time.Minute),
	}
}

// EventKind is what happened to the leadership of a partition.
type EventKind int

// The events of one leader epoch, in their order.
const (
	Gained  EventKind = iota + 1 // the log leads the epoch, and Manager.Leader returns it
	Settled                      // the high watermark has reached the epoch's start; may never come
	Lost                         // the log no longer leads the epoch; not reported at Close
)

// Event is a change of this node's leadership of a partition.
type Event struct {
	Kind  EventKind
	TP    TP
	Topic string
	Epoch int32
	Log   *plog.Log
}
