package broker

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/feature"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// earlierLimit stands for the 500,000 ids of a partition under tinyRuns.
const earlierLimit = 8

const idLimit = "sekali.dedup.max.ids"

func tinyRuns(c *Config) {
	c.Store.IDSizes = idmap.Sizes{FirstRun: earlierLimit, NextRun: 4, DefaultMax: earlierLimit}
}

func (n *node) idLog(topic string, partition int) *plog.Log {
	if t := n.store.Catalog().ByName[topic]; t != nil {
		return t.Partitions[partition]
	}
	return nil
}

func (n *node) awaitRuns(topic string, partition int) {
	n.t.Helper()
	eventually(n.t, "a run", func() bool {
		l := n.idLog(topic, partition)
		return l != nil && l.IDState().Runs > 0
	})
}

func (n *node) listsRuns() bool {
	names, err := n.store.Features()
	return err == nil && slices.Contains(names, feature.IDRuns)
}

// idFinding returns the node's finding that ids are rejected, and checks that it decides the health.
func (n *node) idFinding() (text string) {
	n.t.Helper()
	r := reportOf(n)
	for _, f := range r.Findings {
		if f.Kind == status.KindIDsRejected {
			text = f.String()
		}
	}

	s := status.Merge([]*status.Report{&r}, nil)
	named := slices.ContainsFunc(s.Problems, func(p string) bool { return strings.Contains(p, "ids are rejected") })
	degraded := s.Health == status.Degraded || n.clustered // whose status needs the other reports, and etcd
	if text != "" && (!degraded || !named) {
		n.t.Errorf("with the finding %q the status is %s: %q", text, s.Health, s.Problems)
	}
	return text
}

func (n *node) describedIDLimit() string {
	d := n.settings.DescribeTopic(n.store.Catalog().ByName["t"].Config, []string{idLimit}, true, false)[0]
	if d.Value == nil {
		return "null"
	}
	return *d.Value
}

func sendAllTo(t *testing.T, n *node, ids int) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	sendAll(t, cl, ids, 17)
}

func TestIDsInRunsOutlastARestartAndGoWithATrim(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	with := func(c *Config) {
		tinyRuns(c)
		c.Store.FS, c.Admin = disk, "127.0.0.1:0"
	}

	n := start(t, with)
	n.topic("t", 2, hourWindow)
	sendAllTo(t, n, 100)
	n.awaitRuns("t", 0)
	n.awaitRuns("t", 1)
	if limit := n.describedIDLimit(); limit != "null" || !n.listsRuns() {
		t.Errorf("the limit is %s; the feature is listed: %v", limit, n.listsRuns())
	}
	n.stop()

	n = start(t, with)
	sendAllTo(t, n, 150)
	holdsEachOnce(t, n.dial(), 2, 150)
	awaitPage(n, "/metrics", `sekali_dedup_ids{topic="t"} 150`)
	for _, name := range []string{"runs", "run_bytes", "filter_bytes", "page_reads_total"} {
		series := "\nsekali_dedup_" + name + `{topic="t"} `
		if page := adminPage(n, "/metrics"); !strings.Contains(page, series) || strings.Contains(page, series+"0\n") {
			t.Errorf("%s is missing or 0", series)
		}
	}

	trim := &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t",
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 0, Offset: -1}, {Partition: 1, Offset: -1}}}}}
	for _, p := range call[*kmsg.DeleteRecordsResponse](t, n.dial(), trim).Topics[0].Partitions {
		if p.ErrorCode != 0 {
			t.Fatalf("the trim: %+v", p)
		}
	}
	end := n.idLog("t", 0).Offsets().End
	storedAt(t, sendIDs(t, n.dial(), 0, 7, 0, "0"), end)
}

func TestIDsInRunsOutlastAFailoverAndReachANewReplica(t *testing.T) {
	inBubble(t, testIDsInRunsOutlastAFailoverAndReachANewReplica)
}

