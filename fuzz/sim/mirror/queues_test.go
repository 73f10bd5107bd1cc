package mirror

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/takeover"
	"sekali/internal/share"
	"sekali/internal/share/reset"
	"sekali/internal/testkit"
	"sekali/internal/testkit/rawclient"
	"sekali/sekalitest"
)

// take demands that a queue has exactly these records of the topic "jobs" available.
func (s *site) take(group string, want ...string) (receipts []sekali.Receipt) {
	s.t.Helper()
	taken, err := s.DB().Take(s.t.Context(), group, "jobs", sekali.TakeOptions{MaxRecords: 100})
	var got []string
	for _, d := range taken {
		got, receipts = append(got, string(d.Value)), append(receipts, d.Receipt)
	}
	if must(s.t, err); !slices.Equal(got, want) {
		s.t.Fatalf("M14: queue %s delivers %q, want %q", group, got, want)
	}
	return receipts
}

// newQueuePair has a queue that has finished the second of three records.
func newQueuePair(t *testing.T) (*pair, []sekali.Receipt) {
	p := newPair(t, "jobs")
	p.from.write("jobs", "a", "b", "c")
	must(t, p.from.DB().ConfigureQueue(t.Context(), "q", map[string]string{"share.record.lock.duration.ms": "60000"}))
	receipts := p.from.take("q", "a", "b", "c")
	must(t, p.from.DB().Accept(t.Context(), receipts[1]))
	return p, receipts
}

func (s *site) wantQueueSettings() {
	s.t.Helper()
	got, err := policy.ReadQueue(s.t.Context(), s.c.Kafka(), "q", false)
	must(s.t, err)
	if got["share.record.lock.duration.ms"] != "60000" || got["share.isolation.level"] != "read_committed" {
		s.t.Errorf("M14: the queue has the settings %v", got)
	}
}

// wantSessionWaits demands that a stock client gets neither records of "jobs" nor an error.
func (s *site) wantSessionWaits() {
	s.t.Helper()
	topics, err := s.admin.ListTopics(s.t.Context(), "jobs")
	must(s.t, err)
	c, err := rawclient.Dial(s.Addrs()[0])
	must(s.t, err)
	defer func() { _ = c.Close() }()
	resp, err := c.Call(&kmsg.ShareFetchRequest{Version: 2, GroupID: new("q"), MemberID: new("m"), MaxRecords: 9,
		MaxBytes: 1 << 20, Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: topics["jobs"].ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}})
	must(s.t, err)
	got := resp.(*kmsg.ShareFetchResponse)
	if got.ErrorCode != 0 || got.Topics[0].Partitions[0].ErrorCode != 0 || len(got.Topics[0].Partitions[0].Records) > 0 {
		s.t.Fatalf("M14: before the takeover, a session gets %+v", got)
	}
}

func TestQueueGoesOnAfterAPromotion(t *testing.T) {
	p, _ := newQueuePair(t)
	must(t, p.from.DB().Accept(t.Context(), p.from.take("local", "a", "b", "c")...))
	p.copyAll(mirror.Options{ExcludeGroups: "local"})
	p.from.Kill()
	_, err := p.to.DB().Take(t.Context(), "q", "jobs", sekali.TakeOptions{})
	wantError(t, "M14", err, "belongs to a mirror")
	p.to.wantSessionWaits()
	must(t, p.to.DB().EnsureTopic(t.Context(), "own", 1, nil))
	p.to.write("own", "x")
	held, err := p.to.DB().Take(t.Context(), "q", "own", sekali.TakeOptions{})
	must(t, err)
	_, err = takeover.Promote(t.Context(), p.to.c, name, false)
	wantError(t, "M11", err, `["q"]`)
	must(t, p.to.DB().Accept(t.Context(), held[0].Receipt))
	testkit.Eventually(t, "the worker is no member", func() bool {
		listed, err := p.to.admin.ListGroups(t.Context())
		return err == nil && listed["q"].State == "Empty"
	})
	if got := p.promote().Queues; !slices.Equal(got, []string{"q"}) {
		t.Errorf("the plan names the queues %q", got)
	}
	p.to.wantQueueSettings()
	p.to.take("q", "a", "c")
	p.to.take("local", "a", "b", "c")
}

func TestQueueGoesOnAfterASwitch(t *testing.T) {
	p, _ := newQueuePair(t)
	p.run(mirror.Options{})
	p.catchUp()
	must(t, p.switchOver())
	p.to.take("q", "a", "c")
}

// A loose mirror learns only the start of a queue, as any mirror of Kafka does.
func TestSwitchWaitsUntilAQueuesStartTellsAll(t *testing.T) {
	p, receipts := newQueuePair(t)
	p.run(mirror.Options{Loose: true})
	p.catchUp()
	p.wantSwitchWaits(interval, `queue "q" has finished records behind offset 0 of jobs-0`)
	must(t, p.from.DB().Accept(t.Context(), receipts[0]))
	must(t, p.switchOver())
	p.to.wantQueueSettings()
	p.to.take("q", "c")
}

