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
	"sync/atomic"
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
//
// A round has about 40 situations on one node, and as many on three. Give -judge-rounds for more.
func TestWaitingIsToldTruly(t *testing.T) {
	slow.Test(t)

	all := rejectionPlants()
	maps.Copy(all, plants)

	var onNode, onTrio judgeScore
	t.Cleanup(func() {
		onNode.check(t, "one node")
		onTrio.check(t, "three nodes")
	})

	for round := range uint64(*judgeRounds) {
		runInBubble(t, fmt.Sprint("node-", round), func(t *testing.T) {
			judgeRound(t, 2*round, nodeSite(t, judgeConfig), all, &onNode)
		})
		runInBubble(t, fmt.Sprint("trio-", round), func(t *testing.T) {
			judgeRound(t, 2*round+1, trioSite(startJudgedTrio(t)), all, &onTrio)
		})

		runInBubble(t, fmt.Sprint("full-disk-", round), func(t *testing.T) {
			judgeRound(t, 2*round, fullDiskSite(t), outagePlants("full"), &onNode)
		})
		runInBubble(t, fmt.Sprint("stopped-node-", round), func(t *testing.T) {
			judgeRound(t, 2*round+1, stoppedNodeSite(t), outagePlants("NOT_ENOUGH_REPLICAS for the topic"), &onTrio)
		})
	}
}

// judgeScore counts the situations of several rounds.
type judgeScore struct{ situations, planted, named atomic.Int64 }

func (c *judgeScore) check(t *testing.T, where string) {
	planted, named := c.planted.Load(), c.named.Load()
	t.Logf("%s: %d situations; %d of %d planted causes are named", where, c.situations.Load(), named, planted)
	if 10*named < 9*planted {
		t.Errorf("%s: that is fewer than nine in ten", where)
	}
}

// site is where a round takes place.
type site struct {
	opts        []kgo.Opt
	nodes       []*node // that run for the whole round
	coordinator func(group string) *node
	injected    *sync.Map           // from an injection to its code
	outage      func() (end func()) // nil: there is none
}

func judgeConfig(c *Config) {
	frontConfig(c)
	if err := c.Set("authorizer.class.name", "acl"); err != nil {
		panic(err)
	}
}

func nodeSite(t *testing.T, change func(*Config)) site {
	n, injected := open(t, change), new(sync.Map)
	obeyInjections(n.Server, injected)
	n.serve()

	opts := []kgo.Opt{kgo.SeedBrokers(n.addr), kgo.Dialer(dialListener)}
	return site{opts: opts, nodes: []*node{n}, coordinator: func(string) *node { return n }, injected: injected}
}

func startJudgedTrio(t *testing.T) (c *trio, injected *sync.Map) {
	c, injected = newTrio(t, judgeConfig), new(sync.Map)
	c.beforeStart = func(s *Server) { obeyInjections(s, injected) }
	return c.startThree(), injected
}

func trioSite(c *trio, injected *sync.Map) site {
	return site{opts: c.client().Opts(), nodes: c.connected(), coordinator: c.coordinator, injected: injected}
}

func fullDiskSite(t *testing.T) site {
	at := nodeSite(t, func(c *Config) {
		judgeConfig(c)
		keepingFree(c, 32<<20)
	})

	n := at.nodes[0]
	at.outage = func() func() {
		n.topic("t", 1, nil)
		end := fillTopic(t, n)
		return func() { trimForSpace(t, n, end) }
	}
	return at
}

func stoppedNodeSite(t *testing.T) site {
	c, injected := startJudgedTrio(t)
	at := trioSite(c, injected)
	at.nodes = at.nodes[:2]
	at.outage = func() func() {
		c.stop(3)
		return func() { c.start(3) }
	}
	return at
}

func judgeRound(t *testing.T, seed uint64, at site, plants map[string]plant, score *judgeScore) {
	allowEverything(t, at.nodes[0])
	at.nodes[0].coordinate()
	at.coordinator("g")

	ctx, stop := context.WithCancel(t.Context())
	var programs sync.WaitGroup
	defer programs.Wait()
	defer stop()

	var all []*situation
	for i, name := range slices.Sorted(maps.Keys(plants)) {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		s := &situation{
			t: t, ctx: ctx, programs: &programs, rng: rng, plant: plants[name], id: name, opts: at.opts,
			node: at.nodes[rng.IntN(len(at.nodes))], injected: at.injected, partitions: 2 + rng.Int32N(3),
			protocol: plants[name].protocols[rng.IntN(len(plants[name].protocols))],
			finished: map[front.Position]bool{}, stored: map[front.Position]time.Time{},
			booked: map[front.Position]bool{},
		}
		s.client = s.node.Front().As(front.Owner)
		frontWant(t, "create", s.client.EnsureTopic(ctx, s.id, s.partitions, nil), nil)
		frontWant(t, "create", s.client.EnsureTopic(ctx, s.otherTopic(), 1, nil), nil)
		all = append(all, s)
	}
	for _, s := range all {
		programs.Go(func() { s.run(s) })
	}

	began, endOutage := time.Now(), func() {}
	if at.outage != nil {
		time.Sleep(plantAt + time.Second)
		endOutage = at.outage()
	}

	for _, when := range glanceTimes(seed) {
		time.Sleep(time.Until(began.Add(when)))
		for i, views := range at.look(t, all) {
			all[i].checkTruth(views)
		}
	}

	time.Sleep(time.Until(began.Add(verdictAt)))
	for i, views := range at.look(t, all) {
		s := all[i]
		s.checkPlant()
		s.checkTruth(views)
		s.checkSilence(views)

		score.situations.Add(1)
		if s.cause != "" {
			score.planted.Add(1)
		}
		if s.cause != "" && s.isExplained(views) {
			score.named.Add(1)
		}
	}

	if at.outage == nil {
		checkLists(at, all)
	}
	followAdvice(all, endOutage)
}