func testIDsInRunsOutlastAFailoverAndReachANewReplica(t *testing.T) {
	c := startIDTrio(t, tinyRuns)
	c.createWith("t", 1, hourWindow, 1, 2)
	sendAll(t, c.client(), 60, 17)
	c.node(1).awaitRuns("t", 0)
	c.node(2).awaitRuns("t", 0)

	c.enlarge() // a large log is copied as an image, which has the runs
	c.beginMove(1, 2, 3)
	c.awaitReplicas(1, 2, 3)
	c.awaitISR("t", 3)
	testkit.Eventually(t, "the feature in the new replica's directory", c.node(3).listsRuns)

	c.kill(1)
	storedAt(t, retryIDs(t, c.node(c.leader("t", 0)), 0, 7, 0, "5"), 5)

	c.start(1)
	c.awaitISR("t", 3)
	c.leadWith(3)
	storedAt(t, retryIDs(t, c.node(3), 0, 8, 0, "20", "21"), 20)
	if got := c.node(3).idLog("t", 0); got.IDState().Runs == 0 || got.IDStats().IDs != 60 {
		t.Errorf("the new leader has %+v and %+v", got.IDStats(), got.IDState())
	}
}

func TestAClusterKeepsTheEarlierLimitsUntilItsLevelRises(t *testing.T) {
	inBubble(t, testAClusterKeepsTheEarlierLimitsUntilItsLevelRises)
}

func testAClusterKeepsTheEarlierLimitsUntilItsLevelRises(t *testing.T) {
	hold := "6"
	c := startIDTrio(t, func(c *Config) {
		tinyRuns(c)
		if c.Cluster.NodeID == 3 {
			withSettings(t, "sekali.cluster.level.max", hold)(c)
		}
	})
	c.createWith("t", 1, hourWindow, 1, 2)
	n := c.node(1)
	createForAYear := func() kmsg.CreateTopicsResponseTopic {
		return createOn(n, kmsg.CreateTopicsRequestTopic{Topic: "year", NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "sekali.dedup.window.ms", Value: new("365d")}}})
	}

	sendAll(t, c.client(), earlierLimit, earlierLimit)
	rejectedWith(t, sendIDs(t, n.dial(), 0, 7, 0, "8"), kerr.NotEnoughReplicas, "level")
	if f := n.idFinding(); !strings.Contains(f, "t-0") || !strings.Contains(f, "finish the upgrade") {
		t.Errorf("the finding is %q", f)
	}
	if got := createForAYear(); got.ErrorCode != kerr.InvalidConfig.Code {
		t.Errorf("a window of a year at level 6: %+v", got)
	}
	if limit := n.describedIDLimit(); limit != "500000" || n.listsRuns() || c.node(2).listsRuns() {
		t.Errorf("at level 6 the limit is %s, or the feature is listed", limit)
	}

	hold = "0"
	c.stop(3)
	c.start(3)
	c.await("level 7", func(v *cluster.View) bool { return v.Level() >= 7 })
	sendAll(t, c.client(), 50, 17)
	c.node(2).awaitRuns("t", 0)
	holdsEachOnce(t, c.node(c.leader("t", 0)).dial(), 1, 50)
	if limit, f := n.describedIDLimit(), n.idFinding(); limit != "null" || f != "" || !c.node(2).listsRuns() {
		t.Errorf("at level 7 the limit is %s and the finding %q, or the feature is not listed", limit, f)
	}
	if got := createForAYear(); got.ErrorCode != 0 {
		t.Errorf("a window of a year at level 7: %+v", got)
	}
}

func TestATopicThatRejectsIDsIsAFinding(t *testing.T) {
	t.Parallel()
	var log transcript
	n := start(t, func(c *Config) { c.Admin, c.Log = "127.0.0.1:0", slog.New(slog.NewTextHandler(&log, nil)) })
	n.topic("t", 2, dedupFor(2))
	c := n.dial()
	storedAt(t, sendIDs(t, c, 1, 7, 0, "a", "b"), 0)
	if f := n.idFinding(); f != "" {
		t.Errorf("before any rejection: %s", f)
	}

	rejectedWith(t, sendIDs(t, c, 1, 7, 2, "c"), kerr.NotEnoughReplicas, idLimit)
	if f := n.idFinding(); !strings.HasPrefix(f, "t-1: ") || !strings.HasSuffix(f, "topic alter t --unset "+idLimit) {
		t.Errorf("the finding is %q", f)
	}
	awaitPage(n, "/metrics", `sekali_findings{kind="ids_rejected",state="open"} 1`)
	eventually(t, "the log line", func() bool { return log.has(idLimit + `" topic=t partition=1`) })

	if err := storetest.Alter(n.store, n.store.Catalog().ByName["t"].ID, hourWindow); err != nil {
		t.Fatal(err)
	}
	storedAt(t, sendIDs(t, c, 1, 7, 2, "c"), 2)
	if f := n.idFinding(); f != "" {
		t.Errorf("after the advice was followed: %s", f)
	}
}

