package plog

import (
	"slices"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// runHits is what the runs of a topic hold of one batch's ids. A search may wait for the disk, so it holds no lock. Ids
// that move out of a table meanwhile are in a run with a higher serial than the search has seen. So a writer looks at
// the serials once it has the id lock, and gives that back to search the rest. A merge changes no answer.
type runHits struct{ logs []logHits }

// logHits is the part of runHits that is from one dedup.
type logHits struct {
	in      *dedup
	serial  int64 // the runs up to this one were searched
	damaged bool  // a page that one of the ids needs is not sound
	hits    []runHit
}

type runHit struct {
	idmap.Entry
	place    int  // among the batch's ids
	verified bool // the log was found to have it
}

// of returns the hits in a dedup, or nil if it was not searched.
func (h *runHits) of(d *dedup) *logHits {
	for i := range h.logs {
		if h.logs[i].in == d {
			return &h.logs[i]
		}
	}
	return nil
}

// lacks reports whether a dedup has a run that was not searched.
func (h *runHits) lacks(d *dedup) bool {
	runs := d.runs.Peek().Runs()
	if len(runs) == 0 {
		return false
	}
	found := h.of(d)
	return found == nil || found.serial < runs[len(runs)-1].Info().Serial
}

// covers reports whether all runs of some dedups were searched.
func (h *runHits) covers(peers []*dedup) bool { return !slices.ContainsFunc(peers, h.lacks) }

// metDamage reports whether one of some dedups cannot tell of every id whether its runs have it.
func (h *runHits) metDamage(peers []*dedup) bool {
	for i := range h.logs {
		if h.logs[i].damaged && slices.Contains(peers, h.logs[i].in) {
			return true
		}
	}
	return false
}

// lock takes the id lock at a moment when the runs that count for d were all searched, or its peers are not available.
func (h *runHits) lock(d *dedup, ids []idmap.ID) {
	for {
		d.mu.Lock()
		var room [8]*dedup
		if len(ids) == 0 || !d.group.runs.Load() || h.covers(d.peers(room[:0])) {
			return
		}

		d.mu.Unlock()
		h.search(d, ids)
	}
}

// search goes through the runs that count for d and were not searched yet; no lock is held.
func (h *runHits) search(d *dedup, ids []idmap.ID) {
	if len(ids) == 0 || !d.group.runs.Load() {
		return
	}

	var room [8]*dedup
	var s *idrun.Search
	peers := d.peers(room[:0])
	for _, peer := range peers {
		if !h.lacks(peer) {
			continue
		}
		if s == nil {
			s = idrun.NewSearch(ids)
			h.logs = slices.Grow(h.logs, len(peers))
		}
		if h.of(peer) == nil {
			h.logs = append(h.logs, logHits{in: peer})
		}
		h.of(peer).search(s)
	}
	s.Release()
}

func (h *logHits) search(s *idrun.Search) {
	set := h.in.runs.Pin()
	defer set.Unpin()

	var found []runHit
	for _, run := range set.Runs() {
		serial := run.Info().Serial
		if serial <= h.serial {
			continue
		}

		err := s.In(run, func(i int, e idmap.Entry) { found = append(found, runHit{Entry: e, place: i}) })
		h.serial, h.damaged = serial, h.damaged || err != nil
	}
	h.hits = append(h.hits, h.in.verifyHits(found)...)
}

// verifyHits removes the hits that are forgotten, or whose batches were given up: a run never changes, so it keeps
// those. A hit whose batch cannot be read stays, unverified. No lock is held.
func (d *dedup) verifyHits(hits []runHit) []runHit {
	var checked offsetRange
	var givenUp bool
	var err error
	floor, kept := d.floor.Load(), hits[:0]

	for _, hit := range hits {
		if hit.Offset < floor {
			continue
		}
		if hit.Offset < checked.from || hit.Offset >= checked.to {
			checked, givenUp, err = d.verifyAt(hit.Offset)
		}
		if !givenUp {
			hit.verified = err == nil
			kept = append(kept, hit)
		}
	}
	return kept
}

// each calls fn with the hits in a dedup that it still remembers; under the id lock.
func (h *runHits) each(d *dedup, fn func(i int, hit idmap.Hit, verified bool)) {
	found := h.of(d)
	if found == nil {
		return
	}

	floor := d.table.RunFloor()
	for _, hit := range found.hits {
		if hit.Offset >= floor {
			fn(hit.place, idmap.Hit{Entry: hit.Entry, Needs: max(hit.Offset, d.runs.loadedTo-1)}, hit.verified)
		}
	}
}
