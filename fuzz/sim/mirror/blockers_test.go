package mirror

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/sekalitest"
)

// wantBlocker checks that the status and the plan name the same problem.
func (p *pair) wantBlocker(c *target.Client, text string) {
	p.t.Helper()
	st, unread := status.Read(p.t.Context(), c, name)
	plan, err := takeover.Preview(p.t.Context(), c, name)
	must(p.t, errors.Join(unread, err))
	wantError(p.t, "the status", errors.New(strings.Join(st.Problems, "\n")), text)
	wantError(p.t, "the plan", errors.New(strings.Join(plan.Problems, "\n")), text)
}

// awaitCutOver waits for a cut with all that the source has of the first topic.
func (p *pair) awaitCutOver(topic string) {
	p.t.Helper()
	end := p.from.bounds(topic).End
	p.await("a cut over "+topic, func(s *journal.State) bool {
		return s.Cut != nil && s.Topics[0].Partitions[0].Limit == end
	})
}

func TestLongOffsetMetadataIsCarried(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSite(t, sekalitest.Topic("a", 1), sekalitest.Set("offset.metadata.max.bytes", "16384")), newSite(t)}
	p.from.write("a", "1")
	long := kadm.Offset{Topic: "a", At: 1, LeaderEpoch: -1, Metadata: strings.Repeat("x", 6000)}
	must(t, p.from.admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"a": {0: long}}))
	p.copyAll(mirror.Options{})
	p.promote()
	got, err := p.to.c.GroupOffsets(t.Context(), "g")
	if o := got[target.Partition{Topic: "a"}]; err != nil || o.Offset != 1 || o.Metadata != long.Metadata {
		t.Errorf("offset %d with %d bytes: %v", o.Offset, len(o.Metadata), err)
	}
}

func TestRejectedGroupHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	for _, mirrorRuns := range []bool{true, false} {
		p := &pair{t, newSite(t, sekalitest.Topic("a", 1)), newSite(t,
			sekalitest.Set("authorizer.class.name", "acl"), sekalitest.Set("allow.everyone.if.no.acl.found", "true"))}
		p.from.write("a", "1")
		p.from.commit("denied", "a", 1)
		p.from.commit("other", "a", 1)
		p.copyAll(mirror.Options{})
		_, err := p.to.admin.CreateACLs(t.Context(), kadm.NewACLs().Groups("denied").Deny("User:ANONYMOUS").DenyHosts("*").
			Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
		must(t, err)
		const risk = `group "denied" may repeat or skip work`
		if mirrorRuns {
			p.run(mirror.Options{})
			p.await("the rejection", func(s *journal.State) bool { return len(s.Rejections) > 0 })
			p.wantRisk("M11", risk)
		} else if _, err := takeover.Promote(t.Context(), p.to.c, name, false); !errors.Is(err, takeover.ErrTorn) {
			t.Fatal("M11:", err)
		}
		for range 2 { // a repeat reports the same
			plan, err := takeover.Promote(t.Context(), p.to.c, name, true)
			must(t, err)
			if want := []target.GroupPosition{{Group: "denied", Topic: "a", Offset: 1}}; len(plan.Risks) != 1 ||
				!strings.Contains(plan.Risks[0], risk) || !slices.Equal(plan.UnsetPositions, want) {
				t.Fatalf("%+v", plan)
			}
		}
		p.to.write("a", "2")
		p.to.wantOffset("M11", "other", "a", 1)
	}
}

func TestGroupWithTheNameOfAQueue(t *testing.T) {
	p, _ := newQueuePair(t)
	p.to.create("own")
	p.to.commit("q", "own", 0)
	p.copyAll(mirror.Options{})
	p.wantBlocker(p.to.c, `"q" is a queue on one side`)
	_, err := takeover.Promote(t.Context(), p.to.c, name, false)
	wantError(t, "M14", err, "a consumer group has the name")
	_, err = p.to.admin.DeleteGroup(t.Context(), "q")
	must(t, err)
	p.promote()
	p.to.take("q", "a", "c")
}

func TestObstructionIsAnnounced(t *testing.T) {
	p := newPair(t, "a")
	p.copyAll(mirror.Options{})
	c := proxy(func(_ string, resp kmsg.Response) {
		if r, ok := resp.(*kmsg.MetadataResponse); ok {
			fronttag.Obstruction{DiskFull: true, Unwritable: "a-0"}.Attach(&r.UnknownTags)
		}
	}).target(p.to)
	p.wantBlocker(c, "a disk of the target is full")
	p.wantBlocker(c, "a-0 has too few live replicas")
}

