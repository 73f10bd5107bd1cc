package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/batch"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"
)

// internalRetention stands in for delete.retention.ms of the internal topics, which the mirror has no right to read.
// Kafka's default is a day. A value that is too small costs reading the partition again, and then doubles.
const (
	internalRetention = 10 * time.Minute
	internalDoublings = 7
)

var (
	errCompacted = errors.New("was compacted while the mirror was more than delete.retention.ms behind, " +
		"by its smallest value in that time, so a tombstone or a marker may be missing; no later value mends this " +
		"copy; a new copy fails too unless it takes less time than the setting allows, so raise that on the source " +
		"before the new copy begins, or leave the topic out of --topics")
	errMixed = errors.New("may have another leader than when its copy began, and that replica may have compacted " +
		"away a tombstone or a marker that the copied records need")
)

// feed is the reading of one partition of the source.
type feed struct {
	id   cut.Partition
	part *partition // nil in an internal topic
	slot int        // of its lane

	// These need run.mu.
	lane       *lane
	verified   history // the one that is known to continue what was read (M8)
	err        error
	unreadable error // why the Finder cannot follow it
	retryAt    time.Time

	// These belong to the lane.
	settings policy.Settings
	past     policy.History
	topicID  journal.ID // of an internal topic
	next     int64
	end      int64 // the highest that the leader has shown; a throttled response shows none
	start    int64 // the source's log start, if it has overtaken next
	rereads  int
	lost     bool       // an internal partition must be read from its start
	last     batch.View // the header of the last batch whose leader epoch is known
	unsaved  batch.View // the header of the target's last batch, if that is a later one

	lostBelow   int64 // if start has overtaken next: a consumer from next up to here is known to have missed a record
	tellsLosses bool  // and one above it is known to have missed none

	replica          source.Leader // the one that is being read, once begun
	begun            bool
	origin           journal.Origin
	fresh            int64 // as in journal.Partition
	markEnd, markSet int64 // an end of the source and its time, which becomes fresh when next reaches it
}

// history names the log of one leader of a partition.
type history struct {
	known  bool
	leader source.Leader
	topic  journal.ID
}

// delivery is what one Fetch returned for a feed.
type delivery struct {
	*feed
	fetched source.Fetched
	chunks  []journal.Chunk
	skipTo  int64 // where the batches begin if the log start had passed the feed, or else 0
	skipped int64
	header  batch.View
	asOf    int64          // the feed's fresh
	since   journal.Origin // the feed's origin
}

// verify checks that a leader continues what was read (M8). It compares the last batch whose leader epoch is known, and
// then the end of the copy if that lies further on.
func (f *feed) verify(ctx context.Context, from *source.Fetcher, md *source.Metadata) error {
	compacted := f.part == nil || f.past.EverCompacted()
	if f.last != nil {
		tail := source.Tail{End: endOf(f.last), Epoch: f.last.LeaderEpoch(), Batch: f.last, Compacted: compacted}
		if _, err := from.Verify(ctx, md, f.id, tail); err != nil || tail.End == f.next {
			return err
		}
	}

	tail := source.Tail{End: f.next, Epoch: -1, Batch: f.unsaved, Compacted: compacted}
	if v := f.unsaved; v != nil {
		cleaned := compacted && (isThinned(v) || v.Attrs().Horizon())
		if target.IsFiller(v) || cleaned {
			tail.Batch = nil // the target may have made it, or compacted it further than the source
		}
	}
	_, err := from.Verify(ctx, md, f.id, tail)
	return err
}

func isThinned(v batch.View) bool { return v.Count() <= v.LastOffsetDelta() }

