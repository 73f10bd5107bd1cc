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
	"sekali/plog"
	"sekali/store"
)

// TP names a partition by its topic's id.
type TP = peer.TP

// Agent writes the changes of the metadata that replication asks for. *cluster.Agent has the contracts.
type Agent interface {
	Epoch() int64
	ProposeISR(p cluster.Proposal)
	Resign(tp TP, leaderEpoch int32, why cluster.Reason, done func(error))
	GiveUp(tp TP, lost bool, done func(error))
	Positions(from int32, reports []peer.Position)
	Disprove(tp TP, done func(error))
	Depose(tp TP, leaderEpoch int32)
	SuspectDisks()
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
	SlowFlush time.Duration // a leader resigns if its flush takes longer while a follower's does not; default: 2 s
	Hold      time.Duration // how long compaction waits for an absent replica; default: 1 h
}

func (t Timers) withDefaults() Timers {
	return Timers{
		Stall: cmp.Or(t.Stall, cluster.DefaultStall), Lag: cmp.Or(t.Lag, 10*time.Second),
		SlowFlush: cmp.Or(t.SlowFlush, 2*time.Second), Hold: cmp.Or(t.Hold, time.Hour),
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
