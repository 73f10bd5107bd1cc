package sim

import (
	"fmt"
	"math/rand/v2"
)

// setRetention gives the settings of a topic a retention by size or by time.
func (w *txnWorld) setRetention(set map[string]string) {
	segmentBytes := min(w.setup.SegmentBytes, 600)
	set["internal.segment.bytes"] = fmt.Sprint(segmentBytes)
	if w.setup.Compact {
		set["cleanup.policy"] = "compact,delete"
	}

	if w.seed/8%2 == 0 {
		set["retention.bytes"] = fmt.Sprint(2 * segmentBytes)
	} else {
		set["retention.ms"] = fmt.Sprint(w.setup.Timeout.Milliseconds() / 2) // so that it expires in open transactions
	}
}

// keepHouse lets the store tick. The partitions' histories first learn all that retention may then delete.
func (w *txnWorld) keepHouse() {
	w.node.through(func() {
		if w.setup.deletes {
			w.node.rest()
			if !w.node.dead() {
				w.look()
			}
		}
		w.node.store.Tick()
	})
}

// trim follows some operations. It may land in a batch, in an open transaction, in a commit round or in a compaction.
func (w *txnWorld) trim(o *TxnOp) {
	r := rand.New(rand.NewPCG(o.Dice, 23))
	if !w.setup.deletes || r.IntN(25) != 0 {
		return
	}

	w.settle()
	p := w.parts[r.IntN(len(w.parts))]
	l := w.log(p)
	if l == nil {
		return
	}
	at := l.Offsets()
	if at.Start == at.High {
		return
	}

	to := at.Start + 1 + r.Int64N(at.High-at.Start)
	p.trimmed = max(p.trimmed, to)
	w.tell("%s is trimmed to %d of %+v", p.key(), to, at)

	err := l.DeleteBefore(to)
	if w.node.dead() {
		return
	}
	if err != nil || l.Offsets().Start != to {
		w.fail("%s: a trim to %d leaves %+v: %v", p.key(), to, l.Offsets(), err)
	}

	w.stats.trims++
	if to > at.Stable {
		w.stats.trimsOfOpen++
	}
}

// lookAtStart tells a partition's history of the log start, which never goes back, whatever has crashed.
func (w *txnWorld) lookAtStart(p *txnPart, start int64) {
	known := p.keyed.m.Start
	if start == known {
		return
	}
	if start < known || !w.setup.deletes {
		w.fail("%s: the log start moves from %d to %d", p.key(), known, start)
	}

	if start > p.trimmed {
		w.stats.retentions++
	}
	p.keyed.m.Start, p.keyed.stale = start, true
}
