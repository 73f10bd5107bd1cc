package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/web/gate"
)

const (
	heartbeatEvery = 15 * time.Second
	// watchWait is how long one Fetch waits for records, and so how soon an idle stream meets a lost right.
	watchWait = 5 * time.Second
	// watchPause keeps a stream from spinning while leaders change.
	watchPause      = 100 * time.Millisecond
	streamPageBytes = 256 << 10
)

// stream is a response of server-sent events. One goroutine reads and writes; one more for each leader waits for
// records, so that a stream costs a connection for each node and not for each partition.
type stream struct {
	*call
	topic string
	cursor
	text []byte // not yet written
}

// events streams records until the client leaves or an error ends it. Once the stream has begun, an error can have no
// status, and is sent as the last event.
func (c *call) events() error {
	leave, err := c.enterStream()
	if err != nil {
		return err
	}
	defer leave()

	s := &stream{call: c, topic: c.r.PathValue("topic")}
	if err := s.begin(); err != nil {
		return err
	}

	c.w.Header().Set("Content-Type", "text/event-stream")
	c.w.Header().Set("X-Accel-Buffering", "no")
	if c.r.Method == http.MethodHead {
		return nil
	}

	ctx := c.r.Context()
	if isEventSource(c.r) && c.r.Header.Get("Last-Event-ID") == "" {
		// Some clients ignore an id without data, and would reconnect at the latest offset of that later time.
		s.text = append(s.appendTo(append(s.text, "event: position\nid: "...)), "\ndata: {}\n\n"...)
	}
	for err = s.heartbeat(); err == nil && ctx.Err() == nil; {
		if err = s.follow(ctx); err == nil {
			clock.SleepUnless(s.Clock, watchPause, ctx.Done())
		}
	}

	if ctx.Err() == nil {
		s.text = appendProblem(s.text, err)
		_ = s.flush() // the client may be gone
	}
	return nil
}

func appendProblem(text []byte, err error) []byte {
	return append(append(append(text, "event: problem\ndata: "...), problemOf(err).JSON()...), "\n\n"...)
}

// isEventSource reports whether r asks for a stream as EventSource does. Such a client tells events apart by type.
func isEventSource(r *http.Request) bool {
	return strings.HasSuffix(r.Pattern, "/events") && strings.Contains(r.Header.Get("Accept"), "text/event-stream")
}

// postponeReconnect responds to an EventSource that resumes during a passing fault, and reports whether it did. The
// status is 200, because any other ends the client for good. A first request keeps its error status: it has no position
// yet, so a silent retry would skip records.
func postponeReconnect(w http.ResponseWriter, r *http.Request, err error) bool {
	p := problemOf(err)
	if !p.Retry || !isEventSource(r) {
		return false
	}
	at, ok := parseCursor(r.Header.Get("Last-Event-ID"))
	if !ok {
		return false
	}

	w.Header().Set("Content-Type", "text/event-stream")
	text := at.appendTo(fmt.Appendf(nil, "retry: %d\nid: ", max(p.RetryAfter, time.Second).Milliseconds()))
	_, _ = w.Write(appendProblem(append(text, '\n'), err)) // the client may be gone
	return true
}

// begin finds the first offsets, and so meets every error that can still have a status.
func (s *stream) begin() error {
	if err := s.choosePlaces(); err != nil {
		return err
	}
	if len(s.places) > s.Partitions {
		return s.tooManyPartitions(len(s.places))
	}

	for i := range s.places {
		at, err := s.seek(s.ctx, s.position(i), front.ReadOptions{TopicID: s.topicID})
		if err != nil {
			return err
		}
		s.places[i].next = at.Offset
	}
	return nil
}