func TestSealOnlyBehindProducerIDs(t *testing.T) {
	p := newPair(t, "never", "later")
	plain, err := kgo.NewClient(append(p.from.options(nil), kgo.DisableIdempotentWrite())...)
	must(t, err)
	defer plain.Close()
	must(t, plain.ProduceSync(t.Context(), &kgo.Record{Topic: "never"}, &kgo.Record{Topic: "later"}).FirstErr())
	p.copyAll(mirror.Options{})
	p.from.transact("1", "later")
	p.copyAll(mirror.Options{})
	p.await("the note", func(s *journal.State) bool { return !s.Topics[0].Partitions[0].NoProducers })
	p.promote()
	p.wantSame("never")
	if end := p.to.bounds("later").End; end != 4 {
		t.Errorf("M7: two records, a marker and a seal end at offset %d", end)
	}
}

func TestFailedTopicHoldsUpNoOther(t *testing.T) {
	p := newPair(t, "payments", "scratch")
	p.copyAll(mirror.Options{})
	p.from.delete("scratch")
	p.from.create("scratch")
	m := p.run(mirror.Options{})
	p.from.transact("x", "scratch")
	p.from.transact("1", "payments")
	p.awaitCutOver("payments")
	m.stop()

	p.to.delete("scratch")
	m = p.run(p.withoutCuts())
	p.await("the last cut beside a new copy", func(s *journal.State) bool {
		return s.Cut != nil && slices.Contains(s.Uncovered, "scratch") && len(s.Topics) == 2 && s.Topics[1].Followed()
	})
	m.stop()

	p.to.delete("scratch")
	if st := p.copyAll(mirror.Options{Topics: "payments"}); len(st.Topics) != 1 {
		t.Fatalf("a topic that was left out is copied again: %+v", st.Topics)
	}
	p.promote()
	p.to.wantValues("M3", "payments", "1")
}

func TestUnacceptableSettingHoldsUpNoOtherTopic(t *testing.T) {
	p := newPair(t, "a", "odd")
	p.from.transact("1", "a")
	p.from.write("odd", "1")
	var mended atomic.Bool
	p.run(mirror.Options{Source: proxy(func(_ string, resp kmsg.Response) {
		r, ok := resp.(*kmsg.DescribeConfigsResponse)
		for i := 0; ok && !mended.Load() && i < len(r.Resources); i++ {
			if res := &r.Resources[i]; res.ResourceName == "odd" {
				res.Configs = append(res.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: "segment.ms", Value: new("-1")})
			}
		}
	}).source(p.from)})
	p.awaitCutOver("a")
	p.wantRisk("M13", "topic odd has failed: the target cannot create it")
	mended.Store(true)
	p.await("its copy", func(s *journal.State) bool { return s.Topics[1].Followed() })
	p.catchUp()
	p.wantSame("odd")
}

func TestPartitionWithoutBoundsIsNamed(t *testing.T) {
	p := newPair(t, "a", "broken")
	p.run(mirror.Options{Source: proxy(func(_ string, resp kmsg.Response) {
		r, ok := resp.(*kmsg.ListOffsetsResponse)
		for i := 0; ok && i < len(r.Topics); i++ {
			if r.Topics[i].Topic == "broken" {
				r.Topics[i].Partitions[0].ErrorCode = kerr.UnknownLeaderEpoch.Code
			}
		}
	}).source(p.from)})
	p.awaitObstacle("broken-0: UNKNOWN_LEADER_EPOCH")
	st, err := status.Read(t.Context(), p.to.c, name)
	if err != nil || !strings.Contains(st.Topics[1].Stalled, "UNKNOWN_LEADER_EPOCH") {
		t.Errorf("%+v: %v", st.Topics, err)
	}
}

func TestSwitchNamesHalfMirroredTransactions(t *testing.T) {
	p := newPair(t, "a", "half", "unrelated")
	p.from.transact("1", "a", "half")
	p.from.transact("1", "unrelated")
	p.run(mirror.Options{Topics: "a"})
	p.catchUp()
	plan, err := takeover.Switch(t.Context(), p.from.asSource(t, nil), p.to.c, name, takeover.SwitchOptions{
		Waiting: func(reason string) {
			if strings.Contains(reason, "not running") {
				t.Error("a healthy switch waits because", reason)
			}
		}})
	if err != nil || len(plan.Notes) != 1 || !strings.HasSuffix(plan.Notes[0], "not mirrored: half") {
		t.Errorf("%q: %v", plan.Notes, err)
	}
}

