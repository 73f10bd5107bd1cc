package mirror

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/discard"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/sekalitest"
)

var journalTopic = target.JournalTopic(name)

// damages are the ways in which a reader meets a damaged batch.
var damages = map[string]func(batch.View) ([]byte, int16){
	"not served": func(batch.View) ([]byte, int16) { return nil, kerr.KafkaStorageError.Code },
	"repaired": func(v batch.View) ([]byte, int16) {
		return batch.AppendEmpty(nil, v.BaseOffset(), v.LastOffset(), 0), 0
	},
	"not noticed": func(v batch.View) ([]byte, int16) {
		v[len(v)-1] ^= 1
		return v, 0
	},
}

// damageJournal gives the pair a client of the target to which the entries from first to last are damaged.
func (p *pair) damageJournal(how string, first, last int64) {
	p.to.c = p.to.onFetch(journalTopic, func(_ string, v batch.View) ([]byte, int16) {
		if v.LastOffset() < first || v.BaseOffset() > last {
			return v, 0
		}
		return damages[how](v)
	}).target(p.to)
}

func (p *pair) promoteTorn(risk string) takeover.Plan {
	p.t.Helper()
	preview, err := takeover.Preview(p.t.Context(), p.to.c, name)
	must(p.t, err)
	plan, err := takeover.Promote(p.t.Context(), p.to.c, name, true)
	must(p.t, err)
	again, err := takeover.Promote(p.t.Context(), p.to.c, name, false)
	must(p.t, err)
	for _, got := range []takeover.Plan{preview, plan, again} {
		if !strings.Contains(strings.Join(got.Risks, "\n"), risk) || !slices.Equal(got.Topics, plan.Topics) {
			p.t.Fatalf("want the risk %q and the topics %q in %+v", risk, plan.Topics, got)
		}
	}
	return plan
}

func newCopiedPair(t *testing.T) (p *pair, end int64) {
	p = newPair(t, "a")
	p.from.transact("1", "a")
	p.from.commit("g", "a", 1)
	p.copyAll(mirror.Options{})
	j, s, err := journal.Take(t.Context(), p.to.c, name, false)
	must(t, err)
	must(t, j.Save(t.Context(), s))
	return p, j.End()
}

func TestDamagedStateGivesWayToAnEarlierOne(t *testing.T) {
	t.Parallel()
	for how := range damages {
		t.Run(how, func(t *testing.T) {
			p, end := newCopiedPair(t)
			p.damageJournal(how, end-1, end-1)
			p.wantRisk("M16", "stands in for the last one")
			if plan := p.promoteTorn("the journal is damaged"); plan.CutTime.IsZero() || len(plan.Risks) != 1 {
				t.Errorf("M16: the earlier cut was not used: %+v", plan)
			}
			p.to.write("a", "2")
			p.to.wantValues("M16", "a", "1", "2")
			p.to.wantOffset("M16", "g", "a", 1)
		})
	}
}

func TestMirrorGoesOnAfterADamagedState(t *testing.T) {
	p, end := newCopiedPair(t)
	p.damageJournal("not served", end-1, end-1)
	p.from.transact("2", "a")
	p.copyAll(mirror.Options{Target: p.to.c})
	p.promote()
	p.to.wantValues("M16", "a", "1", "2")
}

func TestPassingStorageErrorIsNoDamage(t *testing.T) {
	t.Parallel()
	p, _, _ := unfinishedCut(t)
	var reads atomic.Int32
	c := p.to.onFetch(journalTopic, func(_ string, v batch.View) ([]byte, int16) {
		if reads.Add(1) == 1 {
			return damages["not served"](v)
		}
		return v, 0
	}).target(p.to)
	if s, _, err := journal.NewReader(c, name).Latest(t.Context()); err != nil || s.Damage != "" || s.Cut == nil {
		t.Errorf("M16: %+v, %v", s, err)
	}
}

func TestJournalWithoutAnyState(t *testing.T) {
	p, end := newCopiedPair(t)
	p.damageJournal("repaired", 0, end-1)
	p.wantRisk("M16", "no state of it can be read")
	if plan := p.promoteTorn("no state"); !slices.Equal(plan.Topics, []string{"a"}) || len(plan.RemainingPositions) != 1 {
		t.Errorf("M16: %+v", plan)
	}
	p.to.write("a", "2")
	p.to.wantValues("M16", "a", "1", "2")
	p.to.wantOffset("M16", "g", "a", 1)
}

func TestShortenedJournalHasTwoStates(t *testing.T) {
	t.Parallel()
	p, j, s := unfinishedCut(t)
	s.Topics = nil
	for range 2 {
		_, err := j.Hold(t.Context(), []journal.Chunk{{Batches: data(0, -1, -1, strings.Repeat("x", 1<<17))}})
		must(t, errors.Join(err, j.Save(t.Context(), s), j.Shorten(t.Context())))
	}
	if b := p.to.bounds(journalTopic); b.End-b.Start != 3 {
		t.Errorf("M16: the journal has %+v, want two states and the entry between them", b)
	}
}

