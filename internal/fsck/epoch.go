package fsck

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"path"

	"sekali/batch"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/vfs"
	"sekali/segment"
)

// epochCheck holds leader-epoch-checkpoint against the batches: from the log start on, each batch bears the epoch of
// the last entry at or below it, and an entry begins with a batch.
type epochCheck struct {
	list   []checkpoint.Epoch
	i      int // entry that covers the batch before; -1: none
	told   int // entry a finding was made for; -2: none yet
	agreed int // entry that a batch agreed with; -1: none
	doubt  *epochDoubt
	blind  bool // offsets before could not be read: where an epoch began is not known
	found  []checkpoint.Epoch
	begun  *spot // batch for which learnEpoch added the last entry of list, if it is the last one read
}

func (e *epochCheck) lose() { e.blind = true }

// at is the epoch of an offset as the file says; -1: it does not.
func (e *epochCheck) at(offset int64) int32 {
	epoch := int32(-1)
	for _, l := range e.list {
		if l.Start <= offset {
			epoch = l.Epoch
		}
	}
	return epoch
}

// above is the leader epoch of batches put behind those below an offset. anew: the file does not count.
func (e *epochCheck) above(offset int64, anew bool) int32 {
	epoch := int32(-1)
	if !anew {
		epoch = e.at(offset)
	}
	for _, l := range e.found {
		if l.Start < offset {
			epoch = max(epoch, l.Epoch)
		}
	}
	return epoch
}

// loadEpochs reads the file.
func (p *partCheck) loadEpochs() error {
	e := &p.epochs
	e.i, e.told, e.agreed = -1, -2, -1
	b, err := vfs.ReadFile(p.k.fs, path.Join(p.dir, epochName))
	if errors.Is(err, iofs.ErrNotExist) {
		e.told = -1
		for _, s := range p.segs {
			if s.size > 0 && p.k.ours && !p.unsaved(s.base) {
				p.damage(epochName, -1, -1, ruleEpoch, "there is none", "the next start makes it anew from the batches")
				p.plan().epochs = true
				break
			}
		}
		return nil
	}
	if err != nil {
		return err
	}
	var fault *checkpoint.Fault
	if e.list, fault = checkpoint.DecodeEpochs(b); fault != nil {
		p.damage(epochName, fault.Pos, -1, ruleFormat, fault.Why, "the next start makes it anew from the batches")
		p.plan().epochs = true
		e.list, e.told = nil, -1
	}
	return nil
}

// leaderEpoch checks the epoch of one batch.
func (p *partCheck) leaderEpoch(pos int64, v batch.View) {
	e, base, epoch := &p.epochs, v.BaseOffset(), v.LeaderEpoch()
	e.begun = nil
	if p.k.ours && p.k.epoch >= 0 && int64(epoch) > p.k.epoch { // an adoption begins above what partitions know
		if p.newer == nil {
			p.segDamage(pos, base, ruleEpoch, fmt.Sprintf("leader epoch %d, but the metadata has handed out no more than %d",
				epoch,
				p.k.epoch),
				"if the metadata is older than the log put the newer one back, or consumers may miss that a log was cut")
		}
		at := p.placeOf(pos, v)
		p.newer = &at
		return
	}
	p.newer = nil
	if epoch < 0 {
		return
	}
	if n := len(e.found); n == 0 || e.found[n-1].Epoch < epoch {
		e.found = append(e.found, checkpoint.Epoch{Epoch: epoch, Start: base})
	}
	for e.i+1 < len(e.list) && e.list[e.i+1].Start <= base {
		e.i++
		if at := e.list[e.i].Start; at < base && at > p.start && at > p.segs[0].base && !e.blind && !p.holes {
			p.epochDamage(at, fmt.Sprintf("epoch %d is said to begin at offset %d, where no batch begins", e.list[e.i].Epoch,
				at))
		}
	}
	e.blind = false
	p.learnEpoch(pos, v)
	switch {
	case base < p.start || e.told == e.i:
	case e.i < 0:
		p.epochDamage(base, fmt.Sprintf("no entry covers offset %d, whose batch is of epoch %d", base, epoch))
	case e.list[e.i].Epoch == epoch:
		e.agreed = e.i
		p.settleDoubt()
	case e.agreed == e.i && e.doubt == nil: // batches before it agree with the entry: what does the next one say?
		e.doubt = &epochDoubt{p.placeOf(pos, v), epoch, e.list[e.i].Epoch}
	default:
		if e.doubt != nil {
			base, epoch, e.doubt = e.doubt.first, e.doubt.epoch, nil
		}
		p.epochDamage(base, fmt.Sprintf("offset %d is said to be of epoch %d, its batch is of epoch %d", base,
			e.list[e.i].Epoch, epoch))
	}
}

// epochDoubt is a batch whose leader epoch is not that of the entry that covers it and the batches before.
type epochDoubt struct {
	spot
	epoch, say int32
}

// settleDoubt blames a batch that stands alone against an entry its neighbours agree with.
func (p *partCheck) settleDoubt() {
	d := p.epochs.doubt
	if d == nil {
		return
	}
	p.epochs.doubt = nil
	s := &p.segs[d.seg]
	p.damage(segment.Name(s.base, segment.LogSuffix+s.suffix), d.pos, d.first, ruleEpoch, fmt.Sprintf(
		"leader epoch %d, but %s says %d for this offset", d.epoch, epochName, d.say), p.logHelp())
	p.plan().misstamped(d.spot, d.say)
}

// epochDamage tells of the entry that covers, once.
func (p *partCheck) epochDamage(offset int64, what string) {
	e := &p.epochs
	if e.told == e.i {
		return
	}
	e.told = e.i
	pos := int64(0)
	if e.i >= 0 {
		pos = e.list[e.i].Pos
	}
	p.damage(epochName, pos, offset, ruleEpoch, what, "remove the file, and the next start makes it anew; or: "+
		p.k.repairCommand())
	p.plan().epochs = true
}