func TestPromotionChangesAllOwnersAtOnce(t *testing.T) {
	p := newPair(t)
	var topics []string
	for i := range 120 {
		topics = append(topics, strings.Repeat("t", i+1))
	}
	_, err := p.from.admin.CreateTopics(t.Context(), 1, 1, nil, topics...)
	must(t, err)
	p.copyAll(mirror.Options{})
	var requests atomic.Int32
	plan, err := takeover.Promote(t.Context(), p.to.asTarget(t, func(key kmsg.Key, _ []byte) bool {
		return key != kmsg.IncrementalAlterConfigs || requests.Add(1) > 0
	}), name, false)
	if err != nil || len(plan.Topics) != len(topics) || requests.Load() != 3 { // the journal, the claim and the release
		t.Errorf("%d topics took %d requests: %v", len(plan.Topics), requests.Load(), err)
	}
}

func TestExpiredIDIsForgottenWithoutSeal(t *testing.T) {
	p := newPair(t, "a")
	p.from.set("a", "sekali.dedup.window.ms=3600000 sekali.dedup.header=id")
	write := func(s *site, value string) {
		plain, err := kgo.NewClient(append(s.options(nil), kgo.DisableIdempotentWrite())...)
		must(t, err)
		defer plain.Close()
		r := &kgo.Record{Topic: "a", Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "id", Value: []byte(value)}}}
		must(t, plain.ProduceSync(t.Context(), r).FirstErr())
	}
	write(p.from, "old")
	write(p.from, "young")
	p.copyAll(mirror.Options{})
	j, s, err := journal.Take(t.Context(), p.to.asTarget(t, nil), name, false)
	must(t, err)
	s.Topics[0].Partitions[0].IDFloor = 1 // the first id has expired on the source since the last append
	must(t, j.Save(t.Context(), s))
	p.promote()
	p.wantSame("a")
	write(p.to, "old")
	write(p.to, "young")
	p.to.wantValues("M13", "a", "old", "young", "old")
}

// withBadQueueSetting returns a source whose queue "q" has a setting that the target rejects, until it is mended.
func (p *pair) withBadQueueSetting(mended *atomic.Bool) mirror.Options {
	return mirror.Options{Source: proxy(func(_ string, resp kmsg.Response) {
		r, ok := resp.(*kmsg.DescribeConfigsResponse)
		if ok && !mended.Load() && len(r.Resources) == 1 && r.Resources[0].ResourceName == "q" {
			r.Resources[0].Configs = append(r.Resources[0].Configs, kmsg.DescribeConfigsResponseResourceConfig{
				Name: "share.record.lock.duration.ms", Value: new("-1"), Source: kmsg.ConfigSourceGroupConfig})
		}
	}).source(p.from)}
}

func TestRejectedQueueSettingsHoldUpNoCut(t *testing.T) {
	t.Parallel()
	for outcome, mend := range map[string]bool{"mended": true, "accepted": false} {
		t.Run(outcome, func(t *testing.T) {
			p, _ := newQueuePair(t)
			var mended atomic.Bool
			p.run(p.withBadQueueSetting(&mended))
			p.from.transact("d", "jobs")
			p.awaitCutOver("jobs")
			p.wantRisk("M14", `queue "q" would go on without its settings`)
			if mended.Store(mend); mend {
				p.await("its settings", func(s *journal.State) bool { return len(s.QueueRisks) == 0 })
				p.to.wantQueueSettings()
			}
			_, err := takeover.Promote(t.Context(), p.to.c, name, !mend)
			must(t, err)
			p.to.take("q", "a", "c", "d")
		})
	}
}

func TestRejectedQueueSettingsStayARiskWhenTheirTopicFails(t *testing.T) {
	p, _ := newQueuePair(t)
	p.from.create("a")
	o := p.withBadQueueSetting(new(atomic.Bool))
	m := p.run(o)
	p.await("the rejection", func(s *journal.State) bool { return s.Cut != nil && len(s.QueueRisks) > 0 })
	m.stop()
	p.from.delete("jobs")
	p.from.create("jobs")
	p.from.transact("1", "a")
	m = p.run(o)
	p.awaitCutOver("a")
	m.stop()
	p.wantRisk("M14", `queue "q" would go on without its settings`)
	o.ExcludeGroups = "q"
	p.run(o)
	p.await("the end of the risk", func(s *journal.State) bool { return len(s.QueueRisks) == 0 })
}

func TestBriefTombstonesAreAnnounced(t *testing.T) {
	p := newPair(t, "brief", "uncompacted", "usual")
	p.from.set("brief", "cleanup.policy=compact delete.retention.ms=100")
	p.from.set("uncompacted", "delete.retention.ms=100")
	p.from.set("usual", "cleanup.policy=compact")
	st := p.copyAll(mirror.Options{})
	if !strings.Contains(st.Topics[0].Warning, "100ms behind") || st.Topics[1].Warning+st.Topics[2].Warning != "" ||
		len(st.Problems) > 0 {
		t.Errorf("%+v", st)
	}
}