func TestQueueWithoutAPositionIsNamed(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSite(t, sekalitest.Topic("jobs", 2)), newSite(t)}
	p.from.write("jobs", "a")
	must(t, p.from.DB().ConfigureQueue(t.Context(), "q", map[string]string{"share.auto.offset.reset": "latest"}))
	other := share.Queue{Group: "q", Partitions: []share.Progress{{TP: share.TP{Topic: "jobs", Partition: 1}}}}
	resp, err := p.from.c.Kafka().Request(t.Context(), reset.Requests(other)[0])
	must(t, err)
	must(t, reset.Err(resp))
	p.run(mirror.Options{Loose: true})
	p.await("a cut", func(s *journal.State) bool { return s.Cut != nil })
	p.wantSwitchWaits(interval, `queue "q" has no stored position in jobs-0`)
	_, err = takeover.Promote(t.Context(), p.to.c, name, true)
	must(t, err)
	p.to.take("q", "a")
}

func TestHoldOfATopicThatWasCreatedAgainIsCopied(t *testing.T) {
	for _, loose := range []bool{false, true} {
		t.Run(fmt.Sprint("loose=", loose), func(t *testing.T) {
			p, ctx := newPair(t, "jobs"), t.Context()
			must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", nil))
			must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs",
				map[string]string{share.DeadTopicSetting: "dlq.b", share.TopicSetting: ""}))
			p.from.delete("jobs")
			p.from.create("jobs")
			p.from.write("jobs", "a")

			p.run(mirror.Options{Loose: loose})
			p.catchUp()
			must(t, p.switchOver())

			got, err := p.to.DB().DescribeQueue(ctx, "q")
			if former := got.Settings[share.FormerDeadTopicsSetting]; former != "dlq.q" {
				t.Errorf("M14: after the switch the queue is %+v, %v", got, err)
			}
			p.to.wantHeldRecord()
		})
	}
}

// forgetTopic leaves a queue with only its settings to hold the topic "jobs".
func (s *site) forgetTopic(queue string) {
	s.t.Helper()
	resp, err := s.c.Kafka().Request(s.t.Context(), &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: queue, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "jobs"}}})
	must(s.t, err)
	if got := resp.(*kmsg.DeleteShareGroupOffsetsResponse); got.ErrorCode != 0 || got.Topics[0].ErrorCode != 0 {
		s.t.Fatalf("the offsets are not deleted: %+v", got)
	}
}

func (s *site) wantHeldRecord() {
	s.t.Helper()
	got, err := s.DB().DescribeQueue(s.t.Context(), "q")
	if got.Depth < 1 || got.Settings[share.HoldSetting] != "true" { // the depth also counts the seal
		s.t.Fatalf("M14: after the takeover the queue is %+v, %v", got, err)
	}
	s.take("q", "a")
}

func TestHoldThatRestsOnASettingIsCopied(t *testing.T) {
	for _, loose := range []bool{false, true} {
		t.Run(fmt.Sprint("loose=", loose), func(t *testing.T) {
			p := newPair(t, "jobs")
			must(t, p.from.DB().EnsureQueue(t.Context(), "q", "jobs", nil))
			p.from.forgetTopic("q")
			p.from.write("jobs", "a")

			p.run(mirror.Options{Loose: loose})
			p.catchUp()
			must(t, p.switchOver())
			p.to.wantHeldRecord()
		})
	}
}

func TestSwitchCarriesAHoldThatWasJustSet(t *testing.T) {
	p, ctx := newPair(t, "jobs"), t.Context()
	must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", map[string]string{share.HoldSetting: "false"}))
	p.from.forgetTopic("q")
	p.from.write("jobs", "a")
	p.run(mirror.Options{})
	p.catchUp()

	must(t, p.from.DB().ConfigureQueue(ctx, "q", map[string]string{share.HoldSetting: "true"}))
	must(t, p.switchOver())
	p.to.wantHeldRecord()
}

func TestHoldThatCannotBeReadIsARisk(t *testing.T) {
	p := newPair(t, "jobs")
	must(t, p.from.DB().EnsureQueue(t.Context(), "q", "jobs", nil))
	p.from.forgetTopic("q")

	deny := proxy(func(_ string, resp kmsg.Response) {
		if r, ok := resp.(*kmsg.DescribeConfigsResponse); ok && len(r.Resources) == 1 && r.Resources[0].ResourceName == "q" {
			r.Resources[0].ErrorCode, r.Resources[0].Configs = kerr.GroupAuthorizationFailed.Code, nil
		}
	})
	p.run(mirror.Options{Source: deny.source(p.from)})
	p.await("a cut", func(s *journal.State) bool { return s.Cut != nil })
	p.wantRisk("M14", `queue "q" may hold retention back on the source`)
}

