package mirror

import (
	"testing"

	"sekali"
	"sekali/internal/feature"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func newSiteOfLevel5(t *testing.T, options ...sekalitest.Option) *site {
	return newSite(t, append(options, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "5"))...)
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
