package mirror

import (
	"context"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// piece is a chunk on its way to a partition or to the journal.
type piece struct {
	journal.Chunk
	to *partition
}

// store makes deliveries durable on the target, and only then shows them to the Finder, so that all below a cut is
// stored before the cut is known (M3). What a partition does not take goes to the journal too; its feed then pauses.
func (r *run) store(ctx context.Context, deliveries []delivery) {
	if err := r.noteProducers(ctx, deliveries); err != nil {
		return
	}
	r.clearPlain(ctx, deliveries)

	straight, appends, held := r.route(deliveries)
	var rejected []piece
	if len(appends) > 0 {
		results := r.journal.Target.Append(ctx, appends)
		r.locked(func() {
			for i, c := range straight {
				c.to.Err = standby.About(c.to.At, results[i].Err)
				if c.to.Err == nil {
					c.to.End, c.to.Stored = c.Next, c.Next
				} else {
					rejected = append(rejected, c)
				}
			}
		})
	}

	if err := r.hold(ctx, append(rejected, held...)); err != nil {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range deliveries {
		if d.part == nil || d.part.topic.followed() {
			r.noteStored(d)
		}
	}
}

// route divides deliveries into what may enter the partitions now, and what must be held.
func (r *run) route(deliveries []delivery) (straight []piece, appends []target.Append, held []piece) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, d := range deliveries {
		p, chunks := d.part, d.chunks

		// Leading fillers are joined with the batches behind them, since a request takes one append for each partition.
		if len(chunks) == 2 && !chunks[0].Gap {
			all := slices.Concat(chunks[0].Batches, chunks[1].Batches)
			chunks = []journal.Chunk{{Base: chunks[0].Base, Next: chunks[1].Next, Batches: all}}
		}

		for _, c := range chunks {
			c.Topic, c.Partition = p.Topic, p.At.Partition

			// Batches can go straight to the partition only if none before them are held.
			if p.End == c.Base && !c.Gap && p.topic.followed() {
				var free journal.Chunk
				free, c = standby.Split(c, p.savedLimit, p.Clear)
				if len(free.Batches) > 0 {
					straight = append(straight, piece{free, p})
					appends = append(appends, target.Append{Partition: p.At, End: p.End, Batches: free.Batches, IDFloor: p.IDFloor})
				}
			}
			if len(c.Batches) > 0 {
				held = append(held, piece{c, p})
			}
		}
	}
	return straight, appends, held
}

// hold writes pieces to the journal. An error ends the run.
func (r *run) hold(ctx context.Context, pieces []piece) error {
	if len(pieces) == 0 {
		return ctx.Err()
	}

	chunks := make([]journal.Chunk, len(pieces))
	for i, c := range pieces {
		chunks[i] = c.Chunk
	}

	r.journalMu.Lock()
	defer r.journalMu.Unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	entry, err := r.journal.Hold(ctx, chunks)
	if err != nil {
		r.stop(err)
		return err
	}

	r.locked(func() {
		for _, c := range pieces {
			if c.to.topic.followed() {
				c.to.Hold(c.Chunk, entry)
			}
		}
	})
	r.held.raise()
	return nil
}

// noteStored counts a delivery that is durable on the target, and shows its batches to the Finder. It needs mu.
func (r *run) noteStored(d delivery) {
	if p, progress := d.part, &r.state.Progress; p != nil {
		p.Fresh = max(p.Fresh, d.asOf)
		p.sourceEnd = max(p.sourceEnd, d.fetched.End)
		if d.asOf > 0 || d.since.Time > 0 { // an empty delivery has neither
			p.Origin = d.since
		}

		if d.fetched.Last != nil {
			p.Last = d.header
			progress.Offsets += d.fetched.Next - d.chunks[len(d.chunks)-1].Base
			progress.Bytes += int64(len(d.fetched.Batches))
			progress.Converted += int64(d.fetched.Converted)
		}

		if !d.tellsLosses {
			p.Unknown = max(p.Unknown, d.skipTo)
		}
		progress.Skipped += d.skipped
		if d.skipped > 0 {
			r.Log.Warn("the source deleted records before they were copied",
				"partition", d.id.String(), "from", d.skipTo-d.skipped, "to", d.skipTo)
		}
	}

	if d.skipTo == 0 && d.fetched.Last == nil {
		return
	}
	r.fed.raise()
	if r.Loose {
		return
	}

	if d.skipTo > 0 {
		r.finder.Track(d.id, d.skipTo)
	}
	d.unreadable = r.finder.Feed(d.id, d.fetched.Batches)
}
