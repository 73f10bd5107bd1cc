package sim

import "sekali/fuzz/internal/ledger"

// TxnStats counts what runs have met.
type TxnStats struct {
	Steps, Begun, Committed, Aborted, Fenced, Refused, Kills, Cuts, Mines, Timeouts, Zombies, Late, Deleted,
	Fetched, Unstable, Restarts, Sick, Compacted, Interrupted, Retried, Copies, SwapCuts int
	IDsDropped, IDsPending, IDCommits, IDFilesLost, IDRemovals int
	IDsFull, IDWritesFailed                                    int

	trims, trimsOfOpen, retentions int

	runs [len(ledger.Events)]int // no map, since programs may compare this type

	Recipe RecipeStats
}

func (s *TxnStats) all() map[string]*int {
	return map[string]*int{
		"steps": &s.Steps, "transactions": &s.Begun, "commits": &s.Committed, "aborts": &s.Aborted, "fences": &s.Fenced,
		"refusals": &s.Refused, "process deaths": &s.Kills, "power cuts": &s.Cuts, "deaths inside": &s.Mines,
		"timeouts": &s.Timeouts, "zombies": &s.Zombies, "delayed batches": &s.Late, "deletions": &s.Deleted,
		"offsets read": &s.Fetched, "unstable offsets": &s.Unstable, "clean restarts": &s.Restarts,
		"failed flushes of a journal": &s.Sick, "records compacted": &s.Compacted,
		"deaths of a compaction": &s.Interrupted, "old batches sent again": &s.Retried,
		"starts from a copy": &s.Copies, "records dropped by their id": &s.IDsDropped, "pending ids": &s.IDsPending,
		"commits with ids": &s.IDCommits, "lost id files": &s.IDFilesLost, "removals beside ids": &s.IDRemovals,
		"power cuts in a swap": &s.SwapCuts, "full tables of ids": &s.IDsFull,
		"failed changes of id files": &s.IDWritesFailed,

		"trims": &s.trims, "trims into a transaction": &s.trimsOfOpen, "deletions by retention": &s.retentions,
	}
}

func (s *TxnStats) add(o *TxnStats) {
	from := o.all()
	for name, n := range s.all() {
		*n += *from[name]
	}

	for i, n := range o.runs {
		s.runs[i] += n
	}
}

func (s *TxnStats) setRuns(met map[string]int) {
	for i, name := range ledger.Events {
		s.runs[i] = met[name]
	}
}

// missing names what none of the runs has met: a campaign of some hundred seeds that lacks one tests less than it says.
func (s *TxnStats) missing() (names []string) {
	for name, n := range s.all() {
		if *n == 0 {
			names = append(names, name)
		}
	}

	for i, name := range ledger.Events {
		if s.runs[i] == 0 {
			names = append(names, name)
		}
	}
	return names
}
