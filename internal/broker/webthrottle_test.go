package broker

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"sekali/internal/access/quota"
	"sekali/internal/front"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func recordOf(size int) string {
	return `{"records": [{"value": "` + strings.Repeat("v", size) + `"}]}`
}

func TestHTTPCallersShareTheirUsersQuota(t *testing.T) {
	n, clk := frozenNode(t, withHTTP)
	w := n.webClient()
	n.setQuota("user=ANONYMOUS", quota.Produce, 1000)
	w.want(200, "", produceT, recordOf(5000))
	if got := w.want(429, `"throttled"`, produceT, oneRecord); got.header.Get("Retry-After") != "5" {
		t.Errorf("Retry-After: %s", got.header.Get("Retry-After"))
	}
	w.want(429, `"throttle_ms":4`, "POST /v1/writes", `{}`)
	w.want(200, `"end":1`, readT, "")
	_, err := n.Front().As(front.Owner).Append(t.Context(), "t", []front.Record{{}}, front.AppendOptions{})
	w.must(err)
	c, req := n.dial(), produceOf(9, 500)
	mustSend(t, c, req)
	passTime(t, clk, 3500*time.Millisecond, c)

	replies := make(chan webReply)
	go func() { replies <- w.do(produceT, oneRecord) }()
	passTime(t, clk, 0, c)
	if got := high(t, n.dial(), "t"); got != 2 {
		t.Errorf("%d records before the throttle time is over", got)
	}
	var got webReply
	eventually(t, "the delayed request", func() bool {
		clk.Advance(100 * time.Millisecond)
		select {
		case got = <-replies:
		default:
		}
		return got.status != 0
	})
	if got.status != 200 {
		t.Errorf("a short throttle: %+v", got)
	}
	receive[*kmsg.ProduceResponse](t, c, req)
}

func TestHTTPReadsAreThrottledAndStreamsPaced(t *testing.T) {
	n, clk := frozenNode(t, withHTTP)
	w, c := n.webClient(), n.dial()
	for range 2 {
		put(t, c, "t", 1, 60_000)
	}
	n.setQuota("user", quota.Fetch, 1000)
	next, _ := w.eventStream("/v1/topics/t/events?from=earliest")
	if _, data := next(); !strings.Contains(data, `"offset":0`) {
		t.Fatalf("the first event: %.100s", data)
	}
	if got := w.want(429, `"throttled"`, readT, ""); got.header.Get("Retry-After") != "60" {
		t.Errorf("one batch was charged, but Retry-After is %s", got.header.Get("Retry-After"))
	}
	w.want(200, "", produceT, oneRecord)
	n.page("quotas").has("1 account throttled", "user ANONYMOUS consumer_byte_rate throttled 1", "1000 B/s",
		"user (default) consumer_byte_rate")

	n.setQuota("user", quota.Fetch, 0)
	w.want(200, "", readT, "")
	n.page("quotas").has("No quotas", "sekali quota set")
	sent := make(chan string, 1)
	go func() { _, data := next(); sent <- data }()
	eventually(t, "the second event", func() bool { clk.Advance(100 * time.Millisecond); return len(sent) > 0 })
	if data := <-sent; !strings.Contains(data, `"offset":1`) {
		t.Errorf("the second event: %.100s", data)
	}
}

func TestHTTPConnectionQuota(t *testing.T) {
	n, _ := frozenNode(t, withHTTP)
	n.setQuota("ip", quota.Connections, 1)
	for range 3 {
		n.webClient().want(200, "", "GET /v1/topics", "")
	}
	nc, err := net.Dial("tcp", strings.TrimPrefix(n.HTTPURLs()[0], "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	if _, err := nc.Read(make([]byte, 1)); err == nil {
		t.Error("a connection beyond the quota was served")
	}
}

func TestConsoleShowsWhoIsThrottledOnAnyNode(t *testing.T) {
	inBubble(t, testConsoleShowsWhoIsThrottledOnAnyNode)
}

func testConsoleShowsWhoIsThrottledOnAnyNode(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 2)
	c.node(2).setQuota("client-id", quota.Produce, 1000)
	conn := c.node(c.leader("t", 0)).dial()
	conn.ID = "<b>\x1b"
	produced(t, conn, produceOf(9, 60_000))
	c.node(1).wantQuotas("client-id= producer_byte_rate=1000")
	c.node(1).page("quotas").has(`client id <b>\x1b producer_byte_rate throttled 2`, "1 quota set")
}

// A call of the Go API that runs out of time while it is throttled has a known outcome.
func TestConnectedClientKeepsToItsThrottleTime(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, nil)
	n.setQuota("user", quota.Produce, 1000)
	client, err := front.Connect(t.Context(), front.Remote{Addrs: []string{n.addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	as, records := client.As(front.Identity{}), []front.Record{{Value: make([]byte, 600_000)}}
	if _, err := as.Append(t.Context(), "t", records, front.AppendOptions{}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err = as.Append(ctx, "t", records, front.AppendOptions{}); !errors.Is(err, front.ErrUnavailable) ||
		errors.Is(err, front.ErrUnknownOutcome) {
		t.Errorf("while throttled: %v", err)
	}
}