func TestPromotionWithoutItsHeldBatches(t *testing.T) {
	t.Parallel()
	for how := range damages {
		t.Run(how, func(t *testing.T) {
			p, _, s := unfinishedCut(t)
			held := s.Topics[0].Partitions[0].From
			p.damageJournal(how, held, held+1)
			if _, err := takeover.Promote(t.Context(), p.to.c, name, false); !errors.Is(err, takeover.ErrTorn) {
				t.Fatal("M16:", err)
			}
			p.promoteTorn("a-0 lacks offsets 1 to 3")
			p.to.write("a", "new")
			p.to.wantValues("M16", "a", "new")
			p.to.wantValues("M16", "b", "in")
		})
	}
}

// holdCommits holds one more transaction of a for each value, in an entry of its own, and returns the first entry.
func holdCommits(t *testing.T, j *journal.Writer, s *journal.State, values ...string) (first int64) {
	first, a := j.End(), &s.Topics[0].Partitions[0]
	for i, value := range values {
		batches := slices.Concat(data(a.Stored, 7, int32(2+i), value), commitMarker(a.Stored+1, 7))
		_, err := j.Hold(t.Context(), []journal.Chunk{{Topic: s.Topics[0].TargetID, Batches: batches}})
		must(t, err)
		a.Stored += 2
	}
	return first
}

func TestUnreadableCommitsBeyondTheCutAreKeptLater(t *testing.T) {
	t.Parallel()
	p, j, s := unfinishedCut(t)
	last := strings.Repeat("x", 1<<17) // enough to be worth shortening
	entry, mended := holdCommits(t, j, s, "damaged", last), p.to.c
	must(t, j.Save(t.Context(), s))
	p.damageJournal("repaired", entry, entry)
	preview, err := takeover.Preview(t.Context(), p.to.c, name)
	must(t, err)
	for _, plan := range []takeover.Plan{preview, p.promote()} {
		wantError(t, "M17", errors.New(strings.Join(plan.Notes, "\n")), "a-0, offsets 4 to 5")
	}
	p.to.wantValues("M17", preview.Overridden[0].KeptIn, "out")
	p.to.wantValues("M17", preview.Overridden[len(preview.Overridden)-1].KeptIn, last)
	p.to.c, mended.Flags = mended, " -b standby"
	st, err := status.Read(t.Context(), p.to.c, name)
	if err != nil || len(st.Problems) != 1 || !strings.HasSuffix(st.Problems[0], "mirror promote dr -b standby") {
		t.Errorf("M17: %q, %v", st.Problems, err)
	}
	preview, err = takeover.Preview(t.Context(), p.to.c, name)
	must(t, err)
	wantError(t, "M17", errors.New(strings.Join(preview.Notes, "\n")), "would keep a-0, offsets 2 to 6")
	p.to.wantValues("M17", p.promote().Overridden[0].KeptIn, "out", "damaged", last)
}

// unreadableHead is a stopped mirror of a topic that the source has deleted. Its journal holds two commits of it, and
// the entries up to the first, whose marker has the offset 3, are damaged.
func unreadableHead(t *testing.T) *pair {
	p, _ := newCopiedPair(t)
	m := p.run(p.withoutCuts())
	p.from.transact("damaged", "a")
	p.awaitStored("a")
	p.from.transact("readable", "a")
	p.awaitStored("a")
	m.stop()
	p.from.delete("a")
	j, s, err := journal.Take(t.Context(), p.to.c, name, false)
	must(t, err)
	s.Topics[0].Deleted = true
	must(t, errors.Join(standby.Claim(t.Context(), p.to.c, j), j.Save(t.Context(), s), j.Save(t.Context(), s)))
	first := s.Topics[0].Partitions[0].From
	p.damageJournal("repaired", first, first)
	return p
}

func TestUnreadableHeadOfADeletedTopic(t *testing.T) {
	p := unreadableHead(t)
	m := p.run(mirror.Options{Target: p.to.c})
	p.await("the loss", func(s *journal.State) bool { return s.Unkept != "" || s.Topics[0].Partitions[0].Stored == 3 })
	m.stop()
	p.wantRisk("M17", "a-0, offsets 3 to 3")
	var kept []string
	for _, topic := range p.to.keptTopics() {
		kept = append(kept, p.to.values(topic)...)
	}
	if !slices.Equal(kept, []string{"readable"}) {
		t.Errorf("M17: %q is kept", kept)
	}
	p.promoteTorn("a-0, offsets 3 to 3")
}