// choosePlaces lets Last-Event-ID go before the query, which a client that reconnects sends again.
func (s *stream) choosePlaces() (err error) {
	resume, from := s.r.Header.Get("Last-Event-ID"), cmp.Or(s.query.Get("from"), "latest")
	offset, plain := parseOffset(from)
	if resume != "" || !plain {
		var ok bool
		s.cursor, ok = parseCursor(cmp.Or(resume, from))
		if !ok {
			return invalid("Last-Event-ID must be the id of an event, and from that, earliest, latest or an offset")
		}
		return nil
	}

	var partitions []int32
	if s.query.Has("partitions") {
		if partitions, err = parsePartitions(s.query.Get("partitions")); err != nil {
			return err
		}
	}
	t, err := s.as.Topic(s.ctx, s.topic)
	if err != nil {
		return err
	}

	s.topicID = t.ID
	if partitions == nil {
		for p := range int32(len(t.Partitions)) {
			partitions = append(partitions, p)
		}
	}

	for _, p := range partitions {
		s.places = append(s.places, place{p, offset})
	}
	return nil
}

func (s *stream) position(i int) front.Position {
	return front.Position{Topic: s.topic, Partition: s.places[i].partition, Offset: s.places[i].next}
}

func (s *stream) flush() error {
	_, err := s.w.Write(s.text)
	s.text = s.text[:0]
	if cap(s.text) > 2*sendPiece {
		s.text = nil
	}
	return cmp.Or(err, http.NewResponseController(s.w).Flush())
}

// heartbeat has an id and no data, so a client that reconnects before its first record misses none.
func (s *stream) heartbeat() error {
	s.text = append(s.appendTo(append(s.text, ": heartbeat\nid: "...)), "\n\n"...)
	return s.flush()
}

// tellHeldBack says why a stream is silent. It sends comments, since a simple client takes all data for records.
func (s *stream) tellHeldBack(partitions []int32) error {
	for _, p := range partitions {
		s.text = fmt.Appendf(s.text, ": an open transaction holds back partition %d\n\n", p)
	}
	return s.flush()
}

// deliver sends one page of a partition.
func (s *stream) deliver(i int) error {
	if err := s.pace(s.r.Context()); err != nil {
		return err
	}

	memory := lease{pool: s.pages}
	defer memory.release()
	page, err := s.readPage(s.position(i),
		front.ReadOptions{MaxBytes: min(streamPageBytes, s.ReadBytes), TopicID: s.topicID}, &memory, s.Timeout)
	if err != nil {
		return err
	}

	for n := range page.Records {
		r := &page.Records[n]
		s.places[i].next = r.At.Offset + 1
		s.text = append(s.appendStored(append(s.appendTo(append(s.text, "id: "...)), "\ndata: "...), r), "\n\n"...)
		if len(s.text) >= sendPiece || n == len(page.Records)-1 {
			if err := s.flush(); err != nil {
				return err
			}
		}
	}
	s.places[i].next = page.Next.Offset
	return nil
}

