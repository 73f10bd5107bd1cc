// Package search finds the records of a topic by key, message id, header or text. It is a client of
// the Kafka protocol, so ACLs, quotas and checksums apply as to any consumer, and it holds one Fetch at a time.
//
// A search is a list of offset ranges. An offset leaves the list only after it was read, so a range that is offline,
// damaged or deleted stays in every cursor, and keeps the search from being complete.
package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/batch"
)

// The errors that end a whole search.
var (
	ErrInvalid   = errors.New("invalid search")
	ErrDenied    = errors.New("TOPIC_AUTHORIZATION_FAILED: a search needs Read on the topic")
	ErrNoTopic   = errors.New("UNKNOWN_TOPIC_OR_PARTITION: no such topic or partition")
	ErrRecreated = errors.New("the search began in another topic, or this one was deleted and created again")
)

func fatal(err error) bool {
	return errors.Is(err, ErrDenied) || errors.Is(err, ErrNoTopic) || errors.Is(err, ErrRecreated)
}

// State is what had become of a record's transaction when the record was read.
type State string

// The states.
const (
	None      State = "none" // written outside transactions
	Committed State = "committed"
	Aborted   State = "aborted"
	Open      State = "open"
)

// Hit is a matching record. Its bytes are valid only during the call that receives it.
type Hit struct {
	batch.Record
	Partition                int32
	Offset, Time, ProducerID int64
	State                    State
}

// Visitor takes a hit, and reports whether it wants another. While it runs, other searches may have to wait.
type Visitor func(*Hit) (more bool)

// Search is a search under way. It is not safe for concurrent use, and needs no closing.
type Search struct {
	progress
	query  Query
	topic  remoteTopic
	turn   int     // index of the span that is read next
	recent outcome // the last one found above the stable offset
}

// Start finds the ranges to read, or takes them from the query's cursor.
func Start(ctx context.Context, c Config, q Query) (_ *Search, err error) {
	s := &Search{query: q, progress: progress{filter: q.Filter.checksum(), from: q.From, until: q.Until}}
	if s.from.Kind == AtEnd {
		s.from.N = cmp.Or(q.Began, c.Clock.Wall())
	}
	if q.Cursor != "" {
		s.progress, err = decodeCursor(q.Cursor)
		if err != nil {
			return nil, err
		}
		if s.filter != q.Filter.checksum() {
			return nil, fmt.Errorf("%w: the cursor belongs to a search with other terms", ErrInvalid)
		}
		if q.Follow && !s.follows() {
			return nil, fmt.Errorf("%w: the cursor belongs to a search that does not follow new records", ErrInvalid)
		}
	}

	s.topic = remoteTopic{Config: c, name: q.Topic, id: s.topicID, silent: map[int32]error{}}
	if err := s.topic.retry(ctx, func() error { return s.topic.describe(ctx) }); err != nil {
		return nil, err
	}
	s.topicID = s.topic.id
	if q.Cursor != "" {
		return s, nil
	}

	if n := len(s.topic.leaders); slices.ContainsFunc(q.Partitions, func(p int32) bool { return p < 0 || int(p) >= n }) {
		return nil, fmt.Errorf("%w: the partitions are 0 to %d", ErrNoTopic, n-1)
	}
	s.addPartitions(unlisted)
	if err := s.list(ctx); err != nil {
		return nil, err
	}
	reaches := func(p *span) bool { return p.end == unlisted || p.end >= q.From.N }
	if q.From.Kind == AtOffset && !q.Follow && !slices.ContainsFunc(s.spans, reaches) {
		return nil, fmt.Errorf("%w: no partition reaches offset %d; a time in milliseconds begins with @",
			ErrInvalid, q.From.N)
	}

	if q.Filter.terms.ID != "" && s.topic.settings.WindowMs > 0 && !q.Follow {
		err = s.beginWithRemembered(ctx)
	}
	return s, err
}

// addPartitions adds a span that ends at end for each wanted partition that the search has not seen yet.
func (s *Search) addPartitions(end int64) {
	kind := fixed
	if s.query.Follow {
		kind = growing
	}
	for ; s.partitions < int64(len(s.topic.leaders)); s.partitions++ {
		if p := int32(s.partitions); len(s.query.Partitions) == 0 || slices.Contains(s.query.Partitions, p) {
			s.spans = append(s.spans, &span{partition: p, next: s.query.Starts[p], end: end, kind: kind})
		}
	}
}

