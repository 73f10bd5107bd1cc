package mirror

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
)

// A lane has two responses in memory, so these bound the memory for each broker of the source.
const (
	lanesPerBroker = 3 // and one for the internal topics, which must not wait behind the data
	fetchBytes     = 2 << 20
	partitionBytes = 1 << 20 // at least
)

type laneID struct {
	node int32
	slot int
}

// lane copies some partitions of one leader. It fetches the next response while the last one is being stored.
type lane struct {
	*run
	id      laneID
	fetcher *source.Fetcher
	storing sync.WaitGroup

	// These need mu.
	turnBegan time.Time
	endTurn   context.CancelFunc // ends the requests to the source
}

// laneOf returns the lane that should read a feed, if any. It needs mu.
func (r *run) laneOf(f *feed) (laneID, bool) {
	id := laneID{r.metadata.Leader(f.id).Node, f.slot}
	if p := f.part; p != nil && (!p.topic.fed() || r.metadata.Topics[f.id.Topic].ID != p.topic.SourceID) {
		return id, false
	}
	return id, id.node >= 0
}

// startLanes starts the lanes that are missing. It needs mu.
func (r *run) startLanes(ctx context.Context) {
	for _, f := range r.feeds {
		if id, ok := r.laneOf(f); ok && !r.lanes[id] {
			r.lanes[id] = true
			r.workers.Go(func() { (&lane{run: r, id: id}).work(ctx) })
		}
	}
}

// interruptLanes frees the feeds that wait for a leader which hangs and has been replaced. It needs mu.
func (r *run) interruptLanes() {
	for _, f := range r.feeds {
		if l := f.lane; l != nil && r.metadata.Leader(f.id).Node != l.id.node && time.Since(l.turnBegan) > time.Second {
			l.endTurn()
		}
	}
}

// nextSlot spreads the partitions of each leader evenly over its lanes. It needs mu.
func (r *run) nextSlot(id cut.Partition) int {
	node := r.metadata.Leader(id).Node
	r.slots[node]++
	return 1 + r.slots[node]%lanesPerBroker
}

func (l *lane) work(ctx context.Context) {
	var err error
	l.fetcher, err = l.Source.NewFetcher()
	if err != nil {
		l.stop(err)
		return
	}
	defer l.fetcher.Close()
	defer l.storing.Wait()

	for needed := true; needed && ctx.Err() == nil; {
		needed = l.turn(ctx)
	}
}

// turn verifies and fetches the lane's feeds once, and starts to store the response. It returns false when the lane has
// no feed left.
func (l *lane) turn(ctx context.Context) (needed bool) {
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	l.locked(func() { l.turnBegan, l.endTurn = time.Now(), cancel })

	md, ready, unverified, leaving, needed := l.gather()
	if !needed {
		return false
	}

	// A feed may be verified or handed to another lane only after its last response is stored.
	if len(leaving)+len(unverified) > 0 {
		l.storing.Wait()
	}
	l.locked(func() {
		for _, f := range leaving {
			f.lane = nil
			f.verified = history{}
		}
	})

	var deliveries []delivery
	ready = append(ready, l.prepare(reading, md, unverified)...)
	if len(ready) > 0 {
		deliveries = l.fetch(reading, md, ready)
		l.storing.Wait()
		l.storing.Go(func() { l.store(ctx, deliveries) })
	}

	if !backlog(deliveries) {
		retry.Sleep(ctx, pause(l.tick, deliveries))
	}
	return true
}

// pause is how long a lane without a backlog rests, so that a steady trickle is stored in fewer appends. It grows with
// the topics that had batches: each costs the source a read of its settings, which Kafka 3 may pass on to ZooKeeper.
func pause(tick time.Duration, deliveries []delivery) time.Duration {
	busy := map[string]bool{}
	for _, d := range deliveries {
		if d.part != nil && d.fetched.Last != nil {
			busy[d.id.Topic] = true
		}
	}
	return max(time.Duration(min(max(len(busy), 1), 10))*tick/40, 2*time.Millisecond)
}

// backlog reports whether the source has delivered batches, and has more.
func backlog(deliveries []delivery) bool {
	return slices.ContainsFunc(deliveries, func(d delivery) bool { return d.fetched.Last != nil }) &&
		slices.ContainsFunc(deliveries, func(d delivery) bool { return d.fetched.Next < d.fetched.End })
}

// gather takes the feeds of this lane that no other still has. A lane that is not needed is unregistered.
func (l *lane) gather() (md *source.Metadata, ready, unverified, leaving []*feed, needed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	for _, f := range l.feeds {
		if f.slot != l.id.slot {
			continue
		}

		id, ok := l.laneOf(f)
		mine := ok && id == l.id
		needed = needed || mine || f.lane == l
		if mine && f.lane == nil {
			f.lane = l
		}

		p := f.part
		if f.lane == l && p != nil {
			f.settings, f.past = p.topic.settings, p.topic.History
		}

		switch {
		case f.lane != l:
		case !mine:
			leaving = append(leaving, f)
		case now.Before(f.retryAt), p != nil && (p.Err != nil || !p.measured || f.settings == nil):
			// The feed stays with this lane, but sits out the turn.
		case f.verifiedIn(l.metadata):
			ready = append(ready, f)
		default:
			unverified = append(unverified, f)
		}
	}

	if !needed {
		delete(l.lanes, l.id)
	}
	return l.metadata, ready, unverified, leaving, needed
}

