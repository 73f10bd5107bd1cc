package consume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sekali/internal/cli/failfast"
	"sekali/internal/clock"
	"sekali/internal/front/search"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// hiddenShown is how many aborted or open hits a read_committed search names.
const hiddenShown = 10

// HitSink takes the hits of a search, with the states of their transactions.
type HitSink interface {
	WriteHit(r *kgo.Record, state string) error
	Flush() error
}

// Finder searches the topics of a Config. It does not use Group and AtEnd.
type Finder struct {
	Config
	Query    search.Query // Cursor has one part for each topic, joined by dots
	Out      HitSink
	Progress func(text string) // shows a line until it is called with ""; may be nil

	searches        []*search.Search // by topic
	written, hidden int64
	reported        map[string]bool // unread ranges
	failed          error           // of Out
}

// Bound returns the position as a search takes it. The last N records are no bound.
func (p Position) Bound() search.Bound {
	kinds := map[positionKind]search.BoundKind{atEnd: search.AtEnd, atOffset: search.AtOffset, atTime: search.AtTime}
	return search.Bound{Kind: kinds[p.kind], N: p.n}
}

type brokers struct{ *kgo.Client }

// RequestAt implements search.Brokers.
func (b brokers) RequestAt(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error) {
	return failfast.Node(b.Client, node).Request(ctx, req)
}

// Run writes the hits and a summary. It fails if a range was unreadable, or if ctx ends a search that has an end.
func (f *Finder) Run(ctx context.Context, cl *kgo.Client) error {
	if err := f.start(ctx, cl); err != nil {
		return err
	}

	err := f.read(ctx)
	if f.failed != nil {
		return f.failed // a cursor would pass hits that were not written
	}
	if ctx.Err() != nil {
		err = nil
	}
	return cmp.Or(err, f.summarize())
}

// start begins one search for each topic, from that topic's part of the cursor if there is one.
func (f *Finder) start(ctx context.Context, cl *kgo.Client) error {
	cursors := strings.Split(f.Query.Cursor, ".")
	if f.Query.Cursor == "" {
		cursors = make([]string, len(f.Topics))
	} else if len(cursors) != len(f.Topics) || slices.Contains(cursors, "") {
		return errors.New("--continue: the cursor belongs to a search of other topics")
	}

	last, err := f.lastRecords(ctx, cl)
	if err != nil {
		return err
	}

	f.reported = map[string]bool{}
	f.Query.Began = clock.Real().Wall()
	for i, topic := range f.Topics {
		q := f.Query
		q.Topic, q.Partitions = topic, f.Partitions
		q.Cursor = cursors[i]
		q.Starts = map[int32]int64{}
		q.Stable = q.Follow && !f.Uncommitted // or it would pass open records that commit later
		for p, offset := range last {
			if p.Topic == topic {
				q.Starts[p.Number] = offset
			}
		}

		s, err := search.Start(ctx, search.Config{Brokers: brokers{cl}, Clock: clock.Real(), Patience: f.Timeout}, q)
		if err != nil {
			return fmt.Errorf("topic %.300q: %w", topic, err)
		}
		f.searches = append(f.searches, s)
	}
	return nil
}

// lastRecords returns where the last N records begin, if the search starts there.
func (f *Finder) lastRecords(ctx context.Context, cl *kgo.Client) (Offsets, error) {
	if f.From.kind != atLast || f.Query.Cursor != "" {
		return nil, nil
	}
	starts, ends, err := f.Bounds(ctx, cl)
	if err == nil {
		err = f.trim(ctx, cl, starts, ends)
	}
	if err != nil {
		return nil, err
	}
	return f.last(ctx, starts, ends)
}

func (f *Finder) wantsMore() bool { return f.failed == nil && (f.Count <= 0 || f.written < f.Count) }

// read searches the topics one after the other, and flushes after each page. With Follow it then extends the searches
// to the new ends and goes on. A failure of the output is left in f.failed.
func (f *Finder) read(ctx context.Context) error {
	for {
		for i, s := range f.searches {
			for !s.Done() && f.wantsMore() {
				err := s.Page(ctx, func(h *search.Hit) bool { return f.take(f.Topics[i], h) })
				f.show("")
				f.failed = cmp.Or(f.failed, f.Out.Flush())
				if err != nil {
					return err
				}
				if st := f.status(); !st.Done {
					f.show(fmt.Sprintf("%d %%: %s", 100*st.Searched/max(st.Total, 1), f.counts(st)))
				}
			}
		}

		f.status()
		if !f.Query.Follow || !f.wantsMore() || !clock.SleepUnless(clock.Real(), pollWait, ctx.Done()) {
			return nil
		}
		for _, s := range f.searches {
			if err := s.Extend(ctx); err != nil {
				return err
			}
		}
	}
}

func (f *Finder) show(text string) {
	if f.Progress != nil {
		f.Progress(text)
	}
}

// take writes a hit and reports whether to go on. Under read_committed, one of an aborted or open transaction is only
// counted, and the first few are named.
func (f *Finder) take(topic string, h *search.Hit) bool {
	f.show("")
	if !f.Uncommitted && (h.State == search.Aborted || h.State == search.Open) {
		f.hidden++
		if f.hidden <= hiddenShown {
			f.Notice(fmt.Sprintf("%s-%d@%d matches, but its transaction is %s", topic, h.Partition, h.Offset, h.State))
		}
		return true
	}

	r := kgo.Record{Topic: topic, Partition: h.Partition, Offset: h.Offset, Timestamp: time.UnixMilli(h.Time),
		Key: h.Key, Value: h.Value}
	for _, header := range h.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader(header))
	}

	f.failed = f.Out.WriteHit(&r, string(h.State))
	f.written++
	return f.wantsMore()
}

// status adds up all topics, and reports each unread range once.
func (f *Finder) status() search.Status {
	all := search.Status{Done: true}
	for i, s := range f.searches {
		st := s.Status()
		all.Hits += st.Hits
		all.Searched += st.Searched
		all.Total += st.Total
		all.Done = all.Done && st.Done
		all.Unread = append(all.Unread, st.Unread...)

		for _, u := range st.Unread {
			if key := fmt.Sprint(i, u.Partition, u.From, u.Until < 0); !f.reported[key] {
				f.reported[key] = true
				f.Notice(fmt.Sprintf("not searched: %s, %s", f.Topics[i], u))
			}
		}
	}
	return all
}

func (f *Finder) counts(st search.Status) string {
	return fmt.Sprintf("%d found in %d of %d offsets", st.Hits, st.Searched, st.Total)
}

func (f *Finder) summarize() error {
	f.show("")
	st := f.status()
	if f.hidden > 0 {
		f.Notice(fmt.Sprintf("%d in aborted or open transactions; --isolation read_uncommitted prints them", f.hidden))
	}

	if !st.Done || len(st.Unread) > 0 || f.Query.Follow {
		var cursors []string
		for _, s := range f.searches {
			cursors = append(cursors, s.Cursor())
		}
		f.Notice("to go on, repeat the command with --continue " + strings.Join(cursors, "."))
	}

	stoppedShort := !st.Done && f.wantsMore() && !f.Query.Follow
	if len(st.Unread) > 0 || stoppedShort {
		return fmt.Errorf("the search is incomplete: %s, and the rest may hold more", f.counts(st))
	}
	f.Notice(f.counts(st))
	return nil
}
