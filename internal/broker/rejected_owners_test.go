package broker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/health/diagnosis"
)

// neighbours runs a situation for each plant on three nodes, and returns what group describe says of each at the end.
func neighbours(t *testing.T, plants map[string]func(*situation)) map[string]statement {
	at := trioSite(startJudgedTrio(t))
	n := at.nodes[0]
	allowEverything(t, n)

	ctx, stop := context.WithCancel(t.Context())
	var programs sync.WaitGroup
	defer programs.Wait()
	defer stop()

	for id, run := range plants {
		s := &situation{
			t: t, ctx: ctx, programs: &programs, rng: rand.New(rand.NewPCG(1, 1)), id: id, opts: at.opts, node: n,
			client: n.Front().As(front.Owner), partitions: 1, protocol: "classic",
			finished: map[front.Position]bool{}, stored: map[front.Position]time.Time{},
		}
		for _, topic := range []string{s.id, s.otherTopic()} {
			frontWant(t, "create", s.client.EnsureTopic(ctx, topic, 1, nil), nil)
		}
		programs.Go(func() { run(s) })
	}
	time.Sleep(verdictAt)

	said := map[string]statement{}
	for id := range plants {
		said[id] = describeStatement(at.coordinator(id), id)
	}
	return said
}

func TestAGroupIsNotToldOfAnothersWorker(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		unnamed := []kgo.Opt{kgo.ClientID("rdkafka")}
		said := neighbours(t, map[string]func(*situation){
			"denied":  meets(func(s *situation) func() { return s.deny(auth.Write, auth.Topic, s.otherTopic()) }),
			"stopped": plants["has-stopped"].run,
			"poison":  failsWith(program{opts: unnamed}),
			"slow":    failsWith(program{opts: unnamed, transacts: true, badTakes: 9 * time.Second}),
		})

		for id, want := range map[string]diagnosis.Cause{
			"denied": diagnosis.Rejected, "stopped": diagnosis.NoWorker, "poison": diagnosis.Restarts,
			"slow": diagnosis.Timeouts,
		} {
			got := said[id]
			for other := range said {
				if other != id && strings.Contains(got.text, `"`+other) {
					t.Errorf("%s is told of %s: %s", id, other, got.text)
				}
			}
			if got.cause != want {
				t.Errorf("%s: %s, want %s: %s", id, got.cause, want, got.text)
			}
		}
	})
}

// librdkafka does not join a group while it cannot see its topic.
func TestAWorkerThatNeverJoinsIsKnownAfterARestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(0, 0)
		r.commit("g", 1)
		r.commit("other", 1)
		r = r.restarted(t)

		for range 30 {
			c := r.dial()
			call[*kmsg.FindCoordinatorResponse](t, c, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "g"})
			call[*kmsg.MetadataResponse](t, c,
				&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("tt")}}})
			time.Sleep(3 * time.Second)
		}

		if got := describeStatement(r.node, "g"); got.cause != diagnosis.Rejected || !strings.Contains(got.text, `"tt"`) {
			t.Errorf("g is described as %+v", got)
		}
		if got := describeStatement(r.node, "other"); got.cause != diagnosis.NoWorker || strings.Contains(got.text, `"tt"`) {
			t.Errorf("other is described as %+v", got)
		}
	})
}

func TestAQueueNamesTheOutageThatItsHTTPWorkerMeets(t *testing.T) {
	for want, begin := range map[string]func(*testing.T) (n *node, outage func()){
		"disk is full": func(t *testing.T) (*node, func()) {
			n := start(t, func(c *Config) { frontConfig(c); withHTTP(c); keepingFree(c, 32<<20) })
			for _, topic := range []string{"t", "jobs", "out"} {
				n.topic(topic, 1, nil)
			}
			return n, func() { fillTopic(t, n) }
		},
		"NOT_ENOUGH_REPLICAS": func(t *testing.T) (*node, func()) {
			c := startTrio(t, func(c *Config) { frontConfig(c); withHTTP(c) })
			n := c.coordinator("q")
			for topic, least := range map[string]string{"jobs": "2", "out": "3"} {
				settings := map[string]string{"min.insync.replicas": least}
				frontWant(t, "create", n.Front().As(front.Owner).EnsureTopic(t.Context(), topic, 1, settings), nil)
			}
			return n, func() { c.stop(n.nodeID%3 + 1) }
		},
	} {
		runInBubble(t, want, func(t *testing.T) {
			n, outage := begin(t)
			w, owner := n.webClient(), n.Front().As(front.Owner)
			frontWant(t, "begin", owner.BeginQueue(t.Context(), "q", "jobs"), nil)
			frontWant(t, "append", frontAppend(t.Context(), owner, "jobs", make([]front.Record, 50)), nil)
			outage()
			time.Sleep(30 * time.Second)

			const finish = `{"accept": [%q], "writes": [{"topic": "out", "records": [{"value": "a"}]}]}`
			for ends := time.Now().Add(time.Minute); time.Now().Before(ends); time.Sleep(3 * time.Second) {
				taken := w.want(200, "receipt", postQueue+"take", `{"topic": "jobs", "wait_ms": 10000}`)
				if got := w.do(postWrites, fmt.Sprintf(finish, taken.field("receipt"))); !strings.Contains(got.body, want) {
					t.Fatalf("the worker got %+v", got)
				}
			}

			q, err := queueadmin.Describe(t.Context(), owner, "q", n.clk.Wall())
			frontWant(t, "describe", err, nil)
			named := strings.Contains(q.Diagnosis, want) && strings.Contains(q.Diagnosis, `for the topic "out"`)
			if q.Cause != string(diagnosis.Rejected) || !named {
				t.Errorf("the queue is described as %s: %s", q.Cause, q.Diagnosis)
			}
		})
	}
}
