package trio

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Events that runs must meet, beside every fault.
var (
	acknowledged     = event("acknowledged batches")
	duplicates       = event("retries acknowledged as duplicates")
	lateCopies       = event("late copies of requests")
	withoutAck       = event("acks=0 batches")
	notLeader        = event("rejections by a non-leader")
	notEnough        = event("rejections for too few replicas")
	deposed          = event("waits ended by a lost leadership")
	outOfOrder       = event("batches held back behind a rejected one")
	recordsRead      = event("records read")
	deletions        = event("acknowledged DeleteRecords")
	compactedRecords = event("records found compacted")
	droppedTombs     = event("tombstones found removed")
	offsetCommits    = event("offset commits")
	offsetFetches    = event("offset fetches")
	recreations      = event("topics recreated")
	elections        = event("elections")
	shrinks          = event("ISR shrinks")
	expansions       = event("ISR expansions")
	belowFloor       = event("ISRs below the floor")
	twoLeaders       = event("audits with two leaders")
	truncations      = event("truncations")
	seedings         = event("replicas seeded")
	reopenings       = event("logs reopened")
	deathsInWrite    = event("deaths amid file changes")
	slowRounds       = event("slow commit rounds")
	hiddenOutcomes   = event("hidden outcomes of metadata writes")
	lateTransactions = event("metadata writes applied after their caller left")
	reloads          = event("views reloaded after compaction")
)

var events []string

// event declares an event, in the initializer of a package's variable.
func event(name string) string {
	events = append(events, name)
	return name
}

// stats counts events and faults by name.
type stats map[string]int64

func (s stats) add(other stats) {
	for name, n := range other {
		s[name] += n
	}
}

// missing lists the events and faults that never happened.
func (s stats) missing() []string {
	names := slices.Clone(events)
	for _, f := range faults {
		names = append(names, f.name)
	}
	return slices.DeleteFunc(names, func(name string) bool { return s[name] > 0 })
}

func (s stats) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s)) {
		fmt.Fprintf(&b, "%10d %s\n", s[name], name)
	}
	return b.String()
}
