package broker

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// staleTrio is a cluster whose node 1 leads the topic t, and can miss a change of the settings while hours pass.
type staleTrio struct {
	*trio
	clock *fastClock
	log   *plog.Log // node 1's
}

func startStaleTrio(t *testing.T, settings map[string]string) staleTrio {
	t.Helper()
	clk := newFastClock()
	c := startTrio(t, func(c *Config) {
		c.Clock, c.Store.ProducerExpire = clk, 24*time.Hour
		c.Cluster.Timeout = 200 * time.Millisecond
		c.Cluster.Timers = cluster.Timers{Silence: 1000 * time.Hour} // node 1 keeps its role, as just after a pause
		c.Cluster.Stall, c.Cluster.Lag = 1000*time.Hour, 1000*time.Hour
	})
	c.createWith("t", 1, settings, 1, 2, 3)
	c.awaitISR("t", 3)

	client := c.client(kgo.DefaultProduceTopic("t"))
	for i := range 5 {
		id := kgo.RecordHeader{Key: "message-id", Value: fmt.Append(nil, i)}
		r := &kgo.Record{Key: []byte("k"), Value: make([]byte, 100), Headers: []kgo.RecordHeader{id}}
		if err := client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return staleTrio{c, clk, c.node(1).store.Catalog().ByName["t"].Partitions[0]}
}

// alter returns when the node has the setting, which may be a default of all nodes. A request's response would also
// wait for node 1, which is never fenced here.
func (c staleTrio) alter(id int32, name, value string) {
	c.t.Helper()
	n := c.node(id)
	set := func(own map[string]string) error {
		own[name] = value
		return nil
	}

	change := func() error { return n.settings.Change(true, false, set) }
	if name != "log.retention.ms" && name != "producer.id.expiration.ms" {
		edit := func(own map[string]string) (map[string]string, error) { return own, set(own) }
		change = func() error {
			return n.store.Apply(c.t.Context(), false, store.EditSettings(n.store.Catalog().ByName["t"].ID, edit))[0]
		}
	}
	eventually(c.t, "the change of "+name, func() bool { return n.core.CatchUp(time.Second) && change() == nil })
}

// housekeep gives node 1 as many turns as any deletion takes.
func (c staleTrio) housekeep() {
	for range 6 {
		c.log.Tick(c.clock.Wall())
	}
	c.node(1).store.CleanDirtiest()
}

func (c staleTrio) has() string {
	c.t.Helper()
	var f plog.Fetch
	defer f.Release()
	start := c.log.Offsets().Start
	if err := c.log.Read(plog.ReadIn{From: start, BytesMax: 1 << 20, AtLeast1: true}, &f); err != nil {
		c.t.Fatal(err)
	}
	return fmt.Sprintf("start %d, compacted below %d, %d ids, %d producers",
		start, c.log.DenseFrom(), c.log.IDStats().IDs, c.log.ProducerCount())
}

func TestNodeDestroysOnlyByConfirmedSettings(t *testing.T) {
	const hour, week = "3600000", "604800000"
	for name, x := range map[string]struct {
		setting, wrong, right string
		topic                 map[string]string
	}{
		"retention":         {"retention.ms", hour, "-1", nil},
		"default retention": {"log.retention.ms", hour, "-1", nil},
		"producers":         {"producer.id.expiration.ms", hour, week, nil},
		"ids":               {"sekali.dedup.window.ms", hour, week, map[string]string{"sekali.dedup.window.ms": week}},
		"compaction": {"min.compaction.lag.ms", hour, week,
			map[string]string{"cleanup.policy": "compact", "min.compaction.lag.ms": week, "segment.ms": hour}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := startStaleTrio(t, x.topic)
			c.housekeep()
			before := c.has()

			c.alter(1, x.setting, x.wrong)
			c.gate(1).shut()
			c.alter(2, x.setting, x.right)
			c.clock.skip(2 * time.Hour)
			c.housekeep()
			if got := c.has(); got != before {
				t.Fatalf("by a setting that was taken back, the node went from %q to %q", before, got)
			}

			stale := func() bool {
				return slices.ContainsFunc(c.node(1).core.Findings(), func(f status.Finding) bool {
					return f.Kind == status.KindStaleSettings
				})
			}
			if !stale() {
				t.Errorf("no finding among %v", c.node(1).core.Findings())
			}
			c.gate(1).open()
			eventually(t, "the end of the finding", func() bool { return !stale() })
			c.housekeep()
			if got := c.has(); got != before {
				t.Fatalf("after its return, the node went from %q to %q", before, got)
			}

			// The longer window has rebuilt the ids. Senders had to wait for that, and get their time to retry anew.
			synctest.Wait()
			c.housekeep()
			c.clock.skip(20 * time.Minute)

			c.alter(1, x.setting, x.wrong)
			eventually(t, "the effect of a setting that stays", func() bool {
				c.housekeep()
				return c.has() != before
			})
		})
	}
}
