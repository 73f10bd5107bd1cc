package broker

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/share/grouphold"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
)

var promtool = flag.String("promtool", "", "the program that judges the scrapes of TestAlertDrill by docs/alerts.yml")

// The timetable of a drill.
const (
	drillStep = 30 * time.Second // between two scrapes
	turnAt    = 2 * time.Minute
	upsetAt   = 12 * time.Minute // the coordinator is replaced
	pagedAt   = 20 * time.Minute
	drillEnd  = 30 * time.Minute
)

// TestAlertDrill runs healthyPrograms and stuckGroups side by side. By itself it checks their last figures. With
// -promtool, as in make alerts-check, it also checks the alerts of every minute, and does the same on a cluster.
func TestAlertDrill(t *testing.T) {
	runInBubble(t, "restart", func(t *testing.T) {
		r := startBehind(t)
		writeHistory(t, r.c)
		r = r.restarted(t)
		r.coordinate()
		runAlertDrill(t, r.node, func() *node { return r.restarted(t).node })
	})

	runInBubble(t, "failover", func(t *testing.T) {
		if *promtool == "" {
			t.Skip("half an hour of a cluster's heartbeats is left to make alerts-check")
		}

		c, id := startTrio(t, frontConfig), groupIn(0, "g")
		writeHistory(t, c.node(1).Front().As(front.Owner))
		for node := int32(1); node <= 3; node++ {
			c.stop(node)
			c.start(node)
			c.awaitISR("history", 3)
		}

		n := c.coordinator(id)
		runAlertDrill(t, n, func() *node {
			c.crash(n.nodeID)
			return c.coordinator(id)
		})
	})
}

// drillRetention is a month, as in the guide to production.
var drillRetention = map[string]string{"retention.ms": "2592000000"}

const historyRecords = 40

// writeHistory fills a topic with a record for every twelve hours. They look that old once the nodes have restarted.
func writeHistory(t *testing.T, c front.Caller) {
	frontWant(t, "create", c.EnsureTopic(t.Context(), "history", 1, drillRetention), nil)
	for i := range time.Duration(historyRecords) {
		appendAged(t, c, "history", (historyRecords-i)*12*time.Hour)
	}
}

func appendAged(t *testing.T, c front.Caller, topic string, age time.Duration) {
	record := front.Record{Key: []byte("k"), Value: []byte("v"), Time: time.Now().Add(-age)}
	frontWant(t, "append", frontAppend(t.Context(), c, topic, []front.Record{record}), nil)
}

// alertDrill is half an hour in the life of some topics and groups, which all have one coordinator.
type alertDrill struct {
	t    *testing.T
	n    *node // the coordinator
	conn *rawclient.Client

	now    time.Duration
	ends   map[string]int64    // by topic
	series map[string][]string // a value for each step, in promtool's notation
}

func runAlertDrill(t *testing.T, n *node, upset func() *node) {
	d := &alertDrill{t: t, n: n, conn: n.dial(), series: map[string][]string{}}
	d.ends = map[string]int64{"history": historyRecords}
	d.createTopics()
	d.produce()
	groups := append(d.newGroups(healthyPrograms, false), d.newGroups(stuckGroups, true)...)

	for began := time.Now(); d.now <= drillEnd; d.now += drillStep {
		if d.now == upsetAt {
			d.n = upset()
			d.conn = d.n.dial()
		}
		for _, g := range groups {
			g.program(g)
		}

		// Each scrape finds a record that no group has read yet.
		time.Sleep(time.Second)
		d.produce()
		time.Sleep(time.Until(began.Add(d.now + drillStep)))
		d.scrape()
	}

	d.checkFigures(groups)
	if *promtool != "" {
		d.checkAlerts(groups)
	}
}

func (d *alertDrill) client() front.Caller { return d.n.Front().As(front.Owner) }

func (d *alertDrill) createTopics() {
	for name, settings := range map[string]map[string]string{
		"pay":      drillRetention,
		"backfill": {"retention.ms": "604800000"},
		"brief":    {"retention.ms": "60000", "segment.ms": "1000"},
		"table":    {"cleanup.policy": "compact", "delete.retention.ms": "3000"},

		"changelog__counts": {"cleanup.policy": "compact"},
	} {
		frontWant(d.t, "create", d.client().EnsureTopic(d.t.Context(), name, 1, settings), nil)
	}
}

func (d *alertDrill) produce() {
	d.append("pay", 0)
	d.append("brief", 0)
	d.append("table", 0)
	d.append("changelog__counts", 0)
	d.append("backfill", 48*time.Hour)
}

func (d *alertDrill) append(topic string, age time.Duration) {
	appendAged(d.t, d.client(), topic, age)
	d.ends[topic]++
}

func (d *alertDrill) scrape() {
	for name, value := range scrape(d.t, d.n.metrics) {
		if !strings.Contains(name, "{group=") {
			continue
		}

		name = strings.Replace(name, "{", fmt.Sprintf(`{instance="%d",`, d.n.nodeID), 1)
		if d.series[name] == nil {
			d.series[name] = slices.Repeat([]string{"stale"}, int(drillEnd/drillStep)+1)
		}
		d.series[name][d.now/drillStep] = fmt.Sprintf("%f", value)
	}
}

