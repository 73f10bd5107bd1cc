// Package replication is an explicit-state model of one partition with three replicas: stale views, late
// acknowledgements and ISR proposals, elections at any moment, power cuts, reopened logs, lost copies, one disk that
// returns in an earlier state, and two that ignore a flush. It has no clock, so what it shows does not depend on
// timers. It is bounded: evidence for rules R1 to R9, R15, R16 and R21, not a proof.
package replication

import "math/bits"

const (
	replicas = 3
	records  = 2 // the length of a log
	floor    = 2
	nobody   = -1
)

// Mutant is a safety rule that the model breaks on purpose, to show that the search can find the consequence.
type Mutant string

// The mutants; Sound breaks nothing.
const (
	Sound             Mutant = ""
	OldAckCounts      Mutant = "R1: an acknowledgement of another epoch counts"
	NoPrefixTest      Mutant = "R1: a follower copies without the prefix test"
	ShrinkCountsEarly Mutant = "R2: a removed replica is left out from the proposal on"
	ExpandCountsLate  Mutant = "R2: an added replica counts only once it is stored"
	AdmitBelowHigh    Mutant = "R3: a replica is admitted below the high watermark"
	AdmitBelowStart   Mutant = "R3: a replica is admitted below the epoch's start"
	RestartResumes    Mutant = "R4: a restarted node resumes its leader epoch"
	ReopenResumes     Mutant = "R4: a reopened log resumes its leader epoch"
	CompareLeaderOnly Mutant = "R5: an ISR write compares the leader, not the revision"
	LostCopyStays     Mutant = "R6: a replica that lost its copy stays in the ISR"
	LostCopyKeepsTerm Mutant = "R6: giving up a copy does not raise the leader epoch"
	AckUnflushed      Mutant = "R7: a follower acknowledges what it has not flushed"
	NoFloor           Mutant = "R8: the ISR shrinks and commits below the floor"
	MarkPassesHigh    Mutant = "R9: the durable mark passes the high watermark"
	ProofOutlivesRun  Mutant = "R15: a proof outlives a restart"
	ProofOfOldRun     Mutant = "R15: an acknowledgement from before a restart proves a copy"
	OneCopyDecides    Mutant = "R15: an unproven copy is elected without a comparison"
	ReceiptIgnored    Mutant = "R15: a copy that misses its receipt is elected alone"
	ReceiptLowered    Mutant = "R15: an unproven copy lowers its receipt"
	CutBeforeHistory  Mutant = "R16: a member truncates before the leader's history is stored"
	HistoryIgnored    Mutant = "R16: copies are compared by their last epoch and end alone"
	HistoryKept       Mutant = "R16: a leader serves a log that the stored history contradicts"
	SuspectsDecide    Mutant = "R21: two copies that lost power are compared without the third"
	OutsiderIgnored   Mutant = "R21: members that lost power are compared without the replica outside the ISR"
)

// set is a set of replicas.
type set uint8

func only(n int8) set         { return 1 << n }
func (s set) has(n int8) bool { return s&only(n) != 0 }
func (s set) size() int       { return bits.OnesCount8(uint8(s)) }

// key is the partition's key in the metadata store.
type key struct {
	rev, epoch          int8
	leader, leaderStart int8 // leaderStart is the leader's node epoch
	isr, proven         set
	history             history
}

// record is unique by its id.
type record struct{ epoch, id int8 }

type role uint8

const (
	none role = iota
	leading
	diverged // follows, and has not passed the prefix test
	following
)

type node struct {
	start              int8 // node epoch
	view               key
	log                [records]record
	end, durable, high int8
	role               role
	barred             int8 // the epoch that it led when its log was reopened

	epochStart int8
	acked      [replicas]int8 // nobody: unknown
	ackedStart [replicas]int8 // the node epoch of each acknowledgement
	proposed   set            // in force until a newer revision is seen; 0: none
}

// ack and proposal are messages in flight. They outlive their sender.
type ack struct {
	sent                     bool
	to, epoch, offset, start int8
}

type proposal struct {
	rev     int8
	isr     set // 0: none
	proves  set
	starts  [replicas]int8 // the node epochs under which those caught up
	history history
}

// Budget bounds what can happen in one behaviour.
type Budget struct{ Writes, Elections, Proposals, Faults, Rollbacks int8 }

// State is comparable, so that a search can remember it.
type State struct {
	key       key
	nodes     [replicas]node
	acks      [replicas]ack
	proposals [replicas]proposal
	left      Budget
	snapshot  snapshot
	forgot    set // the disks that lost a flushed record in a blackout

	// What clients were told.
	history     [records]record
	committed   int8
	commitEpoch int8

	broken string // the property that the last step violated
}

// Initial is a new partition with a full ISR whose nodes know their roles.
func Initial(b Budget) State {
	s := State{key: key{rev: 1, epoch: 1, isr: 1<<replicas - 1, proven: 1<<replicas - 1}, left: b}
	for n := range int8(replicas) {
		s.learn(Sound, n)
	}
	return s
}

// Violation names a property that does not hold, or is empty.
func (s *State) Violation() string {
	if s.broken != "" {
		return s.broken
	}
	for n := range int8(replicas) {
		me := &s.nodes[n]
		bad := s.snapshot.restoredOn(n) || s.forgot.has(n)
		if s.key.isr.has(n) && (s.key.proven.has(n) || !bad) && !s.holds(me, s.committed) {
			return "an ISR member lacks a committed record"
		}
		if me.high > s.committed || !s.holds(me, me.high) {
			return "a replica shows what is not committed"
		}
	}
	return ""
}

// holds reports whether the first records of the history are on a node's disk.
func (s *State) holds(n *node, count int8) bool {
	for i := range count {
		if i >= n.durable || n.log[i] != s.history[i] {
			return false
		}
	}
	return true
}

// endOf gives the largest epoch of the log that is not above epoch, and where it ends.
func (n *node) endOf(epoch int8) (found, end int8) {
	for end < n.end && n.log[end].epoch <= epoch {
		found = n.log[end].epoch
		end++
	}
	return found, end
}

func (n *node) cut(end int8) {
	clear(n.log[end:])
	n.end, n.durable = end, min(n.durable, end)
}

func (n *node) resign() {
	n.role, n.epochStart, n.acked, n.proposed = none, 0, [replicas]int8{}, 0
	n.ackedStart = [replicas]int8{}
}