// leaders sends a page of each partition, which meets any lasting error, and returns the places by their leader.
func (s *stream) leaders(ctx context.Context) (map[int32][]int, error) {
	for i := range s.places {
		if err := s.deliver(i); err != nil {
			return nil, err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	t, err := s.as.Topic(ctx, s.topic)
	if err != nil {
		return nil, err
	}
	if t.ID != s.topicID {
		return nil, newProblem(front.ErrRecreated, "topic %q was deleted and created again", s.topic)
	}

	if err := s.extend(ctx, len(t.Partitions)); err != nil {
		return nil, err
	}

	led := map[int32][]int{}
	for i, p := range s.places {
		leader := int32(-1) // this node may not know of the partition yet
		if int(p.partition) < len(t.Partitions) {
			leader = t.Partitions[p.partition].Leader
		}
		led[leader] = append(led[leader], i)
	}
	return led, nil
}

// lacks reports whether the stream follows a whole topic, but not all of its so many partitions. The cursor of a whole
// topic has the first partitions without a gap.
func (s *stream) lacks(partitions int) bool {
	whole := !s.query.Has("partitions") && int(s.places[len(s.places)-1].partition) == len(s.places)-1
	return whole && len(s.places) < partitions
}

// extend follows the partitions that the topic has gained, from their start.
func (s *stream) extend(ctx context.Context, partitions int) error {
	if s.lacks(partitions) && partitions > s.Partitions {
		return s.tooManyPartitions(partitions)
	}

	for s.lacks(partitions) {
		added := front.Position{Topic: s.topic, Partition: int32(len(s.places)), Offset: front.Earliest}
		at, err := s.seek(ctx, added, front.ReadOptions{TopicID: s.topicID})
		if err != nil {
			return err
		}
		s.places = append(s.places, place{at.Partition, at.Offset})
	}
	return nil
}

func (s *stream) tooManyPartitions(partitions int) error {
	return invalid("%d partitions are past sekali.http.partitions.max, %d; name fewer with partitions=0,1,...",
		partitions, s.Partitions)
}

// hasGrown reports whether the stream lacks partitions that were added to its topic.
func (s *stream) hasGrown(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, readStall)
	defer cancel()
	t, _ := s.as.Topic(ctx, s.topic) // the watches meet any error that lasts
	return s.lacks(len(t.Partitions))
}

// wake is the end of a watch.
type wake struct {
	leader int32
	ready  []int32 // partitions with committed records to read
	held   []int32 // partitions in which an open transaction holds back the next record
	ok     bool
}

// follow sends records as they are committed. It returns nil when a watch fails or the topic has grown, so that the
// caller looks up the partitions and their leaders again.
func (s *stream) follow(ctx context.Context) error {
	led, err := s.leaders(ctx)
	if err != nil {
		return err
	}

	var watches sync.WaitGroup
	defer watches.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	woken, beat := make(chan wake, len(led)), make(chan struct{}, 1)
	watch := func(leader int32) {
		places := make([]place, len(led[leader]))
		for n, i := range led[leader] {
			places[n] = s.places[i]
		}
		watches.Go(func() { woken <- s.watch(ctx, leader, places) })
	}
	for leader := range led {
		watch(leader)
	}

	timer := s.Clock.AfterFunc(heartbeatEvery, func() { beat <- struct{}{} })
	defer timer.Stop()
	for err == nil {
		select {
		case <-beat:
			if err = s.heartbeat(); err == nil && s.hasGrown(ctx) {
				return nil
			}
			timer.Reset(heartbeatEvery)
		case w := <-woken:
			if !w.ok {
				return nil
			}
			if gate.Revoked(ctx) {
				return errRevoked()
			}
			for _, i := range led[w.leader] {
				if err == nil && slices.Contains(w.ready, s.places[i].partition) {
					err = s.deliver(i)
				}
			}
			if err == nil && w.ready == nil && w.held != nil { // the watch has waited in vain
				err = s.tellHeldBack(w.held)
			}
			watch(w.leader)
		}
	}
	return err
}

// watch waits at a leader for committed records in any of its partitions.
func (s *stream) watch(ctx context.Context, leader int32, places []place) wake {
	// The Fetch asks for no records, only for the last stable offsets once there is something to read.
	req, t := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{TopicID: s.topicID}
	req.Version = 13
	req.ReplicaID, req.SessionEpoch = -1, -1
	req.IsolationLevel = 1
	req.MaxWaitMillis = int32(watchWait.Milliseconds())
	req.MinBytes, req.MaxBytes = 1, 1
	for _, at := range places {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset = at.partition, at.next
		p.PartitionMaxBytes = 0 // no quota is charged
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = []kmsg.FetchRequestTopic{t}

	w := wake{leader: leader}
	got, err := s.as.RequestAt(ctx, leader, req)
	resp, _ := got.(*kmsg.FetchResponse)
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(places) {
		return w
	}

	for i, p := range resp.Topics[0].Partitions {
		if p.ErrorCode != 0 || p.Partition != places[i].partition {
			return w
		}
		if p.LastStableOffset > places[i].next {
			w.ready = append(w.ready, p.Partition)
		} else if p.HighWatermark > places[i].next {
			w.held = append(w.held, p.Partition)
		}
	}

	// A watch that has found nothing pauses, so that one that keeps returning at once does not spin.
	w.ok = w.ready != nil || clock.SleepUnless(s.Clock, watchPause, ctx.Done())
	return w
}