func (d *alertDrill) checkFigures(groups []*drillGroup) {
	last := scrape(d.t, d.n.metrics)
	for _, g := range groups {
		if strings.HasPrefix(g.id, "console-consumer-") { // only the rules tell it from a stuck group
			continue
		}

		label := fmt.Sprintf("{group=%q}", g.id)
		age, lost := last[ageMetric+label]+last["sekali_queue_due_age_seconds"+label], last[lostMetric+label]
		if reported := age > 900 || lost > 0; reported != g.stuck {
			d.t.Errorf("%s (stuck: %v) has an age of %.0f s, and has lost %v offsets", g.id, g.stuck, age, lost)
		}

		// The alert of a consumer group names a cause, unless the group moves.
		explained := slices.ContainsFunc(slices.Collect(maps.Keys(last)), func(name string) bool {
			return strings.HasPrefix(name, "sekali_group_stalled_seconds{") && strings.HasSuffix(name, ","+label[1:])
		})
		if last[ageMetric+label] > 900 && !explained && !strings.HasPrefix(g.id, "is-too-slow") {
			d.t.Errorf("%s stands still, but has no cause", g.id)
		}
	}
}

// checkAlerts has promtool count the minutes in which each group has a firing alert.
func (d *alertDrill) checkAlerts(groups []*drillGroup) {
	type object = map[string]any
	var inputs, checks []object
	for name, values := range d.series {
		inputs = append(inputs, object{"series": name, "values": strings.Join(values, " ")})
	}

	const minutesFiring = `count_over_time(count(ALERTS{alertstate="firing", group=%q})[%.0fs:1m]) or vector(0)`
	for _, g := range groups {
		span, want := drillEnd, 0.0
		if g.stuck {
			span = drillEnd - pagedAt
			want = span.Minutes() + 1
		}

		checks = append(checks, object{"expr": fmt.Sprintf(minutesFiring, g.id, span.Seconds()+1),
			"eval_time": drillEnd.String(), "exp_samples": []object{{"labels": "{}", "value": want}}})
	}

	rules, err := filepath.Abs("../../docs/alerts.yml")
	frontWant(d.t, "the rules", err, nil)
	text, err := json.Marshal(object{"rule_files": []string{rules},
		"tests": []object{{"interval": drillStep.String(), "input_series": inputs, "promql_expr_test": checks}}})
	frontWant(d.t, "encode", err, nil)
	file := filepath.Join(d.t.TempDir(), "drill.yml")
	frontWant(d.t, "write", os.WriteFile(file, text, 0o600), nil)

	if said, err := exec.Command(*promtool, "test", "rules", file).CombinedOutput(); err != nil {
		d.t.Errorf("promtool: %v\n%s", err, said)
	}
}

// drillGroup is the group of one program.
type drillGroup struct {
	*alertDrill
	id      string
	program func(*drillGroup)
	stuck   bool
	epochs  map[string]int32 // by member
}

func (d *alertDrill) newGroups(programs map[string]func(*drillGroup), stuck bool) (all []*drillGroup) {
	for name, program := range programs {
		all = append(all, &drillGroup{d, groupIn(0, name), program, stuck, map[string]int32{}})
	}
	return all
}

func (g *drillGroup) early() bool { return g.now < turnAt }

func (g *drillGroup) hold(topic string) {
	if g.now > 0 {
		return
	}

	hold := store.EditGroup(g.id, func(settings map[string]string) error {
		settings[grouphold.EnableSetting], settings[grouphold.TopicsSetting] = "true", topic
		return nil
	})
	frontWant(g.t, "hold", g.n.store.Apply(g.t.Context(), false, hold)[0], nil)
}

func (g *drillGroup) beginQueue(topic string) {
	if g.now == 0 {
		frontWant(g.t, "begin", g.client().BeginQueue(g.t.Context(), g.id, topic), nil)
	}
}

// commit commits from outside the group.
func (g *drillGroup) commit(topic string, offset int64) { drillMember{g, "", -1}.commit(topic, offset) }

// member sends a member's heartbeat, and joins if it must. A member that misses a step loses its session.
func (g *drillGroup) member(id string, topics ...string) drillMember {
	eventually(g.t, "a heartbeat of "+g.id, func() bool {
		req := consumerJoin(g.id, id, topics...)
		req.MemberEpoch = g.epochs[id]

		resp := call[*kmsg.ConsumerGroupHeartbeatResponse](g.t, g.conn, req)
		switch resp.ErrorCode {
		case 0:
			g.epochs[id] = resp.MemberEpoch
		case kerr.UnknownMemberID.Code:
			g.epochs[id] = 0
		}
		return resp.ErrorCode == 0
	})
	return drillMember{g, id, g.epochs[id]}
}

type drillMember struct {
	g     *drillGroup
	id    string
	epoch int32
}

// read commits the ends of topics.
func (m drillMember) read(topics ...string) {
	for _, topic := range topics {
		m.commit(topic, m.g.ends[topic])
	}
}

func (m drillMember) commit(topic string, offset int64) {
	req := commitRequest(9, m.g.id, [16]byte{}, offset)
	req.Topics[0].Topic, req.MemberID, req.Generation = topic, m.id, m.epoch
	eventually(m.g.t, "a commit of "+m.g.id, func() bool { return commitCode(m.g.t, m.g.conn, req) == 0 })
}
