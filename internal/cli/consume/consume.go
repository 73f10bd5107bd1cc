// Package consume reads topics into a sink, by partition or as a member of a consumer group, without end or up to the
// end that they had when it began.
package consume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front/search"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// fetchWait is how long a leader waits for records. A partition that it takes over joins only the next Fetch.
const fetchWait = 500 * time.Millisecond

// A poll returns after pollWait at the latest. When no record has come for quietMax, the broker is asked whether it is
// still there, and has pingWait to respond.
const (
	pollWait = 200 * time.Millisecond
	quietMax = time.Second
	pingWait = 5 * time.Second
)

// Config is what one run needs.
type Config struct {
	Topics      []string
	Partitions  []int32  // of each topic; none: all. Not with Group
	From        Position // with Group: only where the group has committed nothing
	Count       int64    // stop after so many records, if above 0
	AtEnd       bool     // stop at what was the end when the run began
	Uncommitted bool     // also read open and aborted transactions
	Group       string
	Timeout     time.Duration

	Dial   func(...kgo.Opt) (*kgo.Client, error) // makes another client for the same broker
	Notice func(text string)                     // may be called from several goroutines
}

// Sink takes the records. A group's offsets are committed only for records that were written before a Flush succeeded.
type Sink interface {
	Write(*kgo.Record) error
	Flush() error
}

// Run reads until the count or the end is reached, or ctx ends, which is no error. cl is used to look up offsets.
func Run(ctx context.Context, cl *kgo.Client, c Config, out Sink) error {
	err := c.run(ctx, cl, out)
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || electing(err)) {
		return nil
	}
	return err
}

func (c *Config) run(ctx context.Context, cl *kgo.Client, out Sink) error {
	now := clock.Real().Mono
	began := now()
	starts, ends, err := c.Bounds(ctx, cl)
	if err != nil {
		return err
	}
	if took := now() - began; c.From.kind == atEnd && !c.AtEnd && took > search.TailDelayMax {
		c.Notice(fmt.Sprintf("--from end: the partitions took %v to respond, and records that arrived meanwhile may be "+
			"skipped; give a time in --from to read them", took.Round(time.Second)))
	}

	var partial error
	if c.AtEnd && !c.Uncommitted {
		if partial, err = c.awaitTransactions(ctx, cl, ends); err != nil {
			return err
		}
	}

	// Stopping at the end and counting back from it both need the end of the records, which lies before the end of the
	// log if its last offsets are empty.
	if c.AtEnd || c.From.kind == atLast {
		if err := c.trim(ctx, cl, starts, ends); err != nil {
			return err
		}
	}
	from, err := c.resolve(ctx, cl, starts, ends)
	if err != nil {
		return err
	}

	if !c.AtEnd && !c.Uncommitted {
		defer c.watchTransactions(ctx, cl)()
	}

	s := &session{Config: c, ends: ends, bounded: c.AtEnd, left: c.Count, out: out, dialer: patientDialer(cl)}
	if c.Group != "" {
		err = s.readGroup(ctx, cl, starts, from)
	} else {
		err = s.readPartitions(ctx, from)
	}

	if counted := c.Count > 0 && s.left == 0; err == nil && !counted {
		return partial
	}
	return err
}

// session is one client's reading.
type session struct {
	*Config
	ends    Offsets
	bounded bool  // stop at ends
	left    int64 // records until the count is reached, if above 0
	out     Sink
	cl      *kgo.Client
	dialer  []kgo.Opt
	member  bool // cl is in the group

	heard time.Duration // when the broker was last known to be there
	gone  bool

	stalls     map[Partition]stall
	leaderless map[Partition]bool // reported, and without a record since

	mu   sync.Mutex         // a group's callbacks run in the client's goroutines
	open map[Partition]bool // not yet read to their end; nil while a member has no assignment
	next Offsets            // where each partition goes on
}

func (s *session) dial(opts ...kgo.Opt) (err error) {
	level := kgo.ReadCommitted()
	if s.Uncommitted {
		level = kgo.ReadUncommitted()
	}

	opts = append(opts, s.dialer...)
	// Markers are kept because they show that the end is reached: a transaction's last offset is its marker.
	s.cl, err = s.Dial(append(opts, kgo.FetchIsolationLevel(level), kgo.KeepRetryableFetchErrors(),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(fetchWait))...)
	return err
}

func (s *session) readPartitions(ctx context.Context, from Offsets) error {
	s.open, s.next = map[Partition]bool{}, maps.Clone(from)
	assign := map[string]map[int32]kgo.Offset{}
	for p, at := range from {
		if s.bounded && at >= s.ends[p] {
			continue
		}
		if assign[p.Topic] == nil {
			assign[p.Topic] = map[int32]kgo.Offset{}
		}
		assign[p.Topic][p.Number] = kgo.NewOffset().At(at)
		s.open[p] = true
	}
	if len(assign) == 0 {
		return nil
	}

	if err := s.dial(kgo.ConsumePartitions(assign)); err != nil {
		return err
	}
	defer s.cl.Close()

	// A reader of whole topics without an end also reads the partitions that are added meanwhile.
	if !s.bounded && len(s.Partitions) == 0 {
		var following sync.WaitGroup
		defer following.Wait()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		following.Go(func() { s.followAdded(ctx) })
	}
	return s.loop(ctx)
}

