package broker

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/jobs"
	"sekali/internal/front/queueadmin"
	frontstate "sekali/internal/front/state"
	frontworker "sekali/internal/front/worker"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/notice"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/web/console"
)

func TestNoticeOfAClientThatKeepsAskingForAMissingTopic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log transcript
		n := start(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		c := n.dial()
		ask := func(topic string, seconds int) {
			for range seconds {
				req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
				call[*kmsg.MetadataResponse](t, c, req)
				time.Sleep(time.Second)
			}
		}

		ask("comes-soon", 15)
		ask("paymnets", 40)

		got := n.noticesOf(notice.KeepsFailing)
		if len(got) != 1 || got[0].Topic != "paymnets" || got[0].Detail != "Metadata: UNKNOWN_TOPIC_OR_PARTITION" {
			t.Errorf("the notices are %+v", got)
		}
		if lines := strings.Count(log.String(), "topic=paymnets"); lines != 1 {
			t.Errorf("%d lines name the topic: %s", lines, log.String())
		}
		n.page("").has(notice.KeepsFailing.Wording().Title)
	})
}

func TestAScriptThatAwaitsATopicCausesNoNotice(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := start(t, nil)
		tool, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.Dialer(dialListener), kgo.ClientID("sekali"))
		frontWant(t, "the client", err, nil)
		defer tool.Close()

		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
		for range 60 {
			_, err := tool.Request(t.Context(), req)
			frontWant(t, "metadata", err, nil)
			time.Sleep(time.Second)
		}

		if got := n.noticesOf(notice.KeepsFailing); len(got) > 0 || len(n.clients.Rejections(time.Minute)) != 1 {
			t.Errorf("the notices are %+v, for %+v", got, n.clients.Rejections(time.Minute))
		}
	})
}

func TestTheProducersPageSaysThatAClientIsThrottled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := start(t, nil)
		n.topic("t", 1, nil)
		n.setQuota("client-id", quota.Produce, 10)

		put(t, n.dial(), "t", 1, 1000)
		n.page("producers").has("Throttled", "producer_byte_rate")
	})
}

func TestTheRetriesOfProcessAreNoTakeovers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := start(t, frontConfig)
		owner := n.Front().As(front.Owner)
		n.topic("t", 1, nil)
		put(t, n.dial(), "t", 1, 10)

		ctx, stop := context.WithCancel(t.Context())
		defer stop()

		calls := 0
		outlast := func(ctx context.Context, _ *front.Tx, _ *frontstate.Change, _ []front.Stored) error {
			if calls++; calls == 10 {
				stop()
			}
			<-ctx.Done()
			return ctx.Err()
		}
		err := frontworker.Run(ctx, frontworker.Config{Caller: owner, Group: "g", Topic: "t", Timeout: time.Second,
			Process: outlast, Log: slog.New(slog.DiscardHandler), Clock: clock.Real()})
		frontWant(t, "the worker", err, context.Canceled)

		if got := n.noticesOf(notice.TakenOver); len(got) > 0 {
			t.Errorf("one worker is accused: %+v", got)
		}
	})
}

func TestAFailedLoginIsRemembered(t *testing.T) {
	t.Parallel()
	s := startSecure(t, nil)
	c := s.raw("SASL_PLAINTEXT")
	handshake(t, c, 1, "PLAIN")
	authenticate(t, c, "\x00alice\x00not-her-password")

	got := s.clients.Rejections(time.Minute)
	if len(got) != 1 || got[0].Code != kerr.SaslAuthenticationFailed.Code || strings.Contains(got[0].Detail, "not-her") {
		t.Errorf("the rejections are %+v", got)
	}
}

func TestAFailedLoginIsLoggedOnceWithItsUser(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var said transcript
		s := startSecure(t, func(c *Config) {
			securitySet(t, "sekali.http.listeners=SASL_PLAINTEXT://127.0.0.1:0")(c)
			c.Log = slog.New(slog.NewTextHandler(&said, nil))
		})
		fail := func(user string) {
			c := s.raw("SASL_PLAINTEXT")
			handshake(t, c, 1, "PLAIN")
			authenticate(t, c, "\x00"+user+"\x00wrong")
			s.webAt(0, user+":wrong", &http.Transport{DialContext: dialListener}).want(401, "", "GET /v1/topics", "")
		}

		for minutes := 1; minutes <= 2; minutes++ {
			for _, user := range []string{"alice", "alice", "alice", "a-password", "bob"} {
				fail(user)
				time.Sleep(time.Second)
			}
			for _, principal := range []string{"User:alice", "User:bob", `""`} {
				for _, mechanism := range []string{"PLAIN", "Basic"} {
					line := "mechanism=" + mechanism + " principal=" + principal
					if got := strings.Count(said.String(), line); got != minutes {
						t.Fatalf("%d lines with %s, want %d: %s", got, line, minutes, said.String())
					}
				}
			}
			time.Sleep(time.Minute)
		}
	})
}

// A node of 0.8.0 does not know Query.Rejections, so it responds as to a query for its producers alone.
func TestAnOlderNodeTellsOfItsRejectedProducers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := start(t, nil)
		n.topic("t", 1, map[string]string{"max.message.bytes": "100"})
		produced(t, n.dial(), rawclient.Produce(9, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 1000)))

		for query, topic := range map[*console.Query]string{{Producers: true}: "", surveyQuery: "t"} {
			report, err := n.reporter.Console(t.Context(), query)
			frontWant(t, "the report", err, nil)

			got := rejectionsIn(report)
			if len(got) != 1 || got[0].Code != kerr.MessageTooLarge.Code || got[0].Topic != topic {
				t.Errorf("%+v: the rejections are %+v", query, got)
			}
		}
	})
}

func TestAQueueNamesARejectionByAnotherNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, judgeConfig)
		allowEverything(t, c.node(1))
		n := c.coordinator("q")
		c.create("t", 1, n.nodeID%3+1)

		ctx, owner := t.Context(), n.Front().As(front.Owner)
		frontWant(t, "begin", owner.BeginQueue(ctx, "q", "t"), nil)
		_, err := owner.Append(ctx, "t", []front.Record{{}}, front.AppendOptions{})
		frontWant(t, "append", err, nil)

		(&situation{t: t, ctx: ctx, node: n}).deny(auth.Read, auth.Topic, "t")
		time.Sleep(time.Minute)

		err = jobs.Run(ctx, jobs.Config{
			Caller: n.Front().As(front.Identity{Principal: "User:worker"}), Queue: "q", Topic: "t", Jobs: 1,
			Timeout: time.Minute, Log: slog.New(slog.DiscardHandler), Clock: clock.Real(),
			Work: func(context.Context, jobs.Delivery) ([]jobs.Output, error) { return nil, nil },
		})
		frontWant(t, "the worker", err, front.ErrDenied)

		q, err := queueadmin.Describe(ctx, owner, "q", n.clk.Wall())
		frontWant(t, "describe", err, nil)
		if q.Cause != string(diagnosis.Rejected) || !strings.Contains(q.Diagnosis, `FAILED for the topic "t"`) {
			t.Errorf("the queue is described as %+v", q)
		}
	})
}
