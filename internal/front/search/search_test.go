package search

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/clock"
)

// fakeLog is a broker with one partition, whose batches have one record each.
type fakeLog struct {
	batches []batch.View
	start   int64
	leader  int32
	damaged map[int64]bool
}

func (l *fakeLog) add(times ...int64) *fakeLog {
	for _, ms := range times {
		b, n := batch.Builder{BaseTime: ms}, len(l.batches)
		b.Add(batch.Record{Key: fmt.Append(nil, "k", n), Value: fmt.Append(nil, "Paid 1.", n),
			Headers: []batch.Header{{Key: "message-id", Value: fmt.Append(nil, "id=", n)}}})
		l.batches = append(l.batches, b.Done(batch.Attrs(n%3), -1, -1, -1)) // plain, gzip and snappy in turn
		l.batches[n].Stamp(int64(n), 0)
	}
	return l
}

func (l *fakeLog) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{
		{Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: l.leader}}}}}, nil
}

func (l *fakeLog) RequestAt(_ context.Context, _ int32, req kmsg.Request) (kmsg.Response, error) {
	if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		offset := l.start
		if ms := list.Topics[0].Partitions[0].Timestamp; ms == latest {
			offset = int64(len(l.batches))
		} else if ms >= 0 {
			offset = int64(slices.IndexFunc(l.batches, func(v batch.View) bool { return v.MaxTime() >= ms }))
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
			{Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}}}}, nil
	}
	p := make([]kmsg.FetchResponseTopicPartition, 1)
	switch at := req.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset; {
	case at < l.start:
		p[0].ErrorCode = kerr.OffsetOutOfRange.Code
	case l.damaged[at]:
		p[0].ErrorCode = kerr.KafkaStorageError.Code
	default:
		p[0].RecordBatches = l.batches[at]
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: p}}}, nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func parse(query string) (Query, error) {
	v, _ := url.ParseQuery(query)
	return ParseQuery("t", v, time.UnixMilli(1e12))
}

func (l *fakeLog) search(t *testing.T, q Query) *Search {
	s, err := Start(t.Context(), Config{Brokers: l, Clock: clock.Real()}, q)
	must(t, err)
	return s
}

// wantHits finishes a search, and compares the digits of its hits' offsets.
func wantHits(t *testing.T, s *Search, want string, complete bool) {
	t.Helper()
	got := ""
	for !s.Done() {
		must(t, s.Page(t.Context(), func(h *Hit) bool {
			got += fmt.Sprint(h.Offset)
			return true
		}))
	}
	if got != want || s.Status().Complete != complete {
		t.Errorf("hits %q with %+v; want %q, complete: %v", got, s.Status(), want, complete)
	}
}

func TestTermsAndRanges(t *testing.T) {
	l := new(fakeLog).add(10, 20, 90, 5, 30)
	for query, want := range map[string]string{
		"key=k1": "1", "key=k": "", "id=id=3": "3", "header=message-id": "01234", "header=message-id=id=2": "2",
		"header=message-id=": "", "text=1.3": "3", "text=k.": "", "grep=(?i)PAID 1.[04]$": "04", "grep=^k3$": "3",
		"key=k1&text=1.2": "", "from=1&until=3": "12", "from=@20&until=@90": "14", "from=end": "",
	} {
		t.Run(query, func(t *testing.T) {
			q, err := parse(query)
			must(t, err)
			wantHits(t, l.search(t, q), want, true)
		})
	}
}

func TestUnreadRangesStayInTheCursor(t *testing.T) {
	for name, c := range map[string]struct {
		fault       func(*fakeLog)
		found, rest string
	}{
		"offline":     {func(l *fakeLog) { l.leader = -1 }, "", "0123456"},
		"damaged":     {func(l *fakeLog) { l.damaged = map[int64]bool{1: true, 2: true, 3: true, 6: true} }, "045", "6123"},
		"deleted":     {func(l *fakeLog) { l.start = 2 }, "23456", "01"},
		"all expired": {func(l *fakeLog) { l.start = 7 }, "", "0123456"},
		"repaired":    {func(l *fakeLog) { l.batches[4] = batch.AppendEmpty(nil, 4, 5, 0) }, "01236", "45"},
		"no data":     {func(l *fakeLog) { l.batches[5] = nil }, "01234", "56"},
		"checksum":    {func(l *fakeLog) { l.batches[6][batch.HeaderLen+5]++ }, "012345", "6"},
	} {
		t.Run(name, func(t *testing.T) {
			whole := func() *fakeLog { return new(fakeLog).add(1, 2, 3, 4, 5, 6, 7) }
			l := whole()
			s := l.search(t, Query{Topic: "t"})
			c.fault(l)
			for _, want := range []string{c.found, ""} {
				s = l.search(t, Query{Topic: "t", Cursor: s.Cursor()})
				wantHits(t, s, want, false)
			}
			wantHits(t, whole().search(t, Query{Topic: "t", Cursor: s.Cursor()}), c.rest, true)
		})
	}
}

func TestATimeDoesNotSkipDiscardedRecords(t *testing.T) {
	l := new(fakeLog).add(10, 20, 30, 40)
	l.batches[1] = batch.AppendEmpty(nil, 1, 1, 0)
	wantHits(t, l.search(t, Query{Topic: "t", From: Bound{AtTime, 15}}), "23", false)
	wantHits(t, l.search(t, Query{Topic: "t", From: Bound{AtTime, 35}}), "3", false)
	if at, err := OffsetAt(t.Context(), Config{Brokers: l, Clock: clock.Real()}, "t", 0, Bound{AtTime, 35}); at != 3 {
		t.Errorf("offset %d, %v", at, err)
	}
}