const describeView = "group describe"

// look returns what each view says of each situation.
func (at site) look(t *testing.T, all []*situation) (said []map[string]statement) {
	figures := map[string]float64{}
	for _, n := range at.nodes {
		maps.Copy(figures, scrape(t, n.metrics))
	}

	for i, s := range all {
		said = append(said, map[string]statement{
			describeView:  describeStatement(at.coordinator(s.id), s.id),
			"the console": consoleStatement(at.nodes[i%len(at.nodes)], s.id),
			"the metrics": metricsStatement(figures, s.id),
		})
	}
	return said
}

// checkLists reads the pages that cover all groups. The overview must count those that stand still, and no others.
func checkLists(at site, all []*situation) {
	stuck := 0
	for _, s := range all {
		coordinator := at.coordinator(s.id)
		cause := describeStatement(coordinator, s.id).cause
		if cause == diagnosis.Throttled { // its worker gets a record through now and then
			series := fmt.Sprintf("sekali_group_stalled_seconds{cause=%q,group=%q}", cause, s.id)
			if scrape(s.t, coordinator.metrics)[series] < diagnosis.CommitsWithin.Seconds() {
				continue
			}
		}
		if cause != "" && !cause.MayBeHealthy() {
			stuck++
		}
	}

	const named = 5
	n := at.nodes[0]
	n.page("").has(fmt.Sprintf("further groups or queues are behind or have lost records: %d ", stuck-named),
		`group "has-stopped" is behind`)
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

var plantedCauses = []diagnosis.Cause{
	diagnosis.Rejected, diagnosis.Throttled, diagnosis.OpenTransaction, diagnosis.Timeouts, diagnosis.Restarts,
	diagnosis.Rebalance, diagnosis.NoMember, diagnosis.NoWorker, diagnosis.NoProgress, diagnosis.NoOffset,
}

// statement is what one view says of a group. With neither waits nor unknown, it says that nothing waits.
type statement struct {
	waits, unknown, lags bool
	cause                diagnosis.Cause
	text, next           string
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
	c.cause, c.text, c.next = diagnosis.Cause(found.Cause), found.Text, found.Next
	return c
}

func consoleStatement(n *node, id string) (c statement) {
	c.text = n.page("group?id=" + id).text
	c.unknown = strings.Contains(c.text, "Oldest unread unknown")
	c.waits = !c.unknown && !strings.Contains(c.text, "Oldest unread none")
	c.lags = !strings.Contains(c.text, "Lag 0 in") && !strings.Contains(c.text, "Lag unknown in")

	for _, cause := range plantedCauses {
		if strings.Contains(c.text, cause.Title()) {
			c.cause = cause
		}
	}
	return c
}

func metricsStatement(figures map[string]float64, id string) (c statement) {
	label := fmt.Sprintf("{group=%q}", id)
	c.waits, c.lags = figures[ageMetric+label] > 0, figures["sekali_group_lag"+label] > 0
	_, c.unknown = figures[unknownSeries(id)]

	for _, cause := range plantedCauses {
		if _, shown := figures[fmt.Sprintf("sekali_group_stalled_seconds{cause=%q,group=%q}", cause, id)]; shown {
			c.cause = cause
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
	s.checkAdvice(views[describeView])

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

// checkSilence fails the test for a view that gives no cause for a planted fault, unless the worker has just got a
// record through, as a throttled one does now and then.
func (s *situation) checkSilence(views map[string]statement) {
	const seenWithin = 10 * time.Second // the coordinator must see the commit, and later the standstill

	s.mu.Lock()
	defer s.mu.Unlock()

	stood := time.Since(s.progressed)
	for view, c := range views {
		if s.cause != "" && !s.cause.MayBeHealthy() && c.cause == "" && stood > diagnosis.StallAfter+seenWithin {
			s.t.Errorf("%s, %s: the worker has finished nothing for %v, but it says %+v", s, view, stood, c)
		}
	}
}

// isExplained reports whether all views name the planted cause.
func (s *situation) isExplained(views map[string]statement) (named bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	named = true
	for view, c := range views {
		wrongCause := c.cause != s.cause && (!s.anyCause || c.cause == "")
		switch {
		case s.cause == diagnosis.NoOffset && view == "the metrics": // these have it only beside an age
		case wrongCause, view != "the metrics" && !strings.Contains(c.text, s.names):
			s.t.Logf("%s, %s: want the cause %s with %q, got %+v", s, view, s.cause, s.names, c)
			named = false
		}
	}
	return named
}

// truth counts the records that wait.
func (s *situation) truth() (waiting int, longest time.Duration) {
	s.readLedger()

	s.mu.Lock()
	defer s.mu.Unlock()

	for at, since := range s.stored {
		if !s.finished[at] {
			waiting, longest = waiting+1, max(longest, time.Since(since))
		}
	}
	return waiting, longest
}
