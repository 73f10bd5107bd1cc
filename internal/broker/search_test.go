package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/front/search"
	"sekali/internal/testkit/slow"
)

const searchT = "GET /v1/topics/t/search"

// searchStates takes one hit of topic t at a time, each from the cursor of the one before.
func searchStates(t *testing.T, c front.Caller, terms search.Terms) (string, search.Status) {
	filter, err := terms.Compile()
	frontWant(t, "compile", err, nil)
	var states []string
	for q := (search.Query{Topic: "t", Filter: filter}); ; {
		s, err := search.Start(t.Context(), search.Config{Brokers: c, Clock: clock.Real(), Patience: time.Minute}, q)
		frontWant(t, "start", err, nil)
		frontWant(t, "page", s.Page(t.Context(), func(h *search.Hit) bool {
			states = append(states, string(h.State))
			return false
		}), nil)
		if q.Cursor = s.Cursor(); s.Done() {
			return strings.Join(states, " "), s.Status()
		}
	}
}

func TestSearchTellsTheStateOfEachHit(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	onNodeAndTrio(t, func(t *testing.T, ctx context.Context, c front.Caller, link *lossyLink) {
		want := func(terms search.Terms, states string) {
			t.Helper()
			eventually(t, fmt.Sprint(terms, " to find ", states), func() bool { // markers may follow the response
				got, status := searchStates(t, c, terms)
				return got == states && status.Complete
			})
		}
		write := func(id string, then func(*front.Tx) error) error {
			w, err := c.Writer(ctx, id, time.Minute)
			frontWant(t, "writer", err, nil)
			return w.Transact(ctx, func(tx *front.Tx) error {
				_, err := tx.Append(ctx, "t", []front.Record{{ID: id, Key: []byte("pay")}}, front.AppendOptions{})
				frontWant(t, "append", err, nil)
				return then(tx)
			})
		}
		abort, large := errors.New("abort"), strings.Repeat("x", search.FetchBytes*2/3)
		frontWant(t, "outer", write("outer", func(*front.Tx) error {
			frontWant(t, "undone", write("undone", func(tx *front.Tx) error { // its marker lies in a later Fetch
				return errors.Join(txAppend(ctx, "t", large)(tx), txAppend(ctx, "t", large)(tx), abort)
			}), abort)
			frontWant(t, "done", write("done", txAppend(ctx, "t", "other")), nil)
			want(search.Terms{Key: "pay"}, "open aborted committed")
			want(search.Terms{ID: "outer"}, "open")
			want(search.Terms{ID: "done"}, "committed")
			return nil
		}), nil)
		frontWant(t, "duplicate", frontAppend(ctx, c, "t", idRecords("first")), nil)
		link.lose(kmsg.Fetch, 3, func() {})
		want(search.Terms{Key: "pay"}, "committed aborted committed")
		want(search.Terms{ID: "first"}, "none")
		want(search.Terms{ID: "undone"}, "aborted")
		want(search.Terms{ID: "never"}, "")
	})
}

func TestSearchOverHTTP(t *testing.T) {
	t.Parallel()
	n, w := startWeb(t)
	n.topic("t", 1, hourWindow)
	w.want(200, "", produceT, `{"records": [{"id": "a", "value": "one"}, {"value": "two"}, {"value": "two"}]}`)
	w.want(200, `"transaction":"none"}],"hits":1,"searched":3,`, searchT+"?id=a", "")
	w.want(200, `"hits":0,"searched":3,"total":3,"done":true,"complete":true`, searchT+"?until=-1h", "")
	cursor := "&cursor=" + w.want(200, `"done":false`, searchT+"?text=tw&limit=1", "").field("cursor")
	w.want(200, `"hits":2,"searched":3`, searchT+"?text=tw"+cursor, "")
	w.want(400, "other terms", searchT+"?text=on"+cursor, "")
	w.want(400, "missing closing", searchT+"?grep=(", "")
	w.want(400, "no partition reaches", searchT+"?from=1700000000000", "")
	w.want(404, "0 to 0", searchT+"?partitions=1", "")
	browse(t, n.listenerURLs()[0]+"/console/search?topic=t&do=search&text=tw", nil).has("2 records found")
	browse(t, n.listenerURLs()[0]+"/console/records?topic=t&time=2200-01-01", nil).has("No records from offset 3")
	n.deleteTopic("t")
	n.topic("t", 1, hourWindow)
	w.want(410, "recreated", searchT+"?text=tw"+cursor, "")
}