// verifiedIn reports whether the feed was verified against the leader and topic that md names. It needs mu.
func (f *feed) verifiedIn(md *source.Metadata) bool {
	return f.verified == history{true, md.Leader(f.id), md.Topics[f.id.Topic].ID}
}

// prepare verifies feeds against their leader, finds out whether its log start has passed them, and returns those that
// can be fetched. Nothing of them is being stored.
func (l *lane) prepare(ctx context.Context, md *source.Metadata, feeds []*feed) (ready []*feed) {
	if len(feeds) == 0 {
		return nil
	}

	ids := make([]cut.Partition, len(feeds))
	for i, f := range feeds {
		ids[i] = f.id
	}

	confirmed := time.Now()
	l.locked(func() {
		if l.state.Cut != nil {
			confirmed = l.state.Cut.Time
		}
	})

	bounds := l.Source.Bounds(ctx, md, ids)
	began := time.Now()
	for _, f := range feeds {
		b, topicID := bounds[f.id], md.Topics[f.id.Topic].ID
		f.moveTo(md.Replica(f.id), confirmed)
		f.placeOrigin(md.Sole(f.id))
		f.start, f.end = b.Start, b.End

		switch {
		case b.Err != nil:
		case f.part == nil && (f.lost || f.start > f.next || f.topicID != topicID):
			// An internal partition has no copy to continue, so it is read again from its log start.
			f.lost = false
			f.topicID = topicID
			f.next, f.last = b.Start, nil
			f.fresh = 0
			f.markEnd, f.markSet = 0, 0
			l.finder.Track(f.id, b.Start)
		default:
			b.Err = f.verify(ctx, l.fetcher, md)
			if b.Err == nil {
				f.tellsLosses = md.TellsLosses(f.id.Topic)
				f.lostBelow, b.Err = l.fetcher.LostBelow(ctx, md, f.id, f.next, f.start)
			}
		}

		if b.Err != nil {
			l.suspend(f, b.Err)
			if time.Since(began) > time.Second {
				break // the leader may hang, and have a successor by now
			}
			continue
		}

		l.locked(func() { f.verified = history{true, md.Leader(f.id), topicID} })
		ready = append(ready, f)
	}

	l.locked(func() {
		if l.rounds.postponed && len(ready) > 0 {
			l.again.raise()
		}
	})
	return ready
}

// suspend handles an error of a feed, which must then be verified again. If the source no longer continues what was
// read, a mirrored topic fails or is copied anew, and an internal partition is read from its start.
func (l *lane) suspend(f *feed, err error) {
	l.stopIfFatal(err)
	l.outdated.raise()

	l.mu.Lock()
	defer l.mu.Unlock()
	f.verified = history{}
	if f.err == nil && (errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, source.ErrReconnected)) {
		f.err = errUnverified // this is routine, unless it happens again
		return
	}

	f.err = err
	f.retryAt = time.Now().Add(l.tick / 5)
	switch {
	case errors.Is(err, errMixed):
		f.lost = true
		if f.part != nil {
			f.part.topic.mixed = err
		}
	case errors.Is(err, source.ErrDiverged), errors.Is(err, errCompacted):
		f.lost = true
		f.rereads++
		if f.part != nil {
			l.fail(f.part.topic, err.Error())
		}
	}
}

var errUnverified = errors.New("a partition of the source is being verified")

// fetch sends one Fetch for the feeds, and returns a delivery for each that accepts its part. It suspends the others.
func (l *lane) fetch(ctx context.Context, md *source.Metadata, feeds []*feed) []delivery {
	wants := make([]source.Want, len(feeds))
	for i, f := range feeds {
		wants[i] = source.Want{Partition: f.id, Offset: max(f.next, f.start)}
	}

	asked := time.Now()
	all, err := l.fetcher.Fetch(ctx, md, l.id.node, wants, source.Limits{
		Wait: l.tick / 4, Bytes: fetchBytes, PartitionBytes: int32(max(partitionBytes, fetchBytes/len(feeds))),
	})
	l.checkSettings(ctx, feeds, all)

	deliveries := make([]delivery, 0, len(feeds))
	for i, f := range feeds {
		var d delivery
		failed := err
		if failed == nil {
			failed = all[i].Err
		}
		if failed == nil {
			d, failed = f.accept(all[i], asked)
		}
		if failed != nil {
			l.suspend(f, failed)
		} else {
			deliveries = append(deliveries, d)
		}
	}

	l.locked(func() {
		for _, d := range deliveries {
			d.err = nil
		}
	})
	return deliveries
}
