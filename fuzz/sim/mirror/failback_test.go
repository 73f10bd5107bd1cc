package mirror

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/discard"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
)

// oldPositions is a pair on its way back after a switch. The new site has deleted the groups "deleted" and "excluded",
// and the queue, and has never had the group "local".
func oldPositions(t *testing.T, loose bool) *pair {
	p, receipts := newQueuePair(t)
	must(t, p.from.DB().Accept(t.Context(), receipts[0], receipts[2]))
	p.from.create("outside")
	for _, group := range []string{"deleted", "excluded", "stays"} {
		p.from.commit(group, "jobs", 2)
	}
	p.from.commit("deleted", "outside", 0)
	p.run(mirror.Options{Topics: "jobs"})
	p.catchUp()
	must(t, p.switchOver())
	deleted, err := p.to.admin.DeleteGroups(t.Context(), "deleted", "excluded", "q")
	must(t, errors.Join(err, deleted.Error()))
	p.from.commit("local", "jobs", 1)

	back := &pair{t, p.to, p.from}
	back.run(mirror.Options{Adopt: true, ExcludeGroups: "excluded", Loose: loose})
	back.catchUp()
	return back
}

func (s *site) hasNoMembers() bool {
	busy, err := s.c.BusyGroups(s.t.Context())
	return err == nil && len(busy) == 0
}

func TestFailbackRemovesOldPositions(t *testing.T) {
	back := oldPositions(t, false)
	testkit.Eventually(t, "the worker is no member", back.to.hasNoMembers)
	preview, err := takeover.Preview(t.Context(), back.to.c, name)
	must(t, err)
	plan := back.promote()
	removed := []target.GroupPosition{
		{Group: "deleted", Topic: "jobs", Offset: 2}, {Group: "local", Topic: "jobs", Offset: 1},
		{Group: "q", Queue: true, Topic: "jobs", Offset: 3},
	}
	for _, got := range []takeover.Plan{preview, plan, back.promote()} {
		if !slices.Equal(got.RemovedPositions, removed) {
			t.Errorf("M11: the plan removes %+v", got.RemovedPositions)
		}
	}
	if left := plan.RemainingPositions; len(left) != 1 || left[0].Group != "excluded" {
		t.Errorf("M11: the plan leaves %+v", left)
	}
	back.to.wantOffset("M11", "deleted", "jobs", -1)
	back.to.wantOffset("M11", "deleted", "outside", 0)
	back.to.wantOffset("M11", "excluded", "jobs", 2)
	back.to.wantOffset("M11", "stays", "jobs", 2)
	left, _, err := back.to.c.Positions(t.Context(), func(string) bool { return true })
	if err != nil || slices.ContainsFunc(left, func(p target.GroupPosition) bool { return p.Queue }) {
		t.Errorf("M11: the queue has kept its progress: %+v, %v", left, err)
	}
}

func TestSwitchRemovesOnlyWhatTheSourceDeleted(t *testing.T) {
	back := oldPositions(t, false)
	src := back.from.asSource(t, nil)
	preview, err := takeover.PreviewSwitch(t.Context(), src, back.to.c, name, "")
	undecided := []target.GroupPosition{
		{Group: "local", Topic: "jobs", Offset: 1}, {Group: "q", Queue: true, Topic: "jobs", Offset: 3},
	}
	if err != nil || !slices.Equal(preview.UndecidedPositions, undecided) || len(preview.RemovedPositions) != 1 {
		t.Fatalf("M11: the preview is %+v, %v", preview, err)
	}
	testkit.Eventually(t, "the worker is no member", back.to.hasNoMembers)
	wantError(t, "M11", back.switchOver(), `offset 1 of "local" in jobs-0`)
	back.catchUp()
	var named []target.GroupPosition
	plan, err := takeover.Switch(t.Context(), src, back.to.c, name, takeover.SwitchOptions{
		Positions: takeover.Keep,
		Quiet:     interval, Timeout: patience, Removing: func(all []target.GroupPosition) {
			named = all
			back.to.wantOffset("M11", "deleted", "jobs", 2)
		},
	})
	must(t, err)
	removed := []target.GroupPosition{{Group: "deleted", Topic: "jobs", Offset: 2}}
	if !slices.Equal(named, removed) || !slices.Equal(plan.RemovedPositions, removed) ||
		len(plan.RemainingPositions) != 3 {
		t.Errorf("M11: it named %+v, and did %+v", named, plan)
	}
	back.to.wantOffset("M11", "deleted", "jobs", -1)
	back.to.wantOffset("M11", "local", "jobs", 1)
}

