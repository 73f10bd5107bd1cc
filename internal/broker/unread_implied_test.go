package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/group"
	"sekali/internal/share/grouphold"
	"sekali/internal/storage/store"
)

// startPay returns a node with the topic pay. Its partitions 0 and 1 each have three records that are an hour old, and
// partition 2 has none.
func startPay(t *testing.T) behindNode {
	r := startBehind(t)
	r.topic("pay", 3, nil)
	r.pay(0, 3, time.Hour)
	r.pay(1, 3, time.Hour)

	r = r.restarted(t, func(c *Config) { c.Groups.RetainCheckMs = 10 })
	r.coordinate()
	return r
}

func (r behindNode) pay(partition int32, count int, age time.Duration) {
	r.t.Helper()
	records := make([]front.Record, count)
	for i := range records {
		records[i] = front.Record{Time: time.UnixMilli(r.clk.Wall()).Add(-age), Partition: &partition}
	}
	frontWant(r.t, "append", frontAppend(r.ctx, r.c, "pay", records), nil)
}

func (r behindNode) trimPay(partition int32, offset int64) {
	r.t.Helper()
	frontWant(r.t, "trim", r.c.Trim(r.ctx, front.Position{Topic: "pay", Partition: partition, Offset: offset}), nil)
}

// commitAndLeave makes a group that has had a member, and is at the end of partition 0. The commit comes first, because
// a group with neither members nor offsets is soon forgotten.
func (r behindNode) commitAndLeave(group string) {
	r.t.Helper()
	r.commitPay(group, 0, 3, -1)

	r.subscribe(group, 0, "pay")
	r.subscribe(group, -1, "pay")
}

// subscribe sends a heartbeat of the group's only member. With the epoch 0 it joins, and with -1 it leaves.
func (r behindNode) subscribe(group string, epoch int32, topics ...string) {
	r.t.Helper()
	r.subscribeAs("m", group, epoch, topics...)
}

func (r behindNode) subscribeAs(member, group string, epoch int32, topics ...string) {
	r.t.Helper()
	req := consumerJoin(group, member, topics...)
	req.MemberEpoch = epoch
	eventually(r.t, "the heartbeat", func() bool {
		return call[*kmsg.ConsumerGroupHeartbeatResponse](r.t, r.dial(), req).ErrorCode == 0
	})
}

// described returns the topics of which group describe is told.
func (r behindNode) described(group string) []kmsg.OffsetFetchResponseGroupTopic {
	return r.describedGroup(group).Topics
}

func (n *node) describedGroup(group string) kmsg.OffsetFetchResponseGroup {
	asked := kmsg.OffsetFetchRequestGroup{Group: group}
	fronttag.Mark(&asked.UnknownTags)
	fronttag.AskWhy(&asked.UnknownTags)
	req := &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{asked}}
	return call[*kmsg.OffsetFetchResponse](n.t, n.dial(), req).Groups[0]
}

// commitPay commits an offset that expires after keepMs; -1 is the node's default.
func (r behindNode) commitPay(group string, partition int32, offset, keepMs int64) {
	r.t.Helper()
	req := commitRequest(4, group, [16]byte{}, offset)
	req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition, req.RetentionTimeMillis = "pay", partition, keepMs
	eventually(r.t, "the commit", func() bool { return commitCode(r.t, r.dial(), req) == 0 })
}

// stopInPay leaves a group that began at the end of partition 1, and has committed only in partition 0. It returns once
// the group has an age from four further records in partition 1.
func (r behindNode) stopInPay(group string) {
	r.t.Helper()
	r.commitAndLeave(group)

	r.pay(1, 4, 0)
	wantGauge(r.node, ageMetric, group, 0.001, 300)
}

