package mirror

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/takeover"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

func (s *site) create(topic string) { must(s.t, s.DB().EnsureTopic(s.t.Context(), topic, 1, nil)) }
func (s *site) delete(topic string) { must(s.t, s.DB().DeleteTopic(s.t.Context(), topic)) }

func TestNewTopicsAndPartitions(t *testing.T) {
	p := newPair(t, "a", "outside")
	m := p.run(mirror.Options{Topics: "a|b"})
	p.catchUp()
	p.from.create("b")
	_, err := p.from.admin.CreatePartitions(t.Context(), 2, "a")
	must(t, err)
	p.from.transact("1", "a", "b", "outside")
	if st := p.catchUp(); st.Topics[0].Partitions != 3 || !slices.Equal(st.OutsideTopics, []string{"outside"}) {
		t.Fatalf("%+v", st)
	}
	p.wantSame("a", "b")

	// The cut does not hold for a topic that a wider pattern adds.
	p.run(mirror.Options{Source: p.from.asSource(t, func(key kmsg.Key, _ []byte) bool { return key != kmsg.Fetch })})
	if err := m.exit(); !errors.Is(err, mirror.ErrSuperseded) {
		t.Fatal("M2:", err)
	}
	p.wantRisk("M3", "no cut")
}

func TestWrongClusters(t *testing.T) {
	p := newPair(t, "a")
	p.run(mirror.Options{})
	p.catchUp()
	wantError(t, "M8", (&pair{t, newSite(t), p.to}).run(mirror.Options{}).exit(), "another cluster")
	wantError(t, "itself", (&pair{t, p.from, p.from}).run(mirror.Options{Adopt: true}).exit(), "the same cluster")
	wantError(t, "a chain", (&pair{t, p.to, newSite(t)}).run(mirror.Options{}).exit(), "itself the copy")
	for _, adopt := range []bool{false, true} {
		wantError(t, "swapped", (&pair{t, p.to, p.from}).run(mirror.Options{Adopt: adopt}).exit(), "itself the copy")
	}
	p.from.write("a", "1")
	p.catchUp()
	p.wantSame("a")
}

func TestExistingTopicIsRejected(t *testing.T) {
	p := newPair(t, "a")
	p.to.create("a")
	p.from.write("a", "source")
	wantError(t, "run", p.run(mirror.Options{}).exit(), "--adopt")
	if _, err := status.Read(t.Context(), p.to.c, name); !errors.Is(err, journal.ErrNoMirror) {
		t.Fatal("the rejected run left a journal:", err)
	}
	var once sync.Once
	racing := p.to.asTarget(t, func(key kmsg.Key, _ []byte) bool {
		if key == kmsg.IncrementalAlterConfigs {
			once.Do(func() { p.to.write("a", "before the fence") })
		}
		return true
	})
	wantError(t, "adopt", p.run(mirror.Options{Adopt: true, Target: racing}).exit(), "cannot be adopted")
	p.to.write("a", "after it")
	p.to.wantValues("adopt", "a", "before the fence", "after it")
}

func TestAdoptedTopicLacksWhatAGroupNeeds(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "0", "1", "2")
	p.from.commit("g", "a", 1)
	p.copyAll(mirror.Options{})
	p.promote()
	p.from.purge("a", 2)
	back := &pair{t, p.to, p.from}
	back.run(mirror.Options{Adopt: true})
	back.catchUp()
	back.wantRisk("M9", `group "g" needs records of a-0`)
	p.to.commit("g", "a", 2)
	must(t, back.switchOver())
}

func TestLaterConflictStopsNoOtherTopic(t *testing.T) {
	p := newPair(t, "a")
	p.run(mirror.Options{})
	p.catchUp()
	p.to.create("b")
	p.from.create("b")
	p.from.write("b", "1")
	p.from.transact("1", "a")
	_, err := p.tryCatchUp()
	wantError(t, "wait", err, "topic b exists on the target")
	p.wantSame("a")
	p.to.delete("b")
	p.await("the copy", func(s *journal.State) bool { return len(standby.Risks(s, "")) == 0 })
	p.catchUp()
	p.wantSame("b")
}

func TestDeletedSourceTopic(t *testing.T) {
	p := newPair(t, "a", "b")
	p.from.transact("1", "a", "b")
	p.run(mirror.Options{})
	p.catchUp()
	p.from.delete("a")
	p.from.transact("2", "b")
	p.catchUp()
	p.to.wantValues("M8", "a", "1")
	p.to.c.Flags = " -b standby"
	p.wantRisk("M8", "topic a was deleted on the source")
	p.wantRisk("the advice", "run: sekali mirror discard a -b standby")
	p.wantSwitchWaits(0, "topic a was deleted on the source")
	p.to.delete("a")
	p.promote()
	p.to.wantValues("M3", "b", "1", "2")
}

