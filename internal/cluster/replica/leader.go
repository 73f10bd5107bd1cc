package replica

import (
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

// unknown is a position that a follower has not reported in its session. It lies below every offset.
const unknown = -1

// peerState is what is known of another node, for all partitions alike.
type peerState struct {
	id             int32
	epoch          int64 // its node epoch in the view
	lineage        int64 // which its proofs bear
	live, draining bool
	slow           bool          // it is demoted for its disk
	broken         bool          // the link broke and is not up again
	heard          time.Duration // when it last acknowledged anything; never: not yet
}

// leader decides for one partition during one leader epoch.
type leader struct {
	self      int32
	start     int64 // where the epoch begins
	timers    Timers
	full      []int32 // the nodes without space for records
	key       *cluster.Partition
	proposed  []int32 // the ISR that was proposed on key.Rev; nil: none
	followers []*progress

	verifies     bool // the feature level asks for proofs and histories
	history      cluster.History
	contradicted bool // the stored history lacks batches of this log, or may cover some that it has lost
	historyDue   bool // a follower waits until the history is stored

	round, passed    int64    // the latest confirm round, and the latest that was completed
	flushed, settled timeline // the offset and the confirm round that floor members have reached

	awaited int64 // the end of the appends that somebody waits for
	flush   ownFlush
}

// progress is what a leader knows of one follower.
type progress struct {
	node      *peerState
	session   int64 // 0: none
	nodeEpoch int64 // of the session

	acked, start, confirmed int64 // as reported in the session, or unknown
	needs                   int64 // the latest acked of any session
	catchUp                 catchUp

	// A follower is behind from a time on until it has the end and the log start that the leader had then.
	behindSince        time.Duration
	owedEnd, owedStart int64

	fetched     bool          // it has had a session in this epoch
	joining     bool          // the high watermark waits for it, so that it can meet it under load
	silent      bool          // removed for a stall or lag, and it has made no progress since
	probation   time.Duration // how long it must keep up before it is admitted
	penalty     time.Duration // its latest probation
	struck      time.Duration // when that was imposed
	steadySince time.Duration

	offers bool   // to serve consumers, as last reported in the session
	offer  *offer // nil until it has

	feed feed
}

func newLeader(self int32, start int64, timers Timers) *leader {
	return &leader{self: self, start: start, timers: timers, flush: ownFlush{since: never}}
}

// update takes the partition's key as a view shows it under this leader's epoch, and returns the followers that are no
// replicas any more. A proposal stays in force until the key has a newer revision (R2).
func (l *leader) update(key *cluster.Partition, now time.Duration, node func(int32) *peerState) (gone []*progress) {
	if l.key == nil || key.Rev > l.key.Rev {
		l.proposed = nil
	}
	l.key = key

	l.followers = slices.DeleteFunc(l.followers, func(f *progress) bool {
		if !key.HasReplica(f.node.id) {
			gone = append(gone, f)
		}
		return !key.HasReplica(f.node.id)
	})

	for _, id := range key.Replicas {
		if id != l.self && l.follower(id) == nil {
			f := &progress{node: node(id), catchUp: catchUp{advanced: now}, behindSince: never}
			f.open(0, 0)
			l.followers = append(l.followers, f)
		}
	}
	return gone
}

func (l *leader) follower(id int32) *progress {
	for _, f := range l.followers {
		if f.node.id == id {
			return f
		}
	}
	return nil
}

func (l *leader) isFull(node int32) bool { return slices.Contains(l.full, node) }

// screen returns the follower that a request comes from, or why it is rejected (R1).
func (l *leader) screen(from, epoch int32, nodeEpoch int64) (*progress, peer.Reason) {
	f := l.follower(from)
	switch {
	case epoch != l.key.LeaderEpoch:
		return nil, peer.OtherEpoch
	case f == nil:
		return nil, peer.NotReplica
	case nodeEpoch != f.node.epoch:
		return nil, peer.StaleNodeEpoch
	}
	return f, 0
}

// open begins the session of a follower whose log has passed the prefix test; session 0 ends the present one.
func (f *progress) open(session, nodeEpoch int64) {
	f.session, f.nodeEpoch = session, nodeEpoch
	f.acked = unknown
	f.start = unknown
	f.confirmed = unknown
	f.joining, f.offers = false, false
	f.steadySince = never
	f.fetched = f.fetched || session != 0
}

// inSession returns the follower that has this session under this epoch, or nil.
func (l *leader) inSession(from, epoch int32, session int64) *progress {
	if f := l.follower(from); f != nil && epoch == l.key.LeaderEpoch && session != 0 && session == f.session {
		return f
	}
	return nil
}

// acknowledged counts an acknowledgement, but only within a session (R1). It returns the follower if it did.
func (l *leader) acknowledged(from int32, a *peer.Ack) *progress {
	f := l.inSession(from, a.Epoch, a.Session)
	if f == nil || a.Durable > f.feed.next {
		return nil
	}

	f.acked, f.start = max(f.acked, a.Durable), max(f.start, a.Start)
	f.needs = f.acked
	f.silent = false
	f.offers = a.Serves
	return f
}

// answered counts a response to a confirm round.
func (l *leader) answered(from int32, c *peer.Confirmed) {
	if f := l.follower(from); f != nil && c.Following && c.Epoch == l.key.LeaderEpoch && c.Round <= f.feed.asked {
		f.confirmed = max(f.confirmed, c.Round)
		f.silent = f.silent && f.behindSince != never // one that lacks nothing else will send no acknowledgement
	}
}

// counts reports whether a follower is in the maximal ISR: stored or proposed (R2).
func (l *leader) counts(f *progress) bool {
	return l.key.InISR(f.node.id) || slices.Contains(l.proposed, f.node.id)
}

// committable returns the offset up to which the high watermark may rise, given the leader's durable end.
func (l *leader) committable(durable int64) int64 {
	if len(l.key.ISR) < l.key.Floor { // R8
		return unknown
	}
	for _, f := range l.followers {
		if l.counts(f) || f.joining {
			durable = min(durable, f.acked)
		}
	}
	return durable
}

// confirmedRound returns the latest confirm round that the whole maximal ISR has passed (R12).
func (l *leader) confirmedRound() int64 {
	round := l.round
	for _, f := range l.followers {
		if l.counts(f) {
			round = min(round, f.confirmed)
		}
	}
	return round
}

// storedStart returns the log start that the whole maximal ISR has stored, given the leader's.
func (l *leader) storedStart(start int64) int64 {
	for _, f := range l.followers {
		if l.counts(f) {
			start = min(start, f.start)
		}
	}
	return start
}

// verdict is the outcome of a step.
type verdict struct {
	proposal *cluster.Proposal // to be written
	added    int               // by the proposal
	removed  []removal         // by the proposal
	writable bool              // floor members are live and caught up
	flush    time.Duration     // how long the leader's latest flush has taken
	slow     bool              // the leader's flush holds commits back
	hold     int64             // compaction stays below it
	heldBy   *peerState        // the follower that needs it, or nil
	due      time.Duration     // when to step again if nothing happens, or never
}

// step judges the followers at a time and a position of the leader's log. It comes after the high watermark was raised
// to committable, and before it is raised again.
func (l *leader) step(now time.Duration, at plog.Position) verdict {
	a := alarm{now, never}
	grain := l.timers.Stall / 8
	l.flushed.note(l.floorth(at.Durable, func(f *progress) int64 { return f.acked }), now, grain)
	l.settled.note(l.floorth(l.round, func(f *progress) int64 { return f.confirmed }), now, grain)
	l.passed = max(l.passed, l.confirmedRound())

	var v verdict
	v.hold, v.heldBy = l.holdBack(&a)

	// Of the ISR, healthy counts the members that keep within the lag limit, and prompt those within the stall limit too.
	// Both include the leader.
	healthy, prompt := 1, 1
	for _, f := range l.followers {
		f.track(now, at)
		switch {
		case !l.key.InISR(f.node.id):
		case f.reachable() && !a.elapsed(f.behindSince, l.timers.Lag):
			healthy++
			if !a.elapsed(f.behindSince, l.timers.Stall) {
				prompt++
			}
		}
	}

	v.writable = healthy >= l.key.Floor
	v.flush, v.slow = l.timeFlush(&a, at.Durable)

	// Only one proposal is in force at a time.
	added := l.admissions(&a, at, prompt < l.key.Floor)
	if l.proposed == nil {
		v.removed = l.removals(&a, at)
		v.added = len(added)
		v.proposal = l.propose(now, append(added, l.proofs(at)...), v.removed)
	}
	v.due = a.due
	return v
}

// floorth returns the highest value that floor members of the ISR have reached, the leader having own.
func (l *leader) floorth(own int64, of func(*progress) int64) int64 {
	values := append(make([]int64, 0, 8), own)
	for _, f := range l.followers {
		if l.key.InISR(f.node.id) {
			values = append(values, of(f))
		}
	}
	if len(values) < l.key.Floor {
		return unknown
	}

	slices.Sort(values)
	return values[len(values)-max(l.key.Floor, 1)]
}

func (f *progress) reachable() bool { return f.node.live && !f.node.broken }

// track keeps behindSince. The follower is held to a fixed goal, since under load it may never be at the present end.
func (f *progress) track(now time.Duration, at plog.Position) {
	if f.behindSince != never && (f.acked < f.owedEnd || f.start < f.owedStart) {
		return
	}

	f.behindSince = never
	f.owedEnd, f.owedStart = at.End, at.Start
	if f.acked < at.End || f.start < at.Start {
		f.behindSince = now
	}
}