// accept advances the feed over a response to a request that was sent at the given time.
func (f *feed) accept(got source.Fetched, asked time.Time) (delivery, error) {
	d := delivery{feed: f, fetched: got}
	now := time.Now().UnixMilli()

	base := f.next
	if f.start > f.next {
		// The first batch may begin below the log start. Without one, that is ruled out only at the end.
		if first, _, err := batch.Next(got.Batches); err == nil {
			base = max(min(f.start, first.BaseOffset()), f.next)
		} else {
			base = f.start
			if got.Start != base || got.End != base {
				return delivery{feed: f}, nil
			}
		}
	}

	// The source has deleted the offsets up to base, so fillers take their place. If the copy has begun, they end with
	// a seal, because the markers of its open transactions may have been among them.
	if base > f.next {
		gap := journal.Chunk{Base: f.next, Next: base, Batches: target.AppendDeleted(nil, f.next, base, f.lostBelow)}
		if f.next > 0 {
			gap.Batches = target.AppendGap(nil, f.next, base, f.lostBelow, now)
			gap.Gap = true
			d.skipped = base - f.next
		}
		d.chunks = append(d.chunks, gap)
		d.skipTo = base
	}

	nothingRead := f.last == nil && f.unsaved == nil
	if base > f.next || nothingRead {
		// There is no earlier record that a tombstone or a marker could be meant for.
		f.origin = journal.Origin{Node: f.replica.Node, Epoch: f.replica.Epoch, Time: asked.UnixMilli()}
	} else if f.missedTombstones(got, now) {
		why := errCompacted
		if (f.fresh == 0 || f.origin.Time > 0) && !f.atOrigin() {
			why = errMixed
		}
		return d, fmt.Errorf("source partition %s %w", f.id, why)
	}

	if got.Last != nil && f.part != nil {
		batches, err := fillHoles(base, got.Batches)
		if err != nil {
			return d, fmt.Errorf("source partition %s: %w", f.id, err)
		}
		d.chunks = append(d.chunks, journal.Chunk{Base: base, Next: got.Next, Batches: batches})
	}

	if got.Last != nil {
		f.last, f.unsaved = headerOf(got.Last), nil
	}
	f.next = got.Next
	f.end = max(f.end, got.End)
	f.noteEnd(f.end, asked.UnixMilli())

	// The origin only stands in for fresh until the feed has reached an end.
	if f.fresh >= f.origin.Time {
		f.origin = journal.Origin{}
	}

	d.header = f.last
	d.asOf, d.since = f.fresh, f.origin
	return d, nil
}

// moveTo notes the replica that is read next. The last one may have been deposed and gone on showing its old end, so
// its word counts only up to a time when the leaders were confirmed.
func (f *feed) moveTo(replica source.Leader, confirmed time.Time) {
	if f.begun && replica != f.replica {
		f.fresh, f.markSet = min(f.fresh, confirmed.UnixMilli()), min(f.markSet, confirmed.UnixMilli())
	}
	f.replica = replica
	f.begun = true
}

// placeOrigin takes a partition's only replica for the one at which a copy began, if that was not recorded.
func (f *feed) placeOrigin(sole bool) {
	if sole && f.origin.Node == journal.UnknownNode {
		f.origin.Node, f.origin.Epoch = f.replica.Node, f.replica.Epoch
	}
}

func (f *feed) atOrigin() bool {
	return f.origin.Time > 0 && f.replica == source.Leader{Node: f.origin.Node, Epoch: f.origin.Epoch}
}

// missedTombstones applies M10. All that the feed has not read was written after fresh, and every replica keeps a
// tombstone or a marker for the smallest delete.retention.ms since then.
//
// A first copy has no such time. But a replica starts that period only when it removes the records that the tombstone
// or marker is meant for, so what it showed at the origin stays explained for as long. That says nothing of another
// replica, which compacts at its own times and may have dropped both long ago.
func (f *feed) missedTombstones(got source.Fetched, now int64) bool {
	since := f.fresh
	if f.atOrigin() {
		since = max(since, f.origin.Time)
	}

	retention, compacted := internalRetention<<min(f.rereads, internalDoublings), true
	if f.part != nil {
		retention, compacted = f.past.Since(since)
	}

	cleaned := got.Gaps || (got.Thinned && compacted)
	tooFarBehind := since == 0 || now-since > retention.Milliseconds()
	return cleaned && tooFarBehind
}

// noteEnd takes an end that the source had at a time, and raises fresh to the time of the latest end that the feed has
// reached. A feed that is always a little behind never reaches the newest end, so an older one is kept as a mark.
func (f *feed) noteEnd(end, at int64) {
	if f.next >= f.markEnd {
		f.fresh = max(f.fresh, f.markSet)
		f.markEnd, f.markSet = end, at
	}
	if f.next >= end {
		f.fresh = at
	}
}

// fillHoles returns batches that cover every offset from next on (M6). It copies them only if there is a hole.
func fillHoles(next int64, batches []byte) ([]byte, error) {
	var filled []byte
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		base, end := v.BaseOffset(), v.LastOffset()+1
		if base != next && filled == nil {
			filled = append(make([]byte, 0, len(batches)), batches[:len(batches)-len(rest)-len(v)]...)
		}

		// An empty batch that begins below next is replaced by one for the rest of its offsets. A hole gets fillers.
		switch {
		case base < next && v.Count() > 0:
			return nil, fmt.Errorf("%w: the copy ends at offset %d, inside a batch", source.ErrDiverged, next)
		case base < next && v.GivenUp():
			filled = batch.AppendEmpty(filled, next, end-1, 0)
		case base < next:
			filled = target.AppendFiller(filled, next, end)
		case filled != nil:
			filled = append(target.AppendFiller(filled, next, base), v...)
		}
		next = end
	}

	if filled == nil {
		return batches, nil
	}
	return filled, nil
}