func TestRecreatedSourceTopic(t *testing.T) {
	p := newPair(t, "a", "b")
	p.from.write("a", "old")
	p.from.commit("g", "a", 1)
	p.copyAll(mirror.Options{})
	p.from.delete("a")
	p.from.create("a")
	p.from.write("a", "new", "newer")
	p.run(mirror.Options{})
	_, err := p.tryCatchUp()
	wantError(t, "M8", err, "created again")
	p.from.transact("both", "a", "b")
	p.awaitObstacle("wrote to the failed topic a")
	p.to.wantValues("M8", "a", "old")
	p.to.wantValues("M3", "b")
	p.wantRisk("M8", "topic a has failed")
	p.to.delete("a")
	p.catchUp()
	p.wantSame("a", "b")
	p.promote()
	p.to.wantOffset("M11", "g", "a", 0) // all records of the new topic are newer than the group
}

func TestDivergedSource(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "1")
	p.copyAll(mirror.Options{})
	// The mirror copies a batch and dies. The source loses that batch, and reaches the same end again.
	j, _, err := journal.Take(t.Context(), p.to.c, name, false)
	must(t, err)
	must(t, errors.Join(standby.Claim(t.Context(), p.to.c, j), appendAs(t.Context(), j, "a", 1, data(1, -1, -1, "lost"))))
	p.from.write("a", "other")
	p.run(mirror.Options{})
	_, err = p.tryCatchUp()
	wantError(t, "M8", err, "diverged")
	_, err = takeover.Promote(t.Context(), p.to.c, name, true)
	must(t, err)
	p.to.wantValues("M8", "a", "1", "lost")
	wantError(t, "a switch after an accepted risk", p.switchOver(), "cannot vouch")
}

func TestCompactedSource(t *testing.T) {
	t.Parallel()
	eager := []string{"cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0"}
	p := &pair{t, newSite(t, sekalitest.Set("log.cleaner.backoff.ms", "10"), sekalitest.Topic("kept", 1, eager...),
		sekalitest.Topic("late", 1, append(eager, "delete.retention.ms=0")...),
	), newSite(t, sekalitest.Set("log.cleaner.enable", "false"))}
	p.from.write("kept", "first")
	p.from.write("late", "first")
	p.copyAll(mirror.Options{})
	testkit.Eventually(t, "holes", func() bool {
		holes := 0
		for _, topic := range []string{"kept", "late"} {
			p.from.write(topic, "again")
			_, rest, _ := batch.Next(p.from.batches(topic))
			if second, _, err := batch.Next(rest); err == nil && second.BaseOffset() > 1 {
				holes++
			}
		}
		time.Sleep(interval)
		return holes == 2
	})
	m := p.run(mirror.Options{})
	var s *journal.State
	end := p.from.bounds("kept").End
	p.await("a cut or a failure", func(now *journal.State) bool {
		select {
		case <-m.done:
			t.Fatal("M6: a hole stops the mirror:", m.err)
		default:
			s = now
		}
		return s.Topics[0].Partitions[0].Limit == end || s.Topics[0].Failed != ""
	})
	if got := p.to.Records("kept"); got[len(got)-1].At.Offset != end-1 {
		t.Fatalf("M6: the copy has %v, and the source ends at %d: %s", got, end, s.Topics[0].Failed)
	}
	wantError(t, "M10", errors.New(s.Topics[1].Failed), "delete.retention.ms")
}

// wantDiscardAdvice checks that the status advises discarding a failed topic, and that a promotion does not.
func (p *pair) wantDiscardAdvice(topic string) {
	p.t.Helper()
	st, err := status.Read(p.t.Context(), p.to.c, name)
	must(p.t, err)
	wantError(p.t, "the status", errors.New(strings.Join(st.Problems, "\n")), "only while the source works; to see "+
		"what copying it anew would delete and keep, run: sekali mirror discard "+topic)
	plan, err := takeover.Promote(p.t.Context(), p.to.c, name, false)
	if said := fmt.Sprint(plan, err); err == nil || strings.Contains(said, "discard") {
		p.t.Error(said)
	}
}

func TestDiscardIsAdvisedOnlyWhileItHelps(t *testing.T) {
	p := newPair(t, "a", "b")
	p.copyAll(mirror.Options{})
	p.from.delete("a")
	p.from.delete("b")
	p.from.create("a")
	m := p.run(mirror.Options{})
	p.await("both risks", func(s *journal.State) bool { return len(standby.TopicRisks(s, "")) == 2 })
	m.stop()
	p.to.delete("a")
	p.wantRisk("M8", "on the source; its copy is gone")
	plan, err := takeover.Promote(t.Context(), p.to.c, name, true)
	st, unread := status.Read(t.Context(), p.to.c, name)
	must(t, errors.Join(err, unread))
	if said := fmt.Sprint(plan, st); len(plan.Risks) != 2 || strings.Contains(said, "discard") {
		t.Error(said)
	}
}
