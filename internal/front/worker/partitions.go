package worker

import (
	"context"
	"errors"
	"fmt"

	"sekali/internal/front"
)

// partition is what an instance knows of one partition of the input.
type partition struct {
	active bool  // false: paused until a refresh finds the group's offset settled
	at     int64 // the group's offset when it was last seen, or -1
	// unsaved asks for a commit even without records. An offset that a consumer has left can expire, and a claim's cannot.
	unsaved bool

	records []front.Stored // read from at on
	next    int64          // behind them, or front.Earliest
	gap     *front.Error   // at is outside the log
}

// share is the part of one partition in a transaction.
type share struct {
	front.Move
	records []front.Stored
	gap     *front.Error
}

// rewind drops what was read.
func (p *partition) rewind() {
	p.records, p.gap = nil, nil
	p.next = p.at
	if p.at < 0 {
		p.next = front.Earliest
	}
}

// refresh finds new partitions, a new topic of the same name, and offsets that others have moved.
func (w *worker) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()

	t, err := w.Caller.Topic(ctx, w.Topic)
	if err != nil {
		return err
	}
	if w.partitions != nil && t.ID != w.input.ID {
		w.Log.Warn("sekali: the worker's topic was deleted and created again; it goes on with the new one")
		w.partitions = nil
	}
	for n := range min(len(w.partitions), len(w.input.Partitions), len(t.Partitions)) {
		if t.Partitions[n].LeaderEpoch != w.input.Partitions[n].LeaderEpoch {
			// After a restore or a failover, the log may have other records than those that were read ahead.
			w.partitions[n].rewind()
			w.feed.Discard()
		}
	}
	w.input = t
	for len(w.partitions) < len(t.Partitions) {
		w.partitions = append(w.partitions, partition{at: -1})
	}

	if w.writer == nil { // this also settles a transaction whose outcome is unknown
		w.writer, err = w.Caller.Writer(ctx, w.id, w.Timeout)
		if err != nil {
			return err
		}
	}

	offsets, err := w.Caller.Settled(ctx, w.Group, &t)
	if err != nil {
		return err
	}

	w.refreshAt = w.Clock.Mono() + refreshEvery
	for n := range int32(len(w.partitions)) {
		switch offset, settled := offsets[n]; {
		case !settled:
			w.pause(n)
		case !w.partitions[n].active || offset != w.partitions[n].at:
			w.resume(n, offset)
		}
	}
	return w.compareState(ctx, offsets)
}

// pause drops what was read of a partition, and stops reading it until a refresh, which it brings forward.
func (w *worker) pause(n int32) {
	w.partitions[n].active = false
	w.partitions[n].rewind()
	w.refreshAt = min(w.refreshAt, w.Clock.Mono()+refreshSoon)
}

// resume reads a partition again from the group's stored offset, which is negative if there is none.
func (w *worker) resume(n int32, stored int64) {
	p := &w.partitions[n]
	if stored < 0 && p.at >= 0 && w.state == nil { // a state knows by itself where the group must be
		// Another instance may have been further, so no offset is safe. To end would be worse than to wait: a worker
		// that is restarted takes the group for new.
		w.warn(fmt.Sprintf("sekali: the group has lost its offset in partition %d; the worker waits there until it is "+
			"set with sekali group reset-offsets", n), "last_seen", p.at)
		w.pause(n)
		return
	}

	firstSeen := p.at < 0 && stored >= 0
	p.active = true
	p.at = stored
	p.unsaved = stored >= 0 && (p.unsaved || firstSeen)
	p.rewind()
}

// ask starts to read what follows the records that the partitions have.
func (w *worker) ask() ([]front.Piece, error) {
	var from []front.Position
	for n := range w.partitions {
		if p := &w.partitions[n]; p.active {
			from = append(from, front.Position{Topic: w.Topic, Partition: int32(n), Offset: p.next})
		}
	}
	return w.feed.Ask(w.input.ID, from)
}

// poll reads records. No partition may have any left.
func (w *worker) poll() error {
	failed, err := w.ask()
	if err != nil {
		return err
	}

	backlog := false
	for _, piece := range append(failed, w.feed.Collect()...) {
		if piece.TopicID != w.input.ID || int(piece.From.Partition) >= len(w.partitions) {
			continue
		}
		switch p := &w.partitions[piece.From.Partition]; {
		case !p.active || piece.From.Offset != p.next || len(p.records) > 0 || p.gap != nil: // of an earlier poll
		case piece.Err == nil:
			p.records, p.next = piece.Records, piece.Next.Offset
			if piece.Discarded > 0 {
				w.Log.Warn("sekali: the worker passes over offsets whose records were damaged and discarded by a repair",
					"partition", piece.From.Partition, "offsets", piece.Discarded, "before", p.next)
			}
			backlog = backlog || p.next < piece.End
		case errors.Is(piece.Err, front.ErrOutOfRange) && errors.As(piece.Err, &p.gap):
			p.next = p.gap.Start
		case w.temporary(piece.Err):
			w.warn("sekali: the worker cannot read a partition, and retries", "partition", piece.From.Partition,
				"err", piece.Err)
			w.pause(piece.From.Partition)
		default:
			return piece.Err
		}
	}

	if backlog { // without one, to read ahead would only make the next transaction smaller
		_, err = w.ask()
	}
	return err
}

// sharesMax bounds the offsets of a transaction, which must fit into one batch of the coordinator's log.
const sharesMax = 256

// nextShares takes the partitions in turn. One without records has a share if its offset is to be stored: the first
// one, or one behind markers and aborted records. Otherwise their deletion would look like a loss, or hide one.
func (w *worker) nextShares() (shares []share) {
	for left, room := len(w.partitions), w.limit.records; left > 0 && room > 0 && len(shares) < sharesMax; left-- {
		n := w.turn % len(w.partitions)
		p := &w.partitions[n]
		w.turn = n + 1
		nothingToStore := p.next <= p.at && !p.unsaved && p.gap == nil
		if !p.active || nothingToStore {
			continue
		}

		s := share{front.Move{Partition: int32(n), From: p.at, To: p.next}, p.records, p.gap}
		if len(p.records) > room {
			s.records, s.To = p.records[:room], p.records[room].At.Offset
		}
		shares = append(shares, s)
		room -= len(s.records)
	}
	return shares
}

// advance notes that a share has committed.
func (w *worker) advance(s share) {
	p := &w.partitions[s.Partition]
	if s.gap != nil {
		w.Log.Warn("sekali: the worker skipped offsets that were deleted before it read them", "partition", s.Partition,
			"from", p.at, "to", s.To)
	}

	p.at, p.unsaved = s.To, false
	p.records = p.records[len(s.records):]
	if len(p.records) == 0 {
		p.rewind()
	}
}

// checkGap ends a worker whose offset is outside the log. The share must be claimed: until then another instance may
// have processed the missing records.
func (w *worker) checkGap(s share) error {
	switch {
	case s.gap == nil:
	case w.partitions[s.Partition].at > s.gap.End:
		return &finalError{fmt.Errorf("%w; group %q is beyond the end, see sekali group reset-offsets", s.gap, w.Group)}
	case !w.SkipDeleted:
		return &finalError{fmt.Errorf("%w; the offsets between were deleted before group %q read them; to go on "+
			"without them, set SkipDeleted", s.gap, w.Group)}
	}
	return nil
}
