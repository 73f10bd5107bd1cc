package mirror

import (
	"context"

	"sekali/batch"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"
)

// A source creates its internal topics on first use, so a new one has none. But some sources never show them. Without
// this file's checks their cuts would have no group offsets, and would tear transactions.

// stillTransactional returns what PartitionNotes.Transactional is after some more batches. A sekali source that has
// taken over has its predecessor's markers without their decisions, but a seal follows them.
func stillTransactional(was bool, batches []byte) bool {
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		if v.Attrs().Transactional() {
			was = !target.IsSeal(v)
		}
	}
	return was
}

func hasProducerID(batches []byte) bool {
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		if id, _ := v.Producer(); id >= 0 {
			return true
		}
	}
	return false
}

// noteProducers must precede the storing of deliveries. The next run does not read stored batches again, so a change
// of undecided or NoProducers is saved first. An error ends the run.
func (r *run) noteProducers(ctx context.Context, deliveries []delivery) error {
	changed := false
	r.locked(func() {
		for _, d := range deliveries {
			if p := d.part; p != nil {
				was := r.undecided(p)
				p.Transactional = stillTransactional(p.Transactional && d.skipTo == 0, d.fetched.Batches)
				changed = changed || was != r.undecided(p)
				if p.NoProducers && hasProducerID(d.fetched.Batches) {
					p.NoProducers = false
					changed = true
				}
			}
		}
	})

	if !changed {
		return nil
	}
	return r.save(ctx, nil)
}

// undecided reports whether a partition has transactions whose decisions the source does not show. It needs mu.
func (r *run) undecided(p *partition) bool {
	return !r.Loose && p.Transactional && len(r.metadata.Topics[cut.StateTopic].Partitions) == 0
}

// checkTransactions fails if the source has transactions, and does not show their log.
func (d *discovery) checkTransactions(ctx context.Context) error {
	var marked string
	d.locked(func() {
		for p := range d.followed() {
			if d.undecided(p) && p.measured && p.Stored >= p.firstEnd { // a seal would lie below that end
				marked = p.id().String()
			}
		}
	})

	if marked == "" {
		return nil
	}
	return d.Source.CheckShown(ctx, d.metadata, cut.StateTopic, "transactions in "+marked)
}

// checkGroups fails if the source has groups, and does not show the log of their offsets. A cut that was made without
// that log is recorded only after this check.
func (r *run) checkGroups(ctx context.Context) error {
	var md *source.Metadata
	r.locked(func() { md = r.metadata })
	if r.Loose {
		return nil
	}
	return r.Source.CheckGroups(ctx, md)
}
