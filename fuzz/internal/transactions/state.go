// Package transactions is an explicit-state model of one producer's two transactions on one partition of a cluster,
// under both transaction protocols. Coordinator and leader move at any moment, and the deposed ones go on serving. A
// message that was sent may arrive at any later time, any number of times, or never.
//
// Replication is taken as package replication shows it: a deposed leader commits nothing, an election keeps what is
// committed and may drop the rest, and no confirm round passes once a later leader has committed. The model is bounded:
// evidence for rules R10 to R12, not a proof.
package transactions

const (
	txns        = 2
	epochs      = 3 // of the coordinator, and of the leader
	journalSize = 10
	logSize     = 7
	nothing     = -1
)

// Mutant is a safety rule that the model breaks on purpose, to show that the search can find the consequence.
type Mutant string

// The mutants; Sound breaks nothing.
const (
	Sound              Mutant = ""
	Unverified         Mutant = "R10: a batch is appended without a verification"
	VerifiedEarly      Mutant = "R10: a verification does not wait for the registration's commit"
	AsksOlderThanView  Mutant = "R11: a leader asks a coordinator older than its view"
	VerifiedForEver    Mutant = "R11: a verification outlives its leader epoch"
	MarkerBeforeCommit Mutant = "R11: a marker is sent before its Prepare is committed"
	MarkerOffsetMoves  Mutant = "R11: the offset in a marker rises when its Prepare is rewritten"
	AnyLeaderEpoch     Mutant = "R11: a marker is written under another leader epoch than it names"
	DeposedSeesLeader  Mutant = "R11: a deposed coordinator reads the leader epoch from a later view"
	LowerWritten       Mutant = "R11: a marker below the remembered offset is written"
	EqualWritten       Mutant = "R11: a marker at the remembered offset is written again"
	EqualAnsweredEarly Mutant = "R11: a repeated marker is acknowledged before the first is committed"
	HigherSkipped      Mutant = "R11: a marker that ends nothing is acknowledged without a write"
	StaleVerification  Mutant = "R11: a verification below the remembered offset counts"
	OldResponseCounts  Mutant = "R11: a marker's response from an earlier leader epoch counts"
	GivesUp            Mutant = "R11: a partition is let off when it rejects the leader epoch"
	LoadsBelowStart    Mutant = "R12: a coordinator loads up to a stale high watermark"
	LoadsTail          Mutant = "R12: a coordinator loads what is not committed"
	NoConfirm          Mutant = "R12: a coordinator responds from memory without a confirm round"
)

type status uint8

const (
	empty status = iota // also after a completed transaction's epoch was raised
	ongoing
	prepared
	complete
)

// entry is a record of the journal: the whole state of the transactional id.
type entry struct {
	status status
	commit bool
	epoch  int8 // of the producer
	txn    int8 // for the properties only
}

type coordinator struct {
	loaded bool
	entry
	at        int8 // the offset that it gives for its entry
	high      int8 // of the journal, as far as it knows
	addressed int8 // the leader epoch of its view
	horizon   int8 // the leader epoch at its deposition
}

// record is a batch or a marker of the partition.
type record struct {
	marker, commit bool
	epoch          int8 // of the producer
	txn            int8 // of a batch
}

type leader struct {
	log       [logSize]record
	end, high int8
	term      int8 // the coordinator epoch of the view in which it was elected
	prepare   int8 // the highest Prepare offset that it has seen
	markerEnd int8 // where the marker of that offset ends
}

// marker is a request to end a transaction, with its response.
type marker struct {
	sent, commit, acknowledged bool
	epoch, prepare             int8
}

// verification is a leader's request for a first batch, with its response.
type verification struct {
	asked, guarded bool // a marker voids the guard
	granted        bool
	at             int8
}

type phase uint8

const (
	beginning phase = iota
	sending         // its batch is not acknowledged
	sent
	committing
	aborting
	abandoning // it aborts with a batch in flight
	raising    // its epoch, as clients of the older protocol do after that
	stopped
)

type producer struct {
	phase      phase
	txn, epoch int8
	batches    [txns]int8 // the epoch of each that was sent
}

// Budget bounds what can happen in one behaviour.
type Budget struct {
	TV2                                       bool
	Coordinators, Leaders, Timeouts, Rewrites int8
}

// State is comparable, so that a search can remember it.
type State struct {
	left Budget

	journal          [journalSize]entry // of the present coordinator
	end, high        int8
	term, commitTerm int8 // the present coordinator epoch, and the latest that has committed
	coordinators     [epochs]coordinator

	epoch   int8 // the present leader epoch
	leaders [epochs]leader

	producer      producer
	markers       [epochs][txns][epochs]marker // by coordinator epoch, transaction and leader epoch
	verifications [epochs][txns]verification   // by leader epoch and transaction

	broken string // the property that the last step violated
}

// Initial has a producer with its first epoch, and empty logs.
func Initial(b Budget) State {
	s := State{left: b, producer: producer{batches: [txns]int8{nothing, nothing}}}
	s.coordinators[0] = coordinator{loaded: true, at: nothing}
	s.leaders[0].prepare = nothing
	return s
}

// Violation names a property that does not hold, or is empty.
func (s *State) Violation() string {
	if s.broken != "" {
		return s.broken
	}
	for txn := range int8(txns) {
		if s.decided(txn, true) && s.decided(txn, false) {
			return "a transaction is both committed and aborted"
		}
	}
	l := &s.leaders[s.epoch]
	open := 0
	for i, r := range l.log[:l.high] {
		if !r.marker {
			continue
		}
		for _, b := range l.log[open:i] {
			if !s.decided(b.txn, r.commit) {
				return "a marker ends a transaction that was not decided so"
			}
		}
		open = i + 1
	}
	if last := s.last(s.end); open < int(l.high) && last.status != ongoing && last.status != prepared {
		return "a transaction hangs: no coordinator will end it"
	}
	return ""
}

// Finished reports whether both transactions have committed their batches, visibly.
func (s *State) Finished() bool {
	l := &s.leaders[s.epoch]
	return s.decided(0, true) && s.decided(1, true) && l.high > 0 && l.log[l.high-1].marker && l.holds(1, l.high)
}

// decided reports whether the journal has committed that outcome.
func (s *State) decided(txn int8, commit bool) bool {
	for _, e := range s.journal[:s.high] {
		if e.status == prepared && e.txn == txn && e.commit == commit {
			return true
		}
	}
	return false
}

// last is the state that the journal has below an offset.
func (s *State) last(end int8) entry {
	if end <= 0 {
		return entry{}
	}
	return s.journal[end-1]
}

// holds reports whether a transaction's batch lies below an offset.
func (l *leader) holds(txn, end int8) bool {
	for _, r := range l.log[:end] {
		if !r.marker && r.txn == txn {
			return true
		}
	}
	return false
}

// producer returns the producer epoch that the log knows, and whether a transaction is open in it.
func (l *leader) producer() (epoch int8, open bool) {
	if l.end == 0 {
		return 0, false
	}
	r := l.log[l.end-1]
	return r.epoch, !r.marker
}

func (l *leader) append(r record) bool {
	if l.end == logSize {
		return false
	}
	l.log[l.end] = r
	l.end++
	return true
}

// spend takes one from a budget.
func spend(left *int8) bool {
	*left--
	return *left >= 0
}
