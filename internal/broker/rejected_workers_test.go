package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/health/diagnosis"
	"sekali/internal/metrics/telemetry"
)

// A producer asks for nothing but its misspelt topic, which it may not create.
func TestADenialOfEveryTopicInMetadataIsRemembered(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := start(t, judgeConfig)
		n.firstUse("otu")

		got := n.clients.Rejections(time.Minute)
		if len(got) != 1 || got[0].Code != kerr.TopicAuthorizationFailed.Code || got[0].Topic != "otu" {
			t.Errorf("the rejections are %+v", got)
		}
	})
}

// A throttled client gives up on a connection in which its requests still wait. The bubble's network does not tell a
// node of that before it has read them, so the test marks the connection itself.
func TestAClientThatHasHungUpGetsNoError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := start(t, nil)
		for host, hungUp := range map[string]bool{"10.0.0.1": false, "10.0.0.2": true} {
			c := &conn{s: n.Server, ip: host}
			c.closed.Store(hungUp)

			rejected := &part{
				p: &produce{c: c, slot: new(slot), txnID: "w"}, topic: &kmsg.ProduceResponseTopic{Topic: "t"},
				answer: &kmsg.ProduceResponseTopicPartition{ErrorCode: kerr.NotEnoughReplicas.Code},
			}
			for range 4 {
				rejected.noteError()
				time.Sleep(telemetry.Step)
			}
		}

		if got := n.clients.Rejections(time.Minute); len(got) != 1 || got[0].Client.Host != "10.0.0.1" {
			t.Errorf("the rejections are %+v", got)
		}
	})
}

func TestAQueueNamesTheErrorOfItsHTTPWorker(t *testing.T) {
	for want, status := range map[*kerr.Error]int{kerr.TopicAuthorizationFailed: 403, kerr.MessageTooLarge: 413} {
		t.Run(want.Message, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				n := start(t, func(c *Config) { judgeConfig(c); withHTTP(c) })
				allowEverything(t, n)
				n.topic("t", 1, nil)
				n.topic("out", 1, map[string]string{"max.message.bytes": "200"})
				if status == 403 {
					(&situation{t: t, ctx: t.Context(), node: n}).deny(auth.Write, auth.Topic, "out")
				}

				w, owner := n.webClient(), n.Front().As(front.Owner)
				frontWant(t, "begin", owner.BeginQueue(t.Context(), "q", "t"), nil)
				w.want(200, "", produceT, `{"records": [{"value": "a"}, {"value": "b"}]}`)
				time.Sleep(2 * diagnosis.CommitsWithin)

				const finish = `{"accept": [%q], "writes": [{"topic": "out", "records": [{"value": "%0300d"}]}]}`
				w.want(status, "", postWrites, fmt.Sprintf(finish, w.take("a", 1), 0))
				time.Sleep(10 * time.Second)

				q, err := queueadmin.Describe(t.Context(), owner, "q", n.clk.Wall())
				frontWant(t, "describe", err, nil)
				named := strings.Contains(q.Diagnosis, want.Message+` for the topic "out"`)
				if q.Cause != string(diagnosis.Rejected) || !named {
					t.Errorf("the queue is described as %+v", q)
				}
			})
		})
	}
}

func TestAQueueNamesABodyThatIsTooLarge(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t, withHTTP, withSettings(t, "sekali.http.request.max.bytes", "65536"))
		r.ctx = t.Context()
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		w := r.webClient()
		w.want(200, "", produceT, `{"records": [{"value": "a"}, {"value": "b"}]}`)
		time.Sleep(2 * diagnosis.CommitsWithin)

		const finish = `{"accept": [%q], "writes": [{"topic": "t", "records": [{"value": "%070000d"}]}]}`
		w.want(413, "", postWrites, fmt.Sprintf(finish, w.take("a", 1), 0))
		time.Sleep(10 * time.Second)

		if q := r.describedQueue("q"); !strings.Contains(q.Diagnosis, "sekali.http.request.max.bytes") {
			t.Errorf("the queue is described as %+v", q)
		}
	})
}