func TestIdempotencyKeysHaveNoLimitButTheirWindow(t *testing.T) {
	t.Parallel()
	const keys = 8*earlierLimit + 1 // more than the topic's partitions had room for
	disk := vfs.NewMem()
	with := func(c *Config) {
		withHTTP(c)
		tinyRuns(c)
		c.Store.FS = disk
	}
	sendKeys := func(n *node, replayed string) {
		w := n.webClient()
		for i := range keys {
			got := w.want(200, "", postWrites, writesTo("t", sizedRecords(1, 1)), keyed(fmt.Sprint(i)))
			if got.header.Get("Idempotent-Replayed") != replayed {
				t.Fatalf("key %d: %v", i, got.header)
			}
		}
	}

	n := start(t, with)
	n.topic("t", 1, nil)
	sendKeys(n, "")
	eventually(t, "a run of keys", func() bool {
		return slices.ContainsFunc(n.store.Catalog().ByName[api.WritesTopic].Partitions,
			func(l *plog.Log) bool { return l.IDState().Runs > 0 })
	})
	n.stop()

	sendKeys(start(t, with), "true")
}

func TestOnlyAnEarlierReleasesLimitOfKeysIsLifted(t *testing.T) {
	t.Parallel()
	for limit, want := range map[string]string{"62500": "", "60000": "60000"} {
		n, w := startWeb(t)
		n.topic("t", 1, nil)
		n.topic(api.WritesTopic, 8, map[string]string{
			"sekali.dedup.window.ms": "1d", "sekali.dedup.scope": "partition", idLimit: limit,
		})

		w.want(200, "", postWrites, writesTo("t", sizedRecords(1, 1)), keyed("k"))
		if got := n.store.Catalog().ByName[api.WritesTopic].Config.Set[idLimit]; got != want {
			t.Errorf("a limit of %s became %q", limit, got)
		}
	}
}

// enlarge adds 5 MB without ids to the topic.
func (c *trio) enlarge() {
	c.t.Helper()
	cl := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 10 {
		large := &kgo.Record{Topic: "t", Value: make([]byte, 500_000)}
		if err := cl.ProduceSync(c.t.Context(), large).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestAReplicaThatRebuildsItsIDsIsNotElected(t *testing.T) {
	inBubble(t, testAReplicaThatRebuildsItsIDsIsNotElected)
}

func testAReplicaThatRebuildsItsIDsIsNotElected(t *testing.T) {
	c := startIDTrio(t, tinyRuns)
	c.createWith("t", 1, hourWindow, 1, 2, 3)
	sendAll(t, c.client(), 60, 17)
	c.enlarge() // a large log is read in the background
	c.kill(1)

	names, err := c.disks[1].ReadDir("/data/t-0")
	for _, name := range names {
		if strings.HasPrefix(name, idmap.FilePrefix) {
			err = errors.Join(err, c.disks[1].Remove("/data/t-0/"+name))
		}
	}
	if err != nil {
		t.Fatal(err)
	}

	// The rebuild stays at its first run until the test ends.
	stall := func() { <-t.Context().Done() }
	c.disks[1] = vfs.Inject(c.disks[1], vfs.Rule{Op: "datasync", Match: idmap.FilePrefix + "run.*", Do: stall})
	c.start(1)
	c.awaitISR("t", 3)

	elect := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 10_000,
		Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	c.await("the report", func(v *cluster.View) bool { return v.Topic("t").Partitions[0].LacksIDs(1) })
	got := call[*kmsg.ElectLeadersResponse](t, c.node(2).dial(), elect).Topics[0].Partitions[0]
	if got.ErrorCode != kerr.PreferredLeaderNotAvailable.Code {
		t.Fatalf("the election: %+v", got)
	}

	sendAll(t, c.client(), 70, 17)
	if s := c.node(1).idLog("t", 0).IDState(); !s.Loading {
		t.Fatalf("the rebuild has ended: %+v", s)
	}
	eventually(t, "each id once", func() bool { return c.node(2).idLog("t", 0).IDStats().IDs == 70 })
}