func TestFollowingOutlastsAnOfflinePartition(t *testing.T) {
	l := (&fakeLog{leader: -1}).add(1)
	s := l.search(t, Query{Topic: "t", Follow: true})
	wantHits(t, s, "", false)
	for i, want := range []string{"01", "", "23"} {
		l.add(1).leader = -int32(i % 2)
		s = l.search(t, Query{Topic: "t", Follow: true, Cursor: s.Cursor()})
		must(t, s.Extend(t.Context()))
		wantHits(t, s, want, want != "")
	}
}

func TestACursorWithAnEndCannotFollow(t *testing.T) {
	l := new(fakeLog).add(1)
	q := Query{Topic: "t", Follow: true, Cursor: l.search(t, Query{Topic: "t"}).Cursor()}
	if _, err := Start(t.Context(), Config{Brokers: l, Clock: clock.Real()}, q); !errors.Is(err, ErrInvalid) {
		t.Errorf("a search that would never see a new record: %v", err)
	}
}

func TestSearchesTakeTurnsToDecompress(t *testing.T) {
	l, most := new(fakeLog).add(1, 2), cap(decompressing)
	var open atomic.Int64
	var all sync.WaitGroup
	for range 4 * most {
		s := l.search(t, Query{Topic: "t", From: Bound{AtOffset, 1}})
		all.Go(func() {
			var n int64
			err := s.Page(t.Context(), func(*Hit) bool {
				n = open.Add(1)
				defer open.Add(-1)
				for range 1000 {
					runtime.Gosched()
				}
				return true
			})
			if err != nil || n < 1 || n > int64(most) {
				t.Errorf("%d batches were decompressed at once: %v", n, err)
			}
		})
	}
	all.Wait()
}

func TestBadInputIsNamed(t *testing.T) {
	for _, query := range []string{"grep=(%1b", "grep=(abc){999}", "from=yesterday", "until=@1700000000", "until=-5",
		"until=-2h&from=-1h", "header==x", "partitions=-1", "key=" + strings.Repeat("k", termBytesMax+1)} {
		name, _, _ := strings.Cut(query, "=")
		if _, err := parse(query); err == nil || !strings.HasPrefix(err.Error(), name) {
			t.Errorf("%.40s: %v", query, err)
		}
	}
}

func FuzzQuery(f *testing.F) {
	f.Add("grep=(%1b&from=-1h&until=2026-01-31&partitions=1,2&header=a=b")
	f.Fuzz(func(t *testing.T, query string) {
		if _, err := parse(query); err != nil && strings.ContainsAny(err.Error(), "\x1b\n") {
			t.Errorf("a control character in %q", err)
		}
	})
}

func FuzzContains(f *testing.F) {
	f.Add("paid-", "pay-1", "pay-1")
	f.Add("ab", "aab", "aab")
	f.Add("a", "-", "aa-a")
	f.Fuzz(func(t *testing.T, filler, part, needle string) {
		long := strings.Repeat(filler, 10_000/(len(filler)+1))
		for _, text := range []string{long, part + long, long + part, long + part + long} {
			if got := contains([]byte(text), []byte(needle)); got != strings.Contains(text, needle) {
				t.Errorf("%q in %d bytes: %v", needle, len(text), got)
			}
		}
	})
}

func FuzzCursor(f *testing.F) {
	f.Add([]byte("a topic's own id\x02222222222246"))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := decodeProgress(b)
		if err != nil {
			return
		}
		text := p.encode()
		if again, err := decodeCursor(text); err != nil || again.encode() != text {
			t.Errorf("%s does not survive decoding: %v", text, err)
		}
		if _, err := decodeCursor(text[:len(text)-4]); err == nil {
			t.Errorf("%s is accepted without its end", text)
		}
	})
}

func TestATailNamesAPartitionThatRespondedLate(t *testing.T) {
	l := (&fakeLog{leader: -1}).add(10)
	s := l.search(t, Query{Topic: "t", From: Bound{Kind: AtEnd}, Follow: true, Began: 50})
	l.add(20, 60, 30).leader = 0 // the producer of the first has a slow clock
	for _, want := range []string{"234", "5"} {
		s = l.add(70).search(t, Query{Topic: "t", Follow: true, Cursor: s.Cursor()})
		must(t, s.Extend(t.Context()))
		wantHits(t, s, want, false)
		if got := s.Status().Unread; !slices.Equal(got, []Unread{{0, 0, 2, errLate.Error()}}) {
			t.Errorf("unread: %v", got)
		}
	}
}

// electing has no leader in its first response.
type electing struct{ *fakeLog }

func (e electing) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	defer func() { e.leader = 0 }()
	return e.fakeLog.Request(ctx, req)
}

func TestATailIsLateAfterARetryOrAWait(t *testing.T) {
	future := time.Now().Add(time.Hour).UnixMilli()
	for _, c := range []struct {
		leader int32
		began  int64
		hits   string
	}{{0, future, ""}, {-1, future, "1"}, {0, 50, "1"}} {
		l := electing{(&fakeLog{leader: c.leader}).add(10, future)}
		s, err := Start(t.Context(), Config{Brokers: l, Clock: clock.Real(), Patience: time.Minute},
			Query{Topic: "t", From: Bound{Kind: AtEnd}, Follow: true, Began: c.began})
		must(t, err)
		wantHits(t, s, c.hits, c.hits == "")
	}
}
