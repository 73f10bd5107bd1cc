package trio

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Events that runs must meet, beside every fault.
const (
	acknowledged     = "acknowledged batches"
	duplicates       = "retries acknowledged as duplicates"
	lateCopies       = "late copies of requests"
	leaderOnly       = "acks=1 batches"
	notLeader        = "rejections by a non-leader"
	notEnough        = "rejections for too few replicas"
	deposed          = "waits ended by a lost leadership"
	outOfOrder       = "batches held back behind a rejected one"
	recordsRead      = "records read"
	deletions        = "acknowledged DeleteRecords"
	compactedRecords = "records found compacted"
	droppedTombs     = "tombstones found removed"
	offsetCommits    = "offset commits"
	offsetFetches    = "offset fetches"
	recreations      = "topics recreated"
	elections        = "elections"
	shrinks          = "ISR shrinks"
	expansions       = "ISR expansions"
	belowFloor       = "ISRs below the floor"
	twoLeaders       = "audits with two leaders"
	truncations      = "truncations"
	seedings         = "replicas seeded"
	reopenings       = "logs reopened"
	deathsInWrite    = "deaths amid file changes"
	slowRounds       = "slow commit rounds"
	hiddenOutcomes   = "hidden transaction outcomes"
	lateTransactions = "transactions applied after their caller left"
	reloads          = "views reloaded after compaction"
)

var events = []string{
	acknowledged, duplicates, lateCopies, leaderOnly, notLeader, notEnough, deposed, outOfOrder, recordsRead, deletions,
	compactedRecords, droppedTombs, offsetCommits, offsetFetches, recreations, elections, shrinks, expansions, belowFloor,
	twoLeaders, truncations, seedings, reopenings, deathsInWrite, slowRounds, hiddenOutcomes, lateTransactions, reloads,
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
