// Package mirror copies topics, offset for offset, from Apache Kafka or sekali, so that the target can take over with
// every transaction whole or absent. The rules M1 to M17 are in docs/INVARIANTS.md.
//
// The target never truncates, and an open transaction can always be aborted. So only commit markers and plain records
// are final, and each partition has a limit below which those may enter it. Batches go straight to their partition up
// to the first of these above the limit, and from there to the journal. A cut raises all limits by one append to it.
//
// A run is a few loops around one state. They are separate so that one that waits for a broker stops no other:
//
//	discover   follows the source's topics, leaders, settings and ACLs
//	lanes      fetch from one leader each, store the batches, and show them to the cut.Finder
//	round      reads the ends of the source for the Finder
//	advance    asks the Finder for cuts, records them, and applies their log starts and group offsets
//	drain      moves held batches into their partitions
//	mend       opens partitions of the target, and retries those that rejected an append
//	heartbeat  saves the state while there are no cuts, and so notices a newer generation
//
// journal.Filter (journal/state.go) selects topics and groups by name, and admit.go creates or adopts the topics'
// copies. Cuts and a switch ask the same filter, so whatever is skipped must be left out there too.
//
// Group offsets are read in cut/offsets.go, and advancer.offsetsOf (advance.go) puts them into the state. A run commits
// them in settle.go and a promotion in takeover/positions.go. Both take the values from standby.Groups.
//
// The lock run.mu guards the state, and is never held across a request. Before it comes run.journalMu, which makes an
// append to the journal and its effect on the state one step.
//
// The mirror is a process of its own, which cmd/sekali starts. The daemon only enforces who owns a topic, appends
// batches at given offsets, and holds decisions back as a source; see broker/mirrorapi. The packages below this one
// are:
//
//	cut       finds cuts, without I/O or a clock of its own
//	source    the client of the cluster that is followed
//	target    the client of the cluster that is written
//	retry     repeats their calls while a cluster is unavailable
//	journal   the mirror's state and the batches that wait for a cut, in a topic of the target
//	policy    which settings and ACLs are copied
//	takeover  switch and promotion
//	status    the report on a mirror, from the target alone
//	standby   what those two share with a run: applying a cut, checking the copies, and the risks of a promotion
//	keep      saves overridden records in a topic
//	discard   deletes a topic for a new copy
//	monitor   progress lines and metrics
//	page      the console's data, which the top-level broker plugs in
//	owner     the name and generation that own a topic, shared with the daemon
//
// `make mirror-model compat-mirror` tests it at length, and this is quicker:
//
//	go test ./internal/mirror/... ./fuzz/sim/mirror
//	go test ./cmd/sekali -run Mirror
package mirror