func TestAgeAndLossInAPartitionWithoutAnOffset(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.commitPay("assigns", 0, 3, -1)
	r.stopInPay("g")
	wantGauge(r.node, "sekali_group_lag", "g", 4, 4)
	wantGauge(r.node, ageMetric, "assigns", 0, 0)

	r.pay(0, 10, 0)
	r.trimPay(0, 13)
	r.trimPay(1, 7)
	wantGauge(r.node, lostMetric, "g", 14, 14)
	wantGauge(r.node, lostMetric, "assigns", 10, 10)
	r.page("group?id=g").has("Lost 14 offsets were deleted unread", "Lag 0 in 1 topic; no offset in 2 partitions")

	told := r.described("g")[0].Partitions
	slices.SortFunc(told, func(a, b kmsg.OffsetFetchResponseGroupTopicPartition) int {
		return int(a.Partition - b.Partition)
	})
	if len(told) != 3 {
		t.Fatalf("describe is told %+v", told)
	}
	if u, _ := fronttag.UnreadOf(&told[1].UnknownTags); told[1].Partition != 1 || told[1].Offset != -1 || u.Lost != 4 {
		t.Errorf("describe is told %+v with %+v", told[1], u)
	}
}

func unknownSeries(group string) string {
	return fmt.Sprintf(`sekali_group_stalled_seconds{cause="unknown",group=%q}`, group)
}

// wantUnknown scrapes until a group is marked as unknown. Its age and its lag must not be shown as 0.
func wantUnknown(n *node, group string) {
	n.t.Helper()
	var figures map[string]float64
	eventually(n.t, "an unknown age of "+group, func() bool {
		figures = scrape(n.t, n.metrics)
		_, marked := figures[unknownSeries(group)]
		return marked
	})

	for _, metric := range []string{ageMetric, "sekali_group_lag"} {
		if value, shown := figures[fmt.Sprintf("%s{group=%q}", metric, group)]; shown {
			n.t.Errorf("%s of %s is %v, although it is unknown", metric, group, value)
		}
	}
}

// The first read of a search ends within the open transaction.
func TestARecordBehindALargeTransactionIsFoundAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.commit("g", 0)

		frontWant(t, "transaction", r.c.Transact(r.ctx, func(tx *front.Tx) error {
			for range 4 {
				frontWant(t, "append", txAppend(r.ctx, "t", strings.Repeat("x", 64<<10))(tx), nil)
			}
			r.add(0)

			if u, _ := fronttag.UnreadOf(&r.described("g")[0].Partitions[0].UnknownTags); u.AgeMs == 0 {
				t.Error("describe is told no age")
			}
			return nil
		}), nil)
	})
}

func TestRecordsBeforeTheCommitsOfAGroupAreNoLoss(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.commitAndLeave("latest")
	wantUnknown(r.node, "latest")

	r.trimPay(1, 3)
	wantGauge(r.node, ageMetric, "latest", 0, 0)
	wantGauge(r.node, lostMetric, "latest", 0, 0)

	// It reads on, and deletes what it has committed.
	r.pay(1, 4, 0)
	wantGauge(r.node, ageMetric, "latest", 0.001, 300)
	r.commitPay("latest", 1, 7, -1)
	r.trimPay(1, 7)
	wantGauge(r.node, ageMetric, "latest", 0, 0)

	r.stop()
	if r.said.has(lossWarning) {
		t.Errorf("the log has %s", r.said)
	}
}

func TestFirstCommitInAPartitionHidesNoLoss(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.stopInPay("g")

	r.commitPay("g", 0, 3, -1) // a later commit elsewhere changes nothing
	wantGauge(r.node, ageMetric, "g", 0.001, 300)

	r.trimPay(1, 6)
	r.commitPay("g", 1, 7, -1)
	wantGauge(r.node, lostMetric, "g", 3, 3)
}

func TestExpiryIsALossInAPartitionWithoutAnOffset(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.stopInPay("g")

	r.commitPay("g", 0, 3, 1)
	eventually(t, "the warning", func() bool {
		return r.said.has(`before it had read all records" group=g offsets=4 first_ranges=pay-1:3-6`)
	})
}