// Only its first fetch will tell where this queue starts, and until then it holds the whole topic.
func TestHoldOfAQueueThatStartsByAgeIsARisk(t *testing.T) {
	p := newPair(t, "jobs")
	byAge := map[string]string{"share.auto.offset.reset": "by_duration:PT1H"}
	must(t, p.from.DB().EnsureQueue(t.Context(), "q", "jobs", byAge))
	p.from.forgetTopic("q")
	p.from.write("jobs", "a")

	p.run(mirror.Options{})
	p.await("a cut", func(s *journal.State) bool { return s.Cut != nil })
	p.wantSwitchWaits(interval, `queue "q" has no stored position in jobs-0`)
}

// giveUp appends a record to the topic "jobs", and returns its letter in queue "q".
func (s *site) giveUp(value string) (letters []sekali.Letter) {
	s.t.Helper()
	s.write("jobs", value)
	must(s.t, s.DB().RejectBecause(s.t.Context(), "for "+value, s.take("q", value)...))

	testkit.Eventually(s.t, "the letter is open", func() bool {
		letters, _ = s.DB().Letters(s.t.Context(), "q", sekali.LetterOptions{})
		return len(letters) == 1 && letters[0].Reason == "for "+value
	})
	return letters
}

// The letter names its topic by an id that the target does not have.
func TestCopyOfALetterIsFoundAfterATakeover(t *testing.T) {
	for _, bySwitch := range []bool{false, true} {
		t.Run(fmt.Sprint("switch=", bySwitch), func(t *testing.T) {
			p, ctx := newPair(t, "jobs"), t.Context()
			must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", nil))
			letters := p.from.giveUp("a")
			must(t, p.from.DB().ConfigureQueue(ctx, "q", map[string]string{"errors.deadletterqueue.topic.name": ""}))

			if bySwitch {
				p.run(mirror.Options{})
				p.catchUp()
				must(t, p.switchOver())
			} else {
				p.copyAll(mirror.Options{})
				p.from.Kill()
				p.promote()
			}

			must(t, p.to.DB().Trim(ctx, sekali.Position{Topic: "jobs", Offset: 1}))
			must(t, p.to.DB().RedriveCopies(ctx, "q", letters...))
			p.to.take("q", "a")
		})
	}
}

func TestLastCopyOutsideTheMirrorIsARisk(t *testing.T) {
	p, ctx := newPair(t, "jobs"), t.Context()
	must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", nil))
	letters := p.from.giveUp("a")
	must(t, p.from.DB().Trim(ctx, sekali.Position{Topic: "jobs", Offset: 1}))

	p.run(mirror.Options{Topics: "jobs"})
	p.await("the risk", func(s *journal.State) bool { return len(s.QueueRisks) > 0 })
	p.wantSwitchWaits(interval, "topic dlq.q may have their last copies")

	must(t, p.from.DB().RedriveCopies(ctx, "q", letters...))
	p.await("the end of the risk", func(s *journal.State) bool { return len(s.QueueRisks) == 0 })
	must(t, p.switchOver())
	p.to.take("q", "a")
}

func TestLastCopyThatOnlyTheTargetHasIsNamed(t *testing.T) {
	p, ctx := newPair(t, "jobs"), t.Context()
	must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", nil))
	letters := p.from.giveUp("a")
	must(t, p.from.DB().Trim(ctx, sekali.Position{Topic: "jobs", Offset: 1}))
	must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", map[string]string{share.DeadTopicSetting: "dlq.b"}))

	m := p.run(mirror.Options{})
	p.catchUp()
	p.from.delete("dlq.q")
	p.await("the deletion", func(s *journal.State) bool {
		return slices.ContainsFunc(s.Topics, func(t journal.Topic) bool { return t.Deleted })
	})

	p.from.write("jobs", "b")
	p.catchUp()
	m.stop()

	p.wantRisk("M14", "do not discard it")
	_, err := takeover.Promote(ctx, p.to.c, name, true)
	must(t, err)
	must(t, p.to.DB().RedriveCopies(ctx, "q", letters...))
	p.to.take("q", "b", "a")
}

// Both letters have the same offset and count, and only that of the deleted topic is left.
func TestLetterOfADeletedTopicIsNoCopyAfterATakeover(t *testing.T) {
	p, ctx := newPair(t, "jobs"), t.Context()
	must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", nil))
	p.from.giveUp("old")

	p.from.delete("jobs")
	p.from.create("jobs")
	must(t, p.from.DB().EnsureQueue(ctx, "q", "jobs", map[string]string{"errors.deadletterqueue.topic.name": "dlq.b"}))
	letters := p.from.giveUp("new")
	p.from.delete("dlq.b")

	p.copyAll(mirror.Options{})
	p.from.Kill()
	p.promote()

	listed, err := p.to.DB().Letters(ctx, "q", sekali.LetterOptions{})
	if len(listed) != 1 || listed[0].Reason != "" {
		t.Errorf("the letters are %+v, %v", listed, err)
	}

	must(t, p.to.DB().Trim(ctx, sekali.Position{Topic: "jobs", Offset: 1}))
	wantError(t, "Q11", p.to.DB().RedriveCopies(ctx, "q", letters...), "no whole copies")
	p.to.take("q")
}
