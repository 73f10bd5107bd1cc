package transactions

import "fmt"

// Step is one thing that the producer, a coordinator, a leader or the controller can do. It reports false if it is not
// possible in the state, which may then be half changed.
type Step struct {
	Name string
	Rare bool // a fault, or a choice that ends a behaviour early
	Do   func(*State, Mutant) bool
}

// Steps lists every step.
func Steps() []Step {
	all := []Step{
		{"the producer sends its batch", false, (*State).send},
		{"the batch is acknowledged", false, (*State).acknowledge},
		{"the producer decides to commit", false, func(s *State, _ Mutant) bool { return s.producer.choose(true) }},
		{"the producer decides to abort", true, func(s *State, _ Mutant) bool { return s.producer.choose(false) }},
		{"the producer raises its epoch", false, (*State).raise},
		{"the journal commits", false, (*State).commitJournal},
		{"the coordinator loads", false, (*State).load},
		{"the transaction times out", true, (*State).timeOut},
		{"the coordinator rewrites its entry", true, (*State).rewrite},
		{"the partition commits", false, (*State).commitLog},
	}
	add := func(rare bool, do func(*State, Mutant) bool, format string, args ...any) {
		all = append(all, Step{fmt.Sprintf(format, args...), rare, do})
	}
	for _, keep := range []bool{true, false} {
		add(true, func(s *State, _ Mutant) bool { return s.moveCoordinator(keep) }, "new coordinator; tail kept: %v", keep)
		add(true, func(s *State, _ Mutant) bool { return s.moveLeader(keep) }, "new leader; tail kept: %v", keep)
	}
	for txn := range int8(txns) {
		add(false, func(s *State, m Mutant) bool { return s.receive(m, txn) }, "batch %d reaches the leader", txn)
		for e := range int8(epochs) {
			add(false, func(s *State, m Mutant) bool { return s.admit(m, e, txn) },
				"the verification of batch %d reaches leader %d", txn, e)
		}
	}
	for c := range int8(epochs) {
		add(false, func(s *State, m Mutant) bool { return s.endTxn(m, c) }, "coordinator %d gets EndTxn", c)
		for e := range int8(epochs) {
			add(false, func(s *State, m Mutant) bool { return s.sendMarker(m, c, e) },
				"coordinator %d sends a marker to leader %d", c, e)
			add(false, func(s *State, m Mutant) bool { return s.finish(m, c, e) },
				"coordinator %d gets the response of leader %d", c, e)
			for txn := range int8(txns) {
				add(false, func(s *State, m Mutant) bool { return s.verify(m, c, e, txn) },
					"coordinator %d verifies batch %d for leader %d", c, txn, e)
				add(false, func(s *State, m Mutant) bool { return s.deliverMarker(m, c, txn, e) },
					"marker %d of coordinator %d reaches leader %d", txn, c, e)
			}
		}
	}
	return all
}