// IDHeader is the header that holds message ids, or "" if the topic does not deduplicate.
func (s *Search) IDHeader() string {
	if s.topic.settings.WindowMs == 0 {
		return ""
	}
	return s.topic.settings.IDHeader
}

func (p *span) readable() bool { return p.err == nil && !p.empty() }

// Done reports whether all that can be read has been read.
func (s *Search) Done() bool { return !slices.ContainsFunc(s.spans, (*span).readable) }

// Step searches about one Fetch of one partition. Hits of a partition come in the order of offsets, except that a
// search by id begins with the copy that the topic remembers. A range that cannot be read is no error: Status lists
// it. The cursor is valid after any error.
func (s *Search) Step(ctx context.Context, visit Visitor) error {
	for range s.spans {
		s.turn %= len(s.spans)
		p := s.spans[s.turn]
		if !p.readable() {
			s.turn++
			continue
		}
		if p.end == unlisted {
			return s.list(ctx)
		}

		if s.query.Follow { // a busy partition must not starve the others
			s.spans = append(slices.Delete(s.spans, s.turn, s.turn+1), p)
		}

		before := p.next
		err := s.topic.retry(ctx, func() error { return s.scan(ctx, p, visit) })
		s.searched += p.next - before
		if err == nil || ctx.Err() != nil || fatal(err) {
			return err
		}
		s.setAside(ctx, p, err)
		break
	}
	return nil
}

// pageTime is how long Page goes on while it makes progress.
const pageTime = time.Second

// Page takes steps until the search is done, visit wants no more, a quota is overdrawn or about a second has passed.
// A deadline of ctx is an error only if the page has made no progress.
func (s *Search) Page(ctx context.Context, visit Visitor) error {
	began, first := s.topic.Clock.Mono(), s.searched
	for more := true; more && !s.Done(); {
		before := s.searched
		err := s.Step(ctx, func(h *Hit) bool {
			more = visit(h)
			return more
		})
		if err != nil && (fatal(err) || s.searched == first) {
			return err
		}
		if err != nil {
			break
		}

		progressed := s.searched > before
		if progressed && (s.topic.Clock.Mono()-began > pageTime || s.topic.throttled() > 0) {
			break
		}
	}
	return nil
}

// Unread is a range that could not be read. Until is exclusive, and -1 if the partition's end is not known.
type Unread struct {
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	Until     int64  `json:"until"`
	Reason    string `json:"reason"`
}

// String describes the range on one line.
func (u Unread) String() string {
	if u.Until == unlisted {
		return fmt.Sprintf("partition %d: %s", u.Partition, u.Reason)
	}
	return fmt.Sprintf("partition %d, offsets %d to %d: %s", u.Partition, u.From, u.Until-1, u.Reason)
}

// Status is how far a search has come since its first start.
type Status struct {
	Hits     int64    `json:"hits"`
	Searched int64    `json:"searched"` // offsets
	Total    int64    `json:"total"`
	Done     bool     `json:"done"`
	Complete bool     `json:"complete"` // done, with nothing unread
	Unread   []Unread `json:"unread"`
}

// Status returns the progress.
func (s *Search) Status() Status {
	st := Status{Hits: s.hits, Searched: s.searched, Total: s.searched, Done: s.Done()}
	for _, p := range s.spans {
		st.Total += max(p.end-p.next, 0)
		if p.err != nil {
			u := Unread{p.partition, p.next, p.end, p.err.Error()}
			if p.empty() {
				u.Until = unlisted
			}
			st.Unread = append(st.Unread, u)
		}
	}

	st.Complete = st.Done && len(st.Unread) == 0
	return st
}

// Cursor returns the text that continues the search after the last hit, on any node.
func (s *Search) Cursor() string { return s.encode() }

// OffsetAt returns the first offset of a partition at or after a bound, or the partition's end.
func OffsetAt(ctx context.Context, c Config, topic string, partition int32, at Bound) (int64, error) {
	s, err := Start(ctx, c, Query{Topic: topic, Partitions: []int32{partition}, From: at})
	if err != nil {
		return 0, err
	}
	return s.spans[0].next, s.spans[0].err
}
