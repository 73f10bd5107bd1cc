package front

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// feedBytes bounds one response to a Feed, and feedMemory what is decoded of it.
	feedBytes, feedMemory = 4 << 20, 16 << 20
	// feedWait is how long a leader waits for records, and so how long a partition that is added to a Feed may wait.
	feedWait = 250 * time.Millisecond
)

// Feed reads committed records from many partitions of a topic. It has one Fetch under way at each leader, so a leader
// that is quiet or down delays no other. It is not safe for concurrent use.
type Feed struct {
	caller  Caller
	topic   string
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	busy    map[string]bool // by leader: whether the response of its Fetch is still wanted
	turns   map[string]int  // Fetches by leader
	done    chan fetched
}

// Piece is the result of one attempt to read a partition. Its TopicID is set with an error too.
type Piece struct {
	From Position // as it was asked for
	Page
	Err error
}

type fetched struct {
	leader string
	pieces []Piece
}

// Feed returns a Feed that works until ctx ends. It must be closed.
func (c Caller) Feed(ctx context.Context, topic string) *Feed {
	f := &Feed{caller: c, topic: topic, busy: map[string]bool{}, turns: map[string]int{}, done: make(chan fetched)}
	f.ctx, f.cancel = context.WithCancel(ctx)
	return f
}

// Close returns when no Fetch is left.
func (f *Feed) Close() {
	f.cancel()
	f.running.Wait()
}

// Ask starts to read at these positions of the topic with that id, except from leaders whose last response is not yet
// collected. It returns a failed piece for each partition without a leader.
func (f *Feed) Ask(id [16]byte, from []Position) (pieces []Piece, _ error) {
	to, _, err := f.caller.route(f.ctx, f.topic)
	if err != nil {
		return nil, err
	}
	if to.ID != id {
		return nil, errorf(ErrRecreated, "topic %q", f.topic)
	}

	led := map[string][]Position{}
	for _, at := range from {
		if leader, err := to.leader(at.Partition); err != nil {
			pieces = append(pieces, Piece{at, Page{TopicID: id}, err})
		} else if _, busy := f.busy[leader]; !busy {
			led[leader] = append(led[leader], at)
		}
	}

	for leader, all := range led {
		first := f.turns[leader] % len(all) // a full response leaves out the last partitions
		f.busy[leader] = true
		f.turns[leader] = first + 1
		f.running.Go(func() {
			select {
			case f.done <- fetched{leader, f.fetch(to, leader, slices.Concat(all[first:], all[:first]))}:
			case <-f.ctx.Done():
			}
		})
	}
	return pieces, nil
}

// Discard makes Collect leave out the responses to every Ask so far.
func (f *Feed) Discard() {
	for leader := range f.busy {
		f.busy[leader] = false
	}
}

// Collect waits briefly for one response, and takes the others that are there.
func (f *Feed) Collect() (pieces []Piece) {
	waiting, stop := context.WithCancel(f.ctx)
	defer stop()
	defer f.caller.c.clk.AfterFunc(feedWait, stop).Stop()

	for {
		// A response that is there goes first: after stop, a single select would choose at random between it and the end.
		var got fetched
		select {
		case got = <-f.done:
		default:
			select {
			case got = <-f.done:
			case <-waiting.Done():
				return pieces
			}
		}

		if f.busy[got.leader] {
			pieces = append(pieces, got.pieces...)
		}
		delete(f.busy, got.leader)
		stop() // from now on nothing is waited for
	}
}

// fetch reads at some positions with one request to their leader. Once feedMemory is used up, it returns no piece for
// the remaining positions.
func (f *Feed) fetch(to *route, leader string, from []Position) (pieces []Piece) {
	reads := make([]reading, len(from))
	for i, at := range from {
		reads[i] = reading{Caller: f.caller, earliest: at.Offset == Earliest, decoder: decoder{room: feedBytes,
			o: ReadOptions{MemoryMax: feedMemory}, page: Page{Next: at, TopicID: to.ID}}}
	}

	req := &bufferedFetch{FetchRequest: reads[0].request(to, feedWait)}
	defer req.release()
	got, failed := f.exchange(to, leader, req, reads)

	for i, memory := 0, 0; i < len(reads) && memory < feedMemory; i++ {
		r, err := &reads[i], failed
		if p := got[from[i].Partition]; p != nil {
			err = r.accept(f.ctx, to, leader, p)
		}
		if err.is(ErrOutOfRange) {
			within := err.Start <= from[i].Offset && from[i].Offset <= err.End
			if r.earliest || within {
				err.Kind = ErrUnavailable // the log has moved between two requests
			}
		}

		pieces = append(pieces, Piece{from[i], r.page, err.orNil()})
		memory += r.page.Memory
	}
	return pieces
}

// exchange resolves Earliest and sends the Fetch. The response of a throttled one has no partitions.
func (f *Feed) exchange(to *route, leader string, req *bufferedFetch,
	reads []reading) (map[int32]*kmsg.FetchResponseTopicPartition, *Error) {
	got, t := map[int32]*kmsg.FetchResponseTopicPartition{}, &req.Topics[0]
	t.Partitions = nil
	for i := range reads {
		next := &reads[i].page.Next
		if next.Offset < 0 {
			found, err := f.caller.listOffsets(f.ctx, leader, to.Name, []int32{next.Partition}, next.Offset, false)
			if err != nil && err.Code != nil { // of this partition alone
				got[next.Partition] = &kmsg.FetchResponseTopicPartition{ErrorCode: err.Code.Code}
				continue
			} else if err != nil {
				return nil, err
			}
			next.Offset = found[0]
		}

		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset = next.Partition, next.Offset
		p.PartitionMaxBytes = pageBytesDefault
		t.Partitions = append(t.Partitions, p)
	}

	sent, err := f.caller.send(f.ctx, leader, req, feedWait)
	if err != nil {
		return nil, err
	}

	resp := sent.(*kmsg.FetchResponse)
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			got[t.Partitions[i].Partition] = &t.Partitions[i]
		}
	}
	return got, partitionError(resp.ErrorCode, nil, to.Name)
}