func TestATopicThatTheGroupHasLeftHasNoLosses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startPay(t)
		r.commitPay("moves", 0, 0, 20_000)
		r.commitPay("stops", 0, 0, 20_000)
		r.subscribe("moves", 0, "pay", "t")
		scrape(t, r.metrics)
		r.subscribe("moves", 0, "t")
		r.trimPay(0, 2)
		wantGauge(r.node, "sekali_group_lag", "moves", 1, 1)
		r.page("group?id=moves").has("Lag 1 in")

		time.Sleep(30 * time.Second)
		if !r.said.has(`no member of a group subscribes" group=moves offsets=2`) {
			t.Errorf("the log has %s", r.said)
		}

		got := scrape(t, r.metrics)
		for name, want := range map[string]float64{
			"sekali_group_offsets_expired_total": 2, lostMetric + `{group="moves"}`: 0, lostMetric + `{group="stops"}`: 3,
		} {
			if got[name] != want {
				t.Errorf("%s is %v, want %v", name, got[name], want)
			}
		}
	})
}

// A member that never commits may have failed at its first record, or have finished them all. The first commit tells.
func TestAgeAndLossInATopicWithoutAnOffset(t *testing.T) {
	t.Parallel()
	r := startBehind(t, func(c *Config) { c.Groups.InitialDelayMs = 0 })
	r.topic("t1", 1, nil)
	r.coordinate()
	add := func(count int, at time.Time) {
		frontWant(t, "append", frontAppend(r.ctx, r.c, "t1", slices.Repeat([]front.Record{{Time: at}}, count)), nil)
	}

	add(3, time.Now().Add(-time.Hour)) // the groups may have begun behind these
	r.subscribe("consumer", 0, "t1")
	stable(t, r.dial(), "classic")
	add(4, time.Now())

	groups := []string{"consumer", "classic"}
	for _, group := range groups {
		wantGauge(r.node, ageMetric, group, 0.001, 300)
	}

	if u, _ := fronttag.UnreadOf(&r.described("consumer")[0].Partitions[0].UnknownTags); u.AgeMs == 0 {
		t.Error("describe is told no age")
	}

	r.subscribe("consumer", -1, "t1")
	frontWant(t, "trim", r.c.Trim(r.ctx, offsetIn("t1", 7)), nil)
	for _, group := range groups {
		wantUnknown(r.node, group)
		if lost, shown := scrape(t, r.metrics)[fmt.Sprintf("%s{group=%q}", lostMetric, group)]; shown {
			t.Errorf("%s is said to have lost %v offsets", group, lost)
		}
		eventually(t, "the warning", func() bool { return r.said.has(`may not have read" group=` + group + " offsets=4") })
	}

	r.commit("consumer", 0)
	wantGauge(r.node, lostMetric, "consumer", 4, 4)

	told := r.described("consumer")[1:]
	if len(told) != 1 || told[0].Topic != "t1" {
		t.Fatalf("describe is told %+v", told)
	}
	if u, _ := fronttag.UnreadOf(&told[0].Partitions[0].UnknownTags); u.Lost != 4 {
		t.Errorf("describe is told %+v", u)
	}
}

func TestTopicWithoutAnOffsetEndsWithItsSubscriptionOrTheOffsets(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	for _, group := range []string{"moves", "stops"} {
		r.commitPay(group, 0, 3, -1)
		r.subscribe(group, 0, "pay", "t")
	}

	r.add(0, 0)
	wantGauge(r.node, ageMetric, "moves", 0.001, 300)
	wantGauge(r.node, ageMetric, "stops", 0.001, 300)

	r.subscribe("stops", -1, "pay", "t")
	r.subscribe("moves", 0, "pay")
	wantUnknown(r.node, "moves") // only the earlier records of pay-1 are left
	wantGauge(r.node, ageMetric, "stops", 0.001, 300)

	r.commitPay("stops", 0, 3, 1)
	eventually(t, "the warning", func() bool {
		return r.said.has(`before it had read all records" group=stops offsets=2 first_ranges=t-0:0-1`)
	})
}

func TestFormerSubscriberThatAssignsOwesNoOtherPartition(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.stopInPay("g")

	time.Sleep(2 * time.Millisecond) // the commit is to be later than the member's leaving, by the wall clock
	req := commitRequest(9, "g", [16]byte{}, 3)
	req.Topics[0].Topic = "pay"
	eventually(t, "the commit", func() bool { return commitCode(t, r.dial(), req) == 0 })
	wantGauge(r.node, ageMetric, "g", 0, 0)

	r.trimPay(1, 7)
	wantGauge(r.node, lostMetric, "g", 0, 0)
}

