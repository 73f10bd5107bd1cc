package mirror

import (
	"strings"
	"testing"
	"time"

	"sekali"
	"sekali/internal/feature"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/takeover"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func newSiteOfLevel5(t *testing.T, options ...sekalitest.Option) *site {
	return newSite(t, append(options, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "5"))...)
}

// The target is held at feature level 5, and the source's queue is new.
func TestQueueOnATargetOfLevel5(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSite(t, sekalitest.Topic("jobs", 1)), newSiteOfLevel5(t)}
	ctx, db := t.Context(), p.from.DB()

	must(t, db.EnsureQueueWith(ctx, "q", "jobs", sekali.QueueOptions{Ordered: true}))
	p.from.write("jobs", "a", "b")
	must(t, db.ReleaseAfter(ctx, time.Hour, p.from.take("q", "a", "b")[0]))
	must(t, db.PauseQueue(ctx, "q"))

	p.run(mirror.Options{})
	p.from.transact("c", "jobs")
	p.catchUp()
	p.to.wantValues("M14", "jobs", "a", "b", "c")
	p.wantRisk("M14", "out of order")
	p.wantRisk("M14", "although it is paused")

	got, err := policy.ReadQueue(ctx, p.to.c.Kafka(), "q", false)
	if got[share.BackoffSetting] != "5000" || got["errors.deadletterqueue.topic.name"] != "dlq.q" {
		t.Fatalf("M14: the target has the settings %v, %v", got, err)
	}

	// The hold is a risk too, although the queue has it unasked.
	must(t, db.ConfigureQueue(ctx, "q", map[string]string{share.OrderedSetting: "false", share.PausedSetting: "false"}))
	p.await("a risk without the order", func(s *journal.State) bool {
		return !strings.Contains(strings.Join(s.QueueRisks, ""), share.OrderedSetting)
	})
	p.wantRisk("M14", "retention would delete")
	p.wantSwitchWaits(interval, "retention would delete")

	// The operator can give these settings up on the source.
	must(t, db.ConfigureQueue(ctx, "q", map[string]string{share.HoldSetting: "false", share.TopicSetting: ""}))
	p.await("the end of the risk", func(s *journal.State) bool { return len(s.QueueRisks) == 0 })
	must(t, p.switchOver())
	p.to.take("q", "b", "c")
}

func TestLetterOnATargetOfLevel5(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSite(t, sekalitest.Topic("jobs", 1)), newSiteOfLevel5(t)}
	ctx, db := t.Context(), p.from.DB()

	must(t, db.EnsureQueue(ctx, "q", "jobs", map[string]string{share.HoldSetting: "false", share.TopicSetting: ""}))
	p.from.giveUp("a")
	must(t, db.Trim(ctx, sekali.Position{Topic: "jobs", Offset: 1}))

	p.run(mirror.Options{})
	p.await("the risk", func(s *journal.State) bool { return len(s.QueueRisks) > 0 })
	p.wantSwitchWaits(interval, "which a target below feature level 6 forgets")

	// A repeat prints the entry too, since the first command may have been interrupted.
	for range 2 {
		plan, err := takeover.Promote(ctx, p.to.c, name, true)
		if !strings.Contains(strings.Join(plan.Notes, ""), share.FormerIDsSetting) {
			t.Errorf("the plan has the notes %q, %v", plan.Notes, err)
		}
	}
}

// The target gets no setting of level 6, which would stand in the way of a switch back.
func TestQueueFromASourceOfLevel5(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSiteOfLevel5(t, sekalitest.Topic("jobs", 1)), newSite(t)}
	ctx, db := t.Context(), p.from.DB()

	must(t, db.EnsureQueue(ctx, "q", "jobs", nil))
	p.run(mirror.Options{})
	p.catchUp()
	must(t, db.EnsureQueue(ctx, "q", "jobs", map[string]string{share.DeadTopicSetting: "dlq.b"}))
	p.from.giveUp("a")
	must(t, p.switchOver())

	got, err := policy.ReadQueue(ctx, p.to.c.Kafka(), "q", false)
	if len(feature.OfGroup(got)) > 0 || got[share.DeadTopicSetting] != "dlq.b" {
		t.Errorf("the target has the settings %v, %v", got, err)
	}

	letters, err := p.to.DB().Letters(ctx, "q", sekali.LetterOptions{})
	if len(letters) != 1 || letters[0].Reason != "for a" {
		t.Fatalf("the letters are %+v, %v", letters, err)
	}

	// Its letter has no topic id.
	must(t, p.to.DB().Trim(ctx, sekali.Position{Topic: "jobs", Offset: 1}))
	wantError(t, "Q11", p.to.DB().RedriveCopies(ctx, "q", letters...), "Letter.AssumeSameTopic")
	letters[0].AssumeSameTopic = true
	must(t, p.to.DB().RedriveCopies(ctx, "q", letters...))
	p.to.take("q", "a")
}

func TestLastCopyOfASourceOfLevel5IsARisk(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSiteOfLevel5(t, sekalitest.Topic("jobs", 1)), newSite(t)}
	ctx, db := t.Context(), p.from.DB()

	must(t, db.EnsureQueue(ctx, "q", "jobs", nil))
	p.from.giveUp("a")
	must(t, db.Trim(ctx, sekali.Position{Topic: "jobs", Offset: 1}))
	p.from.write("jobs", "b")
	_, err := db.Take(ctx, "q", "jobs", sekali.TakeOptions{Wait: patience}) // tells the queue of the trim
	must(t, err)

	p.run(mirror.Options{Topics: "jobs"})
	p.await("the risk", func(s *journal.State) bool { return len(s.QueueRisks) > 0 })
	p.wantRisk("M14", "topic dlq.q may have their last copies")
}
