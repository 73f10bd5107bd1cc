package sim

import (
	"math/rand/v2"

	"sekali/batch"
	"sekali/fuzz/model"
	"sekali/internal/storage/plog"
)

// compact runs one compaction of a partition. The process may die at any of its changes of a file.
func (w *world) compact(p *part, r *rand.Rand) {
	l := w.log(p)
	if l == nil {
		return
	}
	w.learn(p, l)
	in := plog.CleanIn{Now: w.node.clk.Wall(), Keys: pick(r, 1, 3, 100, 100)}
	p.keyed.Cleaning(l.Offsets().Stable, in.Now)
	p.murky = true
	if r.IntN(3) == 0 {
		w.node.plant(1+r.IntN(pick(r, 5, 60)), pick(r, nil, randomPlan(r)))
	}
	var out plog.Cleaned
	var err error
	w.node.through(func() { out, err = l.Clean(in) })
	w.stats.Compacted += out.Removed
	if err != nil && !w.node.dead() && !w.faulty && !w.limited {
		w.fail("partition %d: compaction: %v", p.n, err)
	}
	if !w.node.dead() && w.log(p) == l {
		w.compacted(p, l)
	}
}

// learn shows the durable batches to the model that knows keys, before compaction comes to them.
func (w *world) learn(p *part, l *plog.Log) {
	if p.keyed == nil {
		p.keyed = model.NewKeyed(keyHorizon)
	}
	high := l.Offsets().High
	for _, b := range p.m.Batches[len(p.keyed.Entries):] {
		if b.Last >= high {
			return
		}
		e, err := entryOf(b.Bytes)
		if err == nil {
			err = p.keyed.Add(e)
		}
		if err != nil {
			w.fail("partition %d: %v", p.n, err)
		}
	}
}

// compacted judges what compaction has left of a partition, and goes on from there.
func (w *world) compacted(p *part, l *plog.Log) {
	w.learn(p, l)
	p.keyed.Start, p.murky = p.m.Start, false
	var entries []*model.Entry
	records := map[int64]bool{}
	stored := w.batchesFrom(p, l, p.m.Start, p.keyed.End())
	for i, v := range stored {
		e, err := entryOf(batch.View(v))
		if err != nil {
			w.fail("partition %d: %v", p.n, err)
		}
		if e.Base >= p.keyed.End() {
			stored = stored[:i]
			break
		}
		entries = append(entries, e)
		for _, r := range e.Records {
			records[r.Offset] = true
		}
	}
	if err := p.keyed.Same(entries); err != nil {
		w.fail("partition %d: %v", p.n, err)
	}
	p.m.Compacted(p.keyed.End(), stored, records)
}
