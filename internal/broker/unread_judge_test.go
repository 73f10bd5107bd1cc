package broker

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/health/diagnosis"
	"sekali/internal/testkit/slow"
)

var judgeRounds = flag.Int("judge-rounds", 1, "how many rounds TestWaitingIsToldTruly runs, on one node and on three")

// The timetable of a round.
const (
	plantAt   = 25 * time.Second // at the latest; until then all programs are healthy
	glances   = 3                // at random times from toldAfter after plantAt on
	verdictAt = 120 * time.Second
	toldAfter = 30 * time.Second // a record that has waited so long must not be denied
)

// TestWaitingIsToldTruly runs each of the plants with real clients, side by side. It counts by itself which committed
// records each group has not finished, and compares that with group describe, the console and the metrics.
func TestWaitingIsToldTruly(t *testing.T) {
	slow.Test(t)
	for round := range uint64(*judgeRounds) {
		runInBubble(t, fmt.Sprint("node-", round), func(t *testing.T) {
			n := start(t, frontConfig)
			n.coordinate()
			opts := []kgo.Opt{kgo.SeedBrokers(n.addr), kgo.Dialer(dialListener)}
			judgeRound(t, 2*round, opts, []*node{n}, func(string) *node { return n })
		})

		runInBubble(t, fmt.Sprint("trio-", round), func(t *testing.T) {
			c := startTrio(t, frontConfig)
			c.coordinator("g")
			judgeRound(t, 2*round+1, c.client().Opts(), c.connected(), c.coordinator)
		})
	}
}

func judgeRound(t *testing.T, seed uint64, opts []kgo.Opt, nodes []*node, coordinator func(group string) *node) {
	ctx, stop := context.WithCancel(t.Context())
	var programs sync.WaitGroup
	defer programs.Wait()
	defer stop()

	var all []*situation
	for i, name := range slices.Sorted(maps.Keys(plants)) {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		s := &situation{
			t: t, ctx: ctx, programs: &programs, rng: rng, plant: plants[name], id: name, opts: opts,
			client: nodes[rng.IntN(len(nodes))].Front().As(front.Owner), partitions: 2 + rng.Int32N(3),
			protocol: plants[name].protocols[rng.IntN(len(plants[name].protocols))],
			finished: map[front.Position]bool{}, stored: map[front.Position]time.Time{},
		}
		frontWant(t, "create", s.client.EnsureTopic(ctx, s.id, s.partitions, nil), nil)
		frontWant(t, "create", s.client.EnsureTopic(ctx, s.otherTopic(), 1, nil), nil)
		all = append(all, s)
	}
	for _, s := range all {
		programs.Go(func() { s.run(s) })
	}

	// look returns what each view says of each situation at a time of the round.
	began := time.Now()
	look := func(at time.Duration) (said []map[string]statement) {
		time.Sleep(time.Until(began.Add(at)))
		figures := map[string]float64{}
		for _, n := range nodes {
			maps.Copy(figures, scrape(t, n.metrics))
		}

		for i, s := range all {
			said = append(said, map[string]statement{
				"group describe": describeStatement(coordinator(s.id), s.id),
				"the console":    consoleStatement(nodes[i%len(nodes)], s.id),
				"the metrics":    metricsStatement(figures, s.id),
			})
		}
		return said
	}

	for _, at := range glanceTimes(seed) {
		for i, views := range look(at) {
			all[i].checkTruth(views)
		}
	}

	planted, named := 0, 0
	for i, views := range look(verdictAt) {
		s := all[i]
		s.checkPlant()
		s.checkTruth(views)

		found := s.isExplained(views)
		if s.cause != "" {
			planted++
		}
		if s.cause != "" && found {
			named++
		}
	}

	checkLists(nodes[0], all)

	t.Logf("%d situations; %d of %d planted causes are named", len(all), named, planted)
	if 10*named < 9*planted {
		t.Error("that is fewer than nine in ten")
	}
}

// checkLists reads the pages that cover all groups. The overview must count those that stand still, and no others.
func checkLists(n *node, all []*situation) {
	stuck, resting := 0, 0
	for _, s := range all {
		switch {
		case s.cause == diagnosis.NoWorker:
			resting++
		case s.cause != "" && s.cause != diagnosis.NoOffset:
			stuck++
		}
	}

	const named = 5
	n.page("").has(fmt.Sprintf("further groups or queues are behind or have lost records: %d ", stuck-named),
		fmt.Sprintf("Records wait for %d group without a worker", resting))
	n.page("groups?q=hangs-at-a-record").has(diagnosis.NoProgress.Title())
	n.page("transactions?q=has-its-offsets-held-blocker").has("Groups that wait has-its-offsets-held")
}