func TestRecordsFromTheFutureProveNoBacklog(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.pay(1, 2, -30*time.Minute)
	r.commitAndLeave("latest")
	eventually(t, "both implied offsets", func() bool {
		scrape(t, r.metrics)

		// Such a group needs no implied offsets, so only those are measured that have been found.
		assigns := group.Summary{Info: group.Info{Group: "latest"}, Assigns: true}
		return len(r.unread.Measure(r.ctx, []group.Summary{assigns})) == 2
	})
	wantUnknown(r.node, "latest")

	r.pay(1, 4, 0)
	wantGauge(r.node, ageMetric, "latest", 0.001, 300)
	r.trimPay(1, 9)
	wantGauge(r.node, lostMetric, "latest", 4, 4)
}

func TestAHeldSubscriberWithoutOffsetsKeepsItsAge(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	for _, id := range []string{"dead", "stuck"} {
		hold := store.EditGroup(id, func(settings map[string]string) error {
			settings[grouphold.EnableSetting], settings[grouphold.TopicsSetting] = "true", "pay"
			return nil
		})
		frontWant(t, "hold", r.store.Apply(r.ctx, false, hold)[0], nil)
		r.subscribe(id, 0, "pay")
	}
	r.subscribe("dead", -1, "pay")

	r.add(0) // the group keeps no place only if it begins in older records
	r.subscribe("throwaway", 0, "t")
	wantBegins(r.node, "throwaway", "t", -1)
	fetchesFrom(r.node, 0, 0)
	r.subscribe("throwaway", -1, "t")
	eventually(t, "the end of the group without the hold", func() bool {
		return len(call[*kmsg.ListGroupsResponse](t, r.dial(), &kmsg.ListGroupsRequest{}).Groups) == 2
	})
	wantAge(r.node, ageMetric, "dead", time.Hour)

	r.stop()
	n := start(t, func(c *Config) {
		frontConfig(c)
		c.Store.FS = r.cfg.Store.FS
	})
	wantAge(n, ageMetric, "dead", time.Hour)
	wantAge(n, ageMetric, "stuck", time.Hour)
}

func TestAHoldAddsEarlierRecordsAndHidesNoLoss(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	hold := func(id string) {
		edit := store.EditGroup(id, func(settings map[string]string) error {
			settings[grouphold.EnableSetting], settings[grouphold.TopicsSetting] = "true", "pay"
			return nil
		})
		frontWant(t, "hold", r.store.Apply(r.ctx, false, edit)[0], nil)
	}

	r.commitAndLeave("early")
	wantUnknown(r.node, "early")
	r.stopInPay("late")
	hold("early")
	wantAge(r.node, ageMetric, "early", time.Hour)

	r.trimPay(1, 6)
	hold("late")
	r = r.restarted(t)
	wantGauge(r.node, lostMetric, "early", 6, 6)
	wantGauge(r.node, lostMetric, "late", 3, 3)
}

// restarted returns a node that has not seen the present records arrive, and so dates them by their timestamps.
func (r behindNode) restarted(t *testing.T, change ...func(*Config)) behindNode {
	r.stop()
	return startBehind(t, append(change, func(c *Config) { c.Store.FS = r.cfg.Store.FS })...)
}

func TestLossWithoutAnOffsetOutlastsARestart(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.stopInPay("g")
	r.trimPay(1, 7)
	wantGauge(r.node, lostMetric, "g", 4, 4)

	r = r.restarted(t)
	wantGauge(r.node, lostMetric, "g", 4, 4)

	r.deleteGroup("g")
	r = r.restarted(t)
	if n := countKeys(r.node, "implied/"); n != 0 {
		t.Errorf("%d keys outlast their group", n)
	}
}

func (r behindNode) deleteGroup(id string) {
	r.t.Helper()
	resp := call[*kmsg.DeleteGroupsResponse](r.t, r.dial(), &kmsg.DeleteGroupsRequest{Groups: []string{id}})
	if code := resp.Groups[0].ErrorCode; code != 0 {
		r.t.Fatalf("the deletion has the code %d", code)
	}
}

