package broker

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/clock"
	"sekali/internal/testkit/rawclient"
)

func TestAnIdleConnectionMakesWayAtTheLimit(t *testing.T) {
	var log transcript
	clk := clock.NewSim(1_700_000_000_000)
	n := start(t, func(c *Config) { c.Clock, c.ConnsMax, c.Log = clk, 2, slog.New(slog.NewTextHandler(&log, nil)) })
	served := func(c *rawclient.Client) bool {
		_, err := c.Call(&kmsg.ApiVersionsRequest{})
		return err == nil
	}
	busy, idle := n.dial(), n.dial()
	if !served(busy) || !served(idle) || served(n.dial()) {
		t.Fatal("the limit does not hold while all connections are in use")
	}
	eventually(t, "a place for a new connection", func() bool {
		clk.Advance(yieldAfter + time.Second)
		return served(busy) && served(n.dial())
	})
	if !served(busy) || served(idle) || !log.has("idle connection closed for a new one") {
		t.Errorf("the wrong connection was closed:\n%s", log.String())
	}
}

func TestABusyWorkerKeepsItsConnectionAtTheLimit(t *testing.T) {
	n := start(t, nil)
	worker, idle := n.dial(), n.dial()
	call[*kmsg.ShareFetchResponse](t, worker, &kmsg.ShareFetchRequest{Version: 1, GroupID: new("q"), MemberID: new("m")})
	call[*kmsg.ApiVersionsResponse](t, idle, &kmsg.ApiVersionsRequest{})
	silence := 40 * time.Second // above the default lock, and below the longest
	makeWay := func() bool { _, closed := new(idlers).closeOne(n.clk.Mono()+silence, n.open); return closed }
	if eventually(t, "an idle connection", makeWay); makeWay() {
		t.Error("both connections have made way")
	}
	call[*kmsg.ApiVersionsResponse](t, worker, &kmsg.ApiVersionsRequest{})
	silence = time.Minute
	eventually(t, "a worker whose locks have expired makes way", makeWay)
}

func TestAnIdleHTTPConnectionMakesWayAtTheLimit(t *testing.T) {
	n, w := startWeb(t, "max.connections=1")
	w.want(200, "", "GET /v1/topics", "")
	if _, closed := n.web.gate.CloseIdle(time.Hour); closed {
		t.Fatal("a connection that was just used has been closed")
	}
	eventually(t, "an idle connection", func() bool { _, closed := n.web.gate.CloseIdle(0); return closed })
	call[*kmsg.ApiVersionsResponse](t, n.dial(), &kmsg.ApiVersionsRequest{})
}

func TestClientsWithoutALoginPushOutFewOthers(t *testing.T) {
	var open []*conn
	for i := range 3 * strangersMax {
		c := &conn{lis: &listener{}, slots: &slots{}}
		if open = append(open, c); i >= strangersMax-1 {
			c.ident.Store(&identity{Principal: auth.Principal{Name: "User:app"}})
		}
	}
	if got := listIdlers(open, time.Hour); len(got) != strangersMax || got[strangersMax-2].ident.Load() != nil {
		t.Errorf("%d connections may be closed", len(got))
	}
}

func TestTheLogNamesTheLimitOfALargeGroup(t *testing.T) {
	var log transcript
	n, c := grouped(t, func(c *Config) { c.Groups.SizeMax, c.Log = 1, slog.New(slog.NewTextHandler(&log, nil)) })
	joined := joinAlone(t, c, 5, "g")
	second := call[*kmsg.JoinGroupResponse](t, n.dial(), joinRequest(3, "g", ""))
	wantError(t, "a second member", second.ErrorCode, kerr.GroupMaxSizeReached)
	call[*kmsg.SyncGroupResponse](t, c, syncRequest(3, "g", joined, string(make([]byte, 2<<20))))
	if !log.has("limit=group.max.size") || !log.has("max.message.bytes of the topic __consumer_offsets") {
		t.Error(log.String())
	}
}

func TestASessionHasEndedForTheNextDeletion(t *testing.T) {
	clk := newFastClock()
	_, c := grouped(t, func(c *Config) { c.Clock = clk })
	stable(t, c, "g")
	clk.skipped.Add(int64(10 * time.Second)) // no tick follows at once
	got := call[*kmsg.DeleteGroupsResponse](t, c, &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{"g"}})
	if code := got.Groups[0].ErrorCode; code != 0 {
		t.Errorf("code %d", code)
	}
}