// loop polls until the session is complete; if ctx ends first, it returns its error.
func (s *session) loop(ctx context.Context) error {
	now := clock.Real().Mono
	s.heard = now()
	s.stalls, s.leaderless = map[Partition]stall{}, map[Partition]bool{}

	for ctx.Err() == nil {
		wait, cancel := context.WithTimeout(ctx, pollWait)
		fetches := s.cl.PollFetches(wait)
		cancel()

		last, counted, err := s.deliver(fetches)
		if err == nil && s.member {
			err = s.commit(context.WithoutCancel(ctx), last)
		}
		s.cl.AllowRebalance()
		if err != nil || counted || s.complete() {
			return err
		}

		if err := fatal(fetches); err != nil {
			return err
		}
		s.noticeLeaderless(fetches)
		if err := s.awaitStorage(ctx, fetches, now()); err != nil {
			return err
		}
		if err := s.watch(ctx, now, len(last) > 0); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// deliver writes and flushes records. It returns the last one passed in each partition, and whether the count is
// reached.
func (s *session) deliver(fetches kgo.Fetches) (last []*kgo.Record, counted bool, err error) {
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		p := Partition{f.Topic, f.Partition}
		end := s.ends[p]
		var passed *kgo.Record
		for _, r := range f.Records {
			pastEnd := s.bounded && r.Offset >= end
			pastCount := counted && !r.Attrs.IsControl()
			if err != nil || pastEnd || pastCount {
				break
			}

			passed = r
			if !r.Attrs.IsControl() {
				err = s.out.Write(r)
				s.left--
				counted = s.left == 0
			}
		}

		if passed != nil {
			last = append(last, passed)
			delete(s.leaderless, p)
			s.advance(&f, passed)
		}

		// The partition is read to its end once the fetch has reached the last offset, or has passed it.
		if n := len(f.Records); s.bounded && n > 0 && f.Records[n-1].Offset >= end-1 {
			s.mu.Lock()
			delete(s.open, p)
			s.mu.Unlock()
		}
	})

	if err == nil {
		err = s.out.Flush()
	}
	return last, counted, err
}

func (s *session) complete() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bounded && s.open != nil && len(s.open) == 0
}

// fatal returns the first error of a poll that waiting will not mend. A broker that is gone is left to watch.
func fatal(fetches kgo.Fetches) error {
	for _, f := range fetches.Errors() {
		code, coded := errors.AsType[*kerr.Error](f.Err)
		_, ofGroup := errors.AsType[*kgo.ErrGroupSession](f.Err)
		_, hungUp := errors.AsType[*kgo.ErrFirstReadEOF](f.Err)
		switch {
		case errors.Is(f.Err, context.DeadlineExceeded), errors.Is(f.Err, context.Canceled):
		// The poll's own wait has ended, or the run has.
		case ofGroup && (!coded || code.Retriable || rebalanced(code)):
		// The client joins the group again by itself.
		case electing(f.Err): // the client looks up the new leader
		case hungUp: // as by a proxy whose broker is gone
		case code == kerr.InconsistentGroupProtocol:
			return fmt.Errorf("%s: the group is a queue, which needs --queue, or its members use another protocol or "+
				"assignor; see: sekali group list", code.Message)
		case f.Topic == "":
			return f.Err
		case code == kerr.KafkaStorageError: // left to awaitStorage
		case code == kerr.UnknownTopicOrPartition, code == kerr.UnknownTopicID:
			return fmt.Errorf("%s: the topic was deleted (%s)", f.Topic, code.Message)
		default:
			return fmt.Errorf("%s-%d: %w", f.Topic, f.Partition, f.Err)
		}
	}
	return nil
}

// watch reports when the broker goes away and when it is back. A session that has an end gives up after the timeout.
func (s *session) watch(ctx context.Context, now func() time.Duration, active bool) error {
	if !active {
		if now()-s.heard < quietMax {
			return nil
		}

		ping, cancel := context.WithTimeout(ctx, min(s.Timeout, pingWait))
		err := s.cl.Ping(ping)
		if err == nil && s.member {
			err = s.pingCoordinator(ping)
		}
		if err == nil && s.bounded {
			err = s.checkLeaders(ping)
		}
		cancel()

		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && s.bounded && now()-s.heard > s.Timeout:
			return fmt.Errorf("the broker has not responded for %v (--timeout), and the end is not reached: %w", s.Timeout, err)
		case err != nil:
			if !s.gone {
				s.gone = true
				s.Notice(fmt.Sprintf("the broker does not respond (%v); still trying", err))
			}
			return nil
		}
	}

	s.heard = now()
	if s.gone {
		s.gone = false
		s.Notice("the broker is back")
	}
	return nil
}