func TestSwitchRemovesPositionsOnRequest(t *testing.T) {
	back := oldPositions(t, true)
	testkit.Eventually(t, "the worker is no member", back.to.hasNoMembers)
	wantError(t, "M11", back.switchOver(), `offset 2 of "deleted" in jobs-0`)
	src := back.from.asSource(t, nil)
	preview, err := takeover.PreviewSwitch(t.Context(), src, back.to.c, name, takeover.Remove)
	must(t, err)
	back.to.wantOffset("M11", "local", "jobs", 1)
	plan, err := takeover.Switch(t.Context(), src, back.to.c, name,
		takeover.SwitchOptions{Quiet: interval, Timeout: patience, Positions: takeover.Remove})
	if err != nil || len(plan.RemovedPositions) != 3 || !slices.Equal(plan.RemovedPositions, preview.RemovedPositions) {
		t.Errorf("M11: it did %+v, %v after a preview of %+v", plan, err, preview)
	}
	back.to.wantOffset("M11", "local", "jobs", -1)
	back.to.wantOffset("M11", "excluded", "jobs", 2)
}

func TestSwitchLeavesTheReaderOfANewCopy(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "1")
	p.run(mirror.Options{})
	p.catchUp()
	p.to.commit("test", "a", 1)
	must(t, p.switchOver())
	p.to.wantOffset("M11", "test", "a", 1)
}

func TestLooseMirrorProvesNoGroupAbsent(t *testing.T) {
	plan, err := takeover.Preview(t.Context(), oldPositions(t, true).to.c, name)
	if err != nil || len(plan.RemovedPositions) > 0 || len(plan.RemainingPositions) != 4 {
		t.Errorf("M11: %+v, %v", plan, err)
	}
}

func TestReaderOfTheCopiesKeepsItsPosition(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "1")
	p.copyAll(mirror.Options{})
	member, err := kgo.NewClient(append(p.to.options(nil),
		kgo.ConsumerGroup("reader"), kgo.ConsumeTopics("a"), kgo.DisableAutoCommit())...)
	must(t, err)
	defer member.Close()
	must(t, errors.Join(member.PollFetches(t.Context()).Err(), member.CommitUncommittedOffsets(t.Context())))
	if plan := p.promote(); len(plan.RemainingPositions) != 1 || len(plan.RemovedPositions) > 0 {
		t.Errorf("M11: %+v", plan)
	}
	p.to.wantOffset("M11", "reader", "a", 1)
}

func TestPromotionKeepsCommitsBeyondTheCut(t *testing.T) {
	p := newPair(t, "a")
	p.from.transact("1", "a")
	p.copyAll(mirror.Options{})
	m := p.run(p.withoutCuts())
	w, err := p.from.DB().Writer(t.Context(), "late")
	must(t, err)
	must(t, w.Transact(t.Context(), func(tx *sekali.Tx) error {
		_, err := tx.Append(t.Context(), "a", record(0, "2"))
		p.from.write("a", "plain")
		return err
	}))
	p.from.wantValues("the setup", "a", "1", "2", "plain")
	p.from.write("a", "3")
	p.awaitStored("a")
	m.stop()
	preview, err := takeover.Preview(t.Context(), p.to.c, name)
	must(t, err)
	plan := p.promote()
	got := plan.Overridden
	if len(got) != 1 || got[0].First != 2 || got[0].Last != 5 || !slices.Equal(got, preview.Overridden) {
		t.Fatalf("M17: the promotion overrides %+v after a preview of %+v", got, preview.Overridden)
	}
	p.to.wantValues("M3", "a", "1")
	p.to.delete(journalTopic)
	p.to.wantValues("M17", plan.Overridden[0].KeptIn, "2", "plain", "3")
	p.to.delete(plan.Overridden[0].KeptIn)
}

// keptTopics returns the topics with overridden records.
func (s *site) keptTopics() (names []string) {
	topics, err := s.c.Topics(s.t.Context())
	must(s.t, err)
	for topic, has := range topics {
		if has.Owner == owner.OfKept {
			names = append(names, topic)
		}
	}
	return names
}

func TestFailedTopicKeepsItsHeldCommits(t *testing.T) {
	p := newPair(t, "a")
	p.copyAll(mirror.Options{})
	p.run(p.withoutCuts())
	p.from.transact("last", "a")
	p.awaitStored("a")
	p.from.delete("a")
	p.await("an empty journal", func(s *journal.State) bool {
		return s.Topics[0].Partitions[0].End == s.Topics[0].Partitions[0].Stored
	})
	p.to.wantValues("M17", p.to.keptTopics()[0], "last")
}

