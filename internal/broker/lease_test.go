package broker

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/testkit/metahook"
	"sekali/internal/testkit/rawclient"
)

// guestClock is the monotonic clock of a virtual machine, which leaves out the time of a pause.
type guestClock struct {
	clock.Clock

	mu       sync.Mutex
	pausedAt time.Duration // 0 while it runs
	skipped  time.Duration
}

func (g *guestClock) Mono() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pausedAt != 0 {
		return g.pausedAt - g.skipped
	}
	return g.Clock.Mono() - g.skipped
}

func (g *guestClock) pauseDuring(do func()) {
	g.mu.Lock()
	g.pausedAt = g.Clock.Mono()
	g.mu.Unlock()

	do()

	g.mu.Lock()
	defer g.mu.Unlock()
	g.skipped += g.Clock.Mono() - g.pausedAt
	g.pausedAt = 0
}

func TestAnAcknowledgedWindowAppliesOnAMachineWhoseClockHasStopped(t *testing.T) {
	for _, silence := range []time.Duration{cluster.DefaultSilence, 3 * time.Second, time.Minute} {
		runInBubble(t, silence.String(), func(t *testing.T) {
			guest := &guestClock{Clock: clock.Real()}
			c := startIDTrio(t, func(cfg *Config) {
				withSilence(silence)(cfg)
				if cfg.Cluster.NodeID == 2 {
					cfg.Clock = guest
				}
			}).withForgottenID(nil, 2, 1, 3)

			guest.pauseDuring(func() {
				c.isolate(2)
				if code := c.node(1).alterTopic(hourWindow); code != 0 {
					t.Fatalf("the change got %v", kerr.ErrorForCode(code))
				}
			})

			c.net.HealAll()
			c.lag(2, 300*time.Millisecond)
			c.wantDuplicateDropped()
		})
	}
}

// Such a node says itself that it takes no writes, or a third node says so, and no leadership has to move.
func TestAChangeFencesNoNodeThatIsHeard(t *testing.T) {
	faults := map[string]func(*trio){
		"without the metadata": func(c *trio) { c.gate(2).shut() },
		"behind a broken link": func(c *trio) { c.cutBetween(1, 2) },
	}

	for name, fault := range faults {
		runInBubble(t, name, func(t *testing.T) {
			c := startIDTrio(t, withSilence(time.Minute))
			c.create("t", 1, 2, 3)
			fault(c)
			if code := c.node(1).alterTopic(hourWindow); code != 0 {
				t.Fatalf("the change got %v", kerr.ErrorForCode(code))
			}

			time.Sleep(2 * cluster.SettingsLease)
			if c.log.has("fenced a node") {
				t.Error("a node was fenced")
			}
		})
	}
}

// A node puts the defaults into force topic by topic, after it has caught up with the metadata.
func TestAnAcknowledgedBrokerDefaultAppliesOnALaggingLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, nil)
		for i := range 50 {
			c.create(fmt.Sprint("other-", i), 1, 1)
		}
		c.create("t", 1, 3, 1, 2)
		conn := c.node(3).dial()
		acknowledged(t, conn, idempotent(7, 0, 1), 0)

		for limit := 10_000; limit > 2_000; limit -= 1_000 {
			c.gate(3).shut()
			code := alterOn(c.node(1), kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", strconv.Itoa(limit))
			if code != 0 {
				t.Fatalf("the change got %v", kerr.ErrorForCode(code))
			}

			c.lag(3, 100*time.Millisecond)
			large := rawclient.Produce(12, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, limit+500))
			wantError(t, "a batch above the new limit", produced(t, conn, large).ErrorCode, kerr.MessageTooLarge)
		}
	})
}

func withPatientTimers(c *Config) {
	withSilence(6 * time.Second)(c)
	c.Cluster.Stall = 3 * time.Second
}

func TestALeaderBehindASlowLinkTakesWritesAndGivesWay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var roundTrip atomic.Int64
		c := startTrio(t, func(cfg *Config) {
			withPatientTimers(cfg)
			if cfg.Cluster.NodeID == 3 {
				cfg.Cluster.Meta = metahook.Store{MetadataStore: cfg.Cluster.Meta,
					Before: func(ctx context.Context, _ metahook.Call) error {
						clock.SleepUnless(clock.Real(), time.Duration(roundTrip.Load()), ctx.Done())
						return ctx.Err()
					}}
			}
		})
		setRoundTrip := func(d time.Duration) {
			roundTrip.Store(int64(d))
			for _, other := range []int32{1, 2} {
				c.net.Delay(3, other, d/2)
				c.net.Delay(other, 3, d/2)
			}
		}

		c.create("t", 1, 3, 1, 2)
		c.create("sole", 1, 3)
		acknowledged(t, c.node(3).dial(), idempotent(7, 0, 1), 0)
		c.awaitISR("t", 3)

		setRoundTrip(1200 * time.Millisecond)
		c.await("another leader", func(v *cluster.View) bool {
			return v.Demotion(3) == cluster.SlowLink && partitionIn(v, "t", 0).Leader == 1
		})
		acknowledged(t, c.node(1).dial(), idempotent(7, 1, 1), 1)
		findings := c.node(3).core.Findings()
		if !slices.ContainsFunc(findings, func(f status.Finding) bool { return f.Kind == status.KindSlowLink }) {
			t.Errorf("the findings of node 3 are %+v", findings)
		}

		conn := c.node(3).dial()
		sole := rawclient.Produce(12, "sole", 0, rawclient.Batch(0, -1, -1, -1, 1, 8))
		acknowledged(t, conn, sole, 0)
		for i := range int64(10) {
			storedAt(t, produced(t, conn, sole), 1+i)
		}

		setRoundTrip(time.Millisecond)
		c.await("the end of the demotion", func(v *cluster.View) bool { return v.Live(3) && v.Demotion(3) == "" })
	})
}

func TestAShortOutageDropsNoWriteAndMovesNoLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, withPatientTimers)
		c.create("t", 1, 1, 2, 3)
		conn := c.node(1).dial()
		acknowledged(t, conn, idempotent(7, 0, 1), 0)
		c.awaitISR("t", 3)

		c.isolate(1)
		defer time.AfterFunc(2900*time.Millisecond, c.heal).Stop()

		write := rawclient.Produce(12, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 8))
		write.Acks = acksNone
		for range 100 {
			if err := conn.Send(write); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}

		acknowledged(t, conn, idempotent(7, 1, 1), 101)
		synctest.Wait()
		if c.log.has("demoted a node") || c.log.has("fenced a node") {
			t.Error("node 1 has lost its leaderships")
		}
	})
}