func TestSearchIsChargedForWhatItReads(t *testing.T) {
	t.Parallel()
	n, _ := frozenNode(t, withHTTP)
	w := n.webClient()
	w.want(200, "", produceT, recordOf(50_000))
	n.setQuota("user=ANONYMOUS", quota.Fetch, 1000)
	w.want(200, `"hits":0`, searchT+"?key=none", "")
	w.want(429, `"throttled"`, searchT+"?key=none", "")
	browse(t, n.listenerURLs()[0]+"/console/search?topic=t&do=search", nil).has("0 found so far", "Your quota delays")
}

func TestSearchOfTheIDTableNeedsRead(t *testing.T) {
	t.Parallel()
	s := startSecureWeb(t)
	for op, want := range map[auth.Operation]int16{auth.Describe: kerr.TopicAuthorizationFailed.Code, auth.Read: 0} {
		s.grant("127.0.0.1", onTopic(op))
		req := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}}
		fronttag.AttachID(&req.UnknownTags, "a")
		resp, err := s.Front().As(front.Identity{Principal: "User:alice", Host: "127.0.0.1"}).Request(t.Context(), req)
		frontWant(t, "lookup", err, nil)
		if got := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode; got != want {
			t.Errorf("with %v: code %d, want %d", op, got, want)
		}
	}
}

func TestSearchReturnsAHitLargerThanItsBudget(t *testing.T) {
	t.Parallel()
	n, w := startWeb(t, "queued.max.request.bytes=64MiB") // a quarter is for pages
	n.topic("t", 1, map[string]string{"max.message.bytes": "4000000"})
	large := front.Record{Key: []byte("k"), Value: make([]byte, 3<<20)} // six times that as JSON
	frontWant(t, "append", frontAppend(t.Context(), n.Front().As(front.Owner), "t",
		[]front.Record{{Key: large.Key}, large}), nil)
	w.want(200, `"hits":2,"searched":2,`, searchT+"?key=k", "")
}

func TestSearchFromATimeNamesEarlierRepairs(t *testing.T) {
	t.Parallel()
	n, _ := frozenNode(t, withHTTP)
	w := n.webClient()
	for range 2 {
		w.want(200, "", produceT, recordOf(50_000))
		n.putEmpty("t", 1)
	}
	w.want(200, "", produceT, recordOf(50_000))
	n.setQuota("user=ANONYMOUS", quota.Fetch, 1000) // too little to fetch a record
	for _, unread := range []string{`"from":1,"until":2`, `"from":3,"until":4`} {
		w.want(200, unread, searchT+"?from=2200-01-01", "")
	}
}

func TestConsoleFindsControlCharacters(t *testing.T) {
	t.Parallel()
	n, w := startWeb(t)
	n.topic("t", 1, nil)
	w.want(200, "", produceT, `{"records": [{"key": "a\n\u0000"}]}`)
	page := n.listenerURLs()[0] + "/console/search?topic=t&do=search&key="
	browse(t, page+"a%0a%00", nil).has("1 record found")
	browse(t, page+"a%5cn%5cx00&escapes=on", nil).has("1 record found")
	browse(t, page+"a%5cn%5cx00", nil).has("No record matches", "turn on Escapes")
	browse(t, page+"a%5cq&escapes=on", nil).has("key has a backslash")
}
