package fsck

import (
	"slices"

	"sekali/batch"
	"sekali/internal/storage/checkpoint"
)

// unsaved reports whether leader-epoch-checkpoint may lack the epoch of an offset. The daemon writes the file before
// the recovery point rises, and a start reads the epochs above that point from the batches.
func (p *partCheck) unsaved(offset int64) bool {
	return !p.k.clean && offset >= p.k.recovery[p.place()]
}

// learnEpoch does what the next start does with a batch of a newer epoch than the file knows: it adds the entry, in
// place of later ones, whose batches a power cut must have taken.
func (p *partCheck) learnEpoch(pos int64, v batch.View) {
	e := &p.epochs
	if !p.unsaved(v.BaseOffset()) || e.doubt != nil {
		return
	}
	if e.i >= 0 && e.list[e.i].Epoch >= v.LeaderEpoch() {
		return
	}

	e.i++
	e.list = append(e.list[:e.i], checkpoint.Epoch{Epoch: v.LeaderEpoch(), Start: v.BaseOffset()})
	e.begun = new(p.placeOf(pos, v))
}

// blameUnsaved is for a batch v whose epoch is lower than that of its predecessor, where the file cannot decide between
// them. If v fits the batches before the predecessor, the predecessor is wrong: it is planned to get the epoch of v.
func (p *partCheck) blameUnsaved(v batch.View) bool {
	e := &p.epochs
	wrong, known := p.newer, e.list[:e.i+1]
	if e.begun != nil {
		wrong, known = e.begun, e.list[:e.i]
	}

	if wrong == nil || !p.unsaved(wrong.first) || v.LeaderEpoch() < 0 {
		return false
	}
	if n := len(known); n > 0 && v.LeaderEpoch() < known[n-1].Epoch {
		return false
	}

	if e.begun != nil {
		e.list = known
		e.i--
		e.agreed = e.i
		e.begun = nil
		e.found = slices.DeleteFunc(e.found, func(f checkpoint.Epoch) bool { return f.Start == wrong.first })
	}
	p.plan().misstamped(*wrong, v.LeaderEpoch())
	return true
}