// glanceTimes returns when a round is judged before its verdict, in rising order. A cause need not be named yet.
func glanceTimes(seed uint64) (times []time.Duration) {
	const earliest = plantAt + toldAfter

	rng := rand.New(rand.NewPCG(seed, seed))
	for range glances {
		times = append(times, earliest+time.Duration(rng.Int64N(int64(verdictAt-earliest))))
	}
	slices.Sort(times)
	return times
}

// statement is what one view says of a group. With neither waits nor unknown, it says that nothing waits.
type statement struct {
	waits, unknown, lags bool
	cause                diagnosis.Cause
	text                 string
}

func describeStatement(n *node, id string) (c statement) {
	told := n.describedGroup(id)
	for _, topic := range told.Topics {
		for _, p := range topic.Partitions {
			unread, _ := fronttag.UnreadOf(&p.UnknownTags)
			waiting, _ := fronttag.WaitingOf(&p.UnknownTags)
			c.waits = c.waits || unread.AgeMs > 0 && !waiting.Unknown
			c.unknown = c.unknown || waiting.Unknown
			c.lags = c.lags || waiting.Lag > 0
		}
	}

	found := fronttag.DiagnosisOf(&told.UnknownTags)
	c.cause, c.text = diagnosis.Cause(found.Cause), found.Text
	return c
}

func consoleStatement(n *node, id string) (c statement) {
	c.text = n.page("group?id=" + id).text
	c.unknown = strings.Contains(c.text, "Oldest unread unknown")
	c.waits = !c.unknown && !strings.Contains(c.text, "Oldest unread none")
	c.lags = !strings.Contains(c.text, "Lag 0 in") && !strings.Contains(c.text, "Lag unknown in")

	for _, p := range plants {
		if p.cause != "" && strings.Contains(c.text, p.cause.Title()) {
			c.cause = p.cause
		}
	}
	return c
}

func metricsStatement(figures map[string]float64, id string) (c statement) {
	label := fmt.Sprintf("{group=%q}", id)
	c.waits, c.lags = figures[ageMetric+label] > 0, figures["sekali_group_lag"+label] > 0
	_, c.unknown = figures[unknownSeries(id)]

	for _, p := range plants {
		if _, shown := figures[fmt.Sprintf("sekali_group_stalled_seconds{cause=%q,group=%q}", p.cause, id)]; shown {
			c.cause = p.cause
		}
	}

	// The age of a group that has never committed is the most that a record can have waited.
	if figures[fmt.Sprintf("sekali_group_stalled_seconds{cause=%q,group=%q}", diagnosis.NoOffset, id)] > 0 {
		c.waits, c.unknown = false, true
	}
	return c
}

// checkPlant fails the test unless records have waited long in just those situations that have a cause.
func (s *situation) checkPlant() {
	waiting, longest := s.truth()
	if stalls := s.cause != ""; stalls != (longest >= toldAfter) || !stalls && waiting > 0 {
		s.t.Errorf("%s is not as planted: %d records wait, for up to %v", s, waiting, longest)
	}
}

// checkTruth fails the test for each false statement.
func (s *situation) checkTruth(views map[string]statement) {
	waiting, longest := s.truth()
	for view, c := range views {
		switch {
		case c.unknown && !c.waits && !s.unknowable:
			s.t.Errorf("%s, %s: it should know that %d records wait: %+v", s, view, waiting, c)
		case c.unknown && !c.waits:
		case c.waits != (waiting > 0):
			s.t.Errorf("%s, %s: %d records wait, for up to %v, but it says %+v", s, view, waiting, longest, c)
		case c.lags != c.waits:
			s.t.Errorf("%s, %s: the lag does not fit %d waiting records: %+v", s, view, waiting, c)
		}

		if s.cause == "" && c.cause != "" && c.cause != diagnosis.NoOffset {
			s.t.Errorf("%s, %s: a healthy program has a diagnosis: %+v", s, view, c)
		}
	}
}

// isExplained reports whether all views name the planted cause.
func (s *situation) isExplained(views map[string]statement) (named bool) {
	named = true
	for view, c := range views {
		switch {
		case s.cause == "", s.cause == diagnosis.NoOffset && view == "the metrics": // these have it only beside an age
		case c.cause != s.cause, view != "the metrics" && !strings.Contains(c.text, s.names):
			s.t.Logf("%s, %s: want the cause %s with %q, got %+v", s, view, s.cause, s.names, c)
			named = false
		}
	}
	return named
}

// truth counts the records that wait.
func (s *situation) truth() (waiting int, longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for at, since := range s.stored {
		if !s.finished[at] {
			waiting, longest = waiting+1, max(longest, time.Since(since))
		}
	}
	return waiting, longest
}