// lostSite is a pair after a promotion, in the other direction. The old site has a transaction that was open at the
// cut and then committed, and a later record.
func lostSite(t *testing.T) *pair {
	p := newPair(t, "a", "same")
	p.from.write("a", "expired", "both")
	p.from.write("same", "1")
	p.from.commit("g", "a", 1)
	w, err := p.from.DB().Writer(t.Context(), "open at the cut")
	must(t, err)
	must(t, w.Transact(t.Context(), func(tx *sekali.Tx) error {
		_, err := tx.Append(t.Context(), "a", record(0, "aborted there"))
		p.from.write("a", "both too")
		p.copyAll(mirror.Options{})
		return err
	}))
	p.from.wantValues("the setup", "a", "expired", "both", "aborted there", "both too")
	p.from.write("a", "never copied")
	p.promote()
	p.to.write("a", "new")
	p.to.purge("a", 1)
	return &pair{t, p.to, p.from}
}

func TestFailbackKeepsWhatThePromotionOverrode(t *testing.T) {
	back := lostSite(t)
	wantError(t, "adopt", back.run(mirror.Options{Adopt: true, Flags: " -b old"}).exit(),
		"run: sekali mirror discard a -b old")
	job := discard.Job{Target: back.to.c, Source: back.from.asSource(t, nil)}
	preview, err := job.Preview(t.Context(), "a")
	must(t, err)
	for i, want := range [][2]int64{{0, 0}, {1, 3}, {2, 5}} {
		got := [][]journal.Range{preview.Expired, preview.OnSource, preview.Kept}[i]
		if len(got) != 1 || got[0].First != want[0] || got[0].Last != want[1] || len(preview.Positions) != 1 {
			t.Fatalf("M17: %+v", preview)
		}
	}
	if plan, err := job.Execute(t.Context(), "a"); err != nil || !reflect.DeepEqual(plan, preview) {
		t.Fatalf("M17: it did %+v, %v after a preview of %+v", plan, err, preview)
	}
	back.run(mirror.Options{Adopt: true})
	if st := back.catchUp(); len(st.Problems) > 0 {
		t.Fatal(st.Problems)
	}
	must(t, back.switchOver())
	back.to.wantValues("M17", "a", "both", "both too", "new")
	back.to.wantValues("M17", "same", "1")
	back.to.wantValues("M17", preview.Kept[0].KeptIn, "aborted there", "never copied")
}

func TestDiscardStopsAfterEveryWrite(t *testing.T) {
	slow.Sweep(t)
	back := lostSite(t)
	src := back.from.asSource(t, nil)
	for writes := 0; ; writes++ {
		ctx, die := context.WithCancel(t.Context())
		defer die()
		_, err := discard.Job{Target: back.to.asTarget(t, dieAfter(writes, die)), Source: src}.Execute(ctx, "a")
		if ctx.Err() == nil {
			must(t, err)
			break
		}
	}
	kept := back.to.keptTopics()
	if len(kept) != 1 {
		t.Fatalf("M17: the kept topics are %q", kept)
	}
	back.to.wantValues("M17", kept[0], "aborted there", "never copied")
}

func TestDiscardTrustsOnlyAnOriginal(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "1")
	p.copyAll(mirror.Options{})
	for says, job := range map[string]discard.Job{
		"may name the target": {Target: p.from.c, Source: p.from.asSource(t, nil)},
		"itself the copy":     {Target: p.from.c, Source: p.to.asSource(t, nil)},
	} {
		_, err := job.Execute(t.Context(), "a")
		wantError(t, "M17", err, says)
	}
	_, err := discard.Job{Target: p.to.c}.Execute(t.Context(), journalTopic)
	wantError(t, "M16", err, "is internal")

	p.from.delete("a")
	p.from.create("a")
	p.from.write("a", "other")
	plan, err := discard.Job{Target: p.to.c, Source: p.from.asSource(t, nil)}.Execute(t.Context(), "a")
	must(t, err)
	p.to.wantValues("M17", plan.Kept[0].KeptIn, "1")
}

// The source has the records of a transaction that its promotion committed, though under another marker.
func TestDiscardKeepsNothingThatWasPromoted(t *testing.T) {
	t.Parallel()
	p, j, _ := unfinishedCut(t)
	old := newSite(t)
	w := &journal.Writer{Target: old.c.As(j.Owner)}
	must(t, w.Target.Create(t.Context(), []target.NewTopic{{Name: "b", Partitions: 1}})[0])
	marker := batch.AppendMarker(nil, 2, 0, batch.Marker{PID: 7, Commit: true, Time: 1})
	must(t, appendAs(t.Context(), w, "b", 0, p.to.batches("b"), marker, data(3, -1, -1, "lost")))
	p.promote()
	plan, err := discard.Job{Target: old.c, Source: p.to.asSource(t, nil)}.Execute(t.Context(), "b")
	must(t, err)
	old.wantValues("M17", plan.Kept[0].KeptIn, "lost")
}