func TestANewGroupInheritsNoImpliedOffset(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.stopInPay("g")

	r = r.restarted(t)
	r.deleteGroup("g")
	r.trimPay(1, 7)
	r.commitAndLeave("g")
	wantGauge(r.node, lostMetric, "g", 0, 0)
}

// No run lasts until its first look, and none is scraped before the records are gone.
func TestLossWithoutAnOffsetInBriefRuns(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.commitAndLeave("stays")
	r.commitAndLeave("returns")
	r.pay(1, 4, 0)

	r = r.restarted(t)
	r.trimPay(1, 6)
	r.commitPay("returns", 1, 7, -1)
	r.stop()

	for _, group := range []string{"stays", "returns"} {
		if !r.said.has("group=" + group + " offsets=3 first_ranges=pay-1:3-5") {
			t.Errorf("the loss of %s is not in the log: %s", group, r.said)
		}
	}
}

func TestLossWithoutAnOffsetOutlastsAFailover(t *testing.T) {
	inBubble(t, testLossWithoutAnOffsetOutlastsAFailover)
}

func testLossWithoutAnOffsetOutlastsAFailover(t *testing.T) {
	c := startTrio(t, frontConfig)
	id := groupIn(0, "g")
	n := c.coordinator(id)
	leader := c.node(n.nodeID%3 + 1)
	c.create("t", 1, leader.nodeID)

	c.create("t1", 1, leader.nodeID)
	mustCommitOn(n, id, 0) // of a group that has never committed, no loss is known
	behindNode{node: n}.subscribe(id, 0, "t")
	r := behindNode{node: leader, ctx: frontContext(t), c: leader.Front().As(front.Owner)}
	r.add(0, 0, 0)
	wantGauge(n, ageMetric, id, 0.001, 300)
	eventually(t, "the stored offset", func() bool { return countKeys(n, "implied/") == 1 })

	r.trim(3)
	c.stop(n.nodeID)
	wantGauge(c.coordinator(id), lostMetric, id, 3, 3)
}

// A worker that starts for the sake of partition 0 would begin at the end of partition 1.
func TestTheNextStepNamesOtherPartitionsWithoutAnOffset(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startPay(t)
		r.commitAndLeave("g")
		r.pay(0, 1, 0)

		next := func() string {
			time.Sleep(time.Minute)
			described := r.describedGroup("g")
			return fronttag.DiagnosisOf(&described.UnknownTags).Next
		}
		if step := next(); !strings.HasPrefix(step, "Other partitions") || !strings.Contains(step, "Start a worker") {
			t.Errorf("the next step is %q", step)
		}

		r.commitPay("g", 1, 3, -1) // partition 2 has no record to skip
		if step := next(); !strings.HasPrefix(step, "Start a worker") {
			t.Errorf("with an offset, the next step is %q", step)
		}
	})
}

// The transaction may still commit, so an offset at the first record that waits would skip its records.
func TestTheAdvisedOffsetSkipsNoOpenTransaction(t *testing.T) {
	for name, commitsLater := range map[string]bool{"after the last commit": false, "before the last commit": true} {
		runInBubble(t, name, func(t *testing.T) {
			r := startPay(t)
			r.ctx = t.Context()
			importer, err := r.c.Writer(r.ctx, "import", 10*time.Minute)
			frontWant(t, "writer", err, nil)
			if !commitsLater {
				r.commitAndLeave("g")
			}

			frontWant(t, "transaction", importer.Transact(r.ctx, func(tx *front.Tx) error {
				_, err := tx.Append(r.ctx, "pay", []front.Record{{Partition: new(int32(1))}}, front.AppendOptions{})
				if commitsLater {
					time.Sleep(time.Second)
					r.commitAndLeave("g")
				}
				r.pay(1, 1, 0)
				time.Sleep(time.Minute)

				said := describeStatement(r.node, "g")
				if !strings.Contains(said.next, "the offset above") || !strings.Contains(said.text, "offset 3 of pay-1") {
					t.Errorf("the transaction begins at offset 3, but group describe says %+v", said)
				}
				return err
			}), nil)
		})
	}
}