func TestDiscardKeepsHeldCommits(t *testing.T) {
	p := unreadableHead(t)
	job := discard.Job{Target: p.to.c}
	preview, err := job.Preview(t.Context(), "a")
	must(t, err)
	plan, err := job.Execute(t.Context(), "a")
	if err != nil || !strings.HasSuffix(plan.Unreadable, "a-0, offsets 3 to 3") || !reflect.DeepEqual(plan, preview) {
		t.Fatalf("M17: it did %+v, %v after a preview of %+v", plan, err, preview)
	}
	p.to.wantValues("M17", plan.Kept[len(plan.Kept)-1].KeptIn, "readable")
}

func TestDamageBehindTheLastStateIsNamed(t *testing.T) {
	t.Parallel()
	p, j, s := unfinishedCut(t)
	entry := holdCommits(t, j, s, "damaged", "later")
	_, err := j.Hold(t.Context(), []journal.Chunk{{Topic: s.Topics[1].TargetID, Batches: commitMarker(4, 7)}})
	must(t, err)
	p.damageJournal("repaired", entry, entry)
	p.to.wantValues("M17", p.promoteTorn("a-0, offsets 4 to 7").Overridden[1].KeptIn, "out")
}

func TestMirrorFetchesDamagedBatchesAgain(t *testing.T) {
	p, _ := newCopiedPair(t)
	m := p.run(p.withoutCuts())
	p.from.transact("2", "a")
	p.awaitStored("a")
	m.stop()
	s, _, err := journal.NewReader(p.to.c, name).Latest(t.Context())
	must(t, err)
	end := p.to.bounds(journalTopic).End
	p.to.c = p.to.onFetch(journalTopic, func(_ string, v batch.View) ([]byte, int16) {
		if v.BaseOffset() >= s.Topics[0].Partitions[0].From && v.BaseOffset() < end && v.Attrs().Codec() == batch.None {
			return damages["not served"](v)
		}
		return v, 0
	}).target(p.to)
	p.copyAll(mirror.Options{Target: p.to.c})
	p.wantSame("a")
	p.promote()
}

// A node of release 0.3.0 deletes a journal that has copies.
func TestCopiesWithoutAJournal(t *testing.T) {
	t.Parallel()
	for _, restarted := range []bool{false, true} {
		p := &pair{t, newSite(t, sekalitest.Topic("a", 1)), newSite(t)}
		j := &journal.Writer{Target: p.to.c.As(target.Owner{Name: name, Generation: 1})}
		must(t, j.Target.Create(t.Context(), []target.NewTopic{{Name: "a", Partitions: 1}})[0])
		must(t, appendAs(t.Context(), j, "a", 0, data(0, -1, -1, "1"), data(1, 7, 0, "open")))
		p.to.commit("g", "a", 1)
		if names, err := status.Names(t.Context(), p.to.c); err != nil || !slices.Equal(names, []string{name}) {
			t.Fatalf("M16: the mirrors are %q, %v", names, err)
		}
		if p.wantRisk("M16", "the journal is missing"); restarted {
			wantError(t, "run", p.run(mirror.Options{}).exit(), "--adopt")
		}
		if plan := p.promoteTorn("no cut"); !slices.Equal(plan.Topics, []string{"a"}) || plan.Partitions != 1 {
			t.Errorf("M16: %+v", plan)
		}
		p.to.write("a", "2")
		p.to.wantValues("M16", "a", "1", "2")
		p.to.wantOffset("M16", "g", "a", 1)
	}
}

func TestJournalStaysWithItsCopies(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		p := &pair{t, newSite(t, sekalitest.Topic("a", 1)), newSite(t, sekalitest.Nodes(nodes))}
		p.copyAll(mirror.Options{})
		deleted, _ := p.to.admin.DeleteTopics(t.Context(), journalTopic)
		trimmed, _ := p.to.admin.DeleteRecords(t.Context(), at(journalTopic, -1))
		altered, _ := p.to.admin.AlterTopicConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, journalTopic)
		for _, err := range []error{deleted.Error(), trimmed.Error(), altered[0].Err} {
			if !errors.Is(err, kerr.PolicyViolation) {
				t.Fatalf("M16: with %d nodes: %v", nodes, err)
			}
		}
		topics, err := p.to.c.Topics(t.Context())
		must(t, err)
		other := p.to.c.As(target.Owner{Name: "other", Generation: 1})
		if err := other.Delete(t.Context(), topics["a"].ID); !errors.Is(err, target.ErrFenced) {
			t.Fatal("M2: another mirror deletes the copy:", err)
		}
		deleted, err = p.to.admin.DeleteTopics(t.Context(), journalTopic, "a")
		must(t, errors.Join(err, deleted.Error()))
	}
}
