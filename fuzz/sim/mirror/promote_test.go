package mirror

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit/slow"
)

func data(offset, producer int64, sequence int32, value string) []byte {
	b, attrs, epoch := batch.Builder{BaseTime: time.Now().UnixMilli()}, batch.AttrTransactional, int16(0)
	if b.Add(batch.Record{Value: []byte(value)}); producer < 0 {
		attrs, epoch = 0, -1
	}
	v := b.Done(attrs, producer, epoch, sequence)
	v.Stamp(offset, 0)
	return v
}

func commitMarker(offset, producer int64) []byte {
	return target.AppendEnd(nil, offset, target.Transaction{ProducerID: producer}, true, time.Now().UnixMilli())
}

func appendAs(ctx context.Context, j *journal.Writer, topic string, end int64, batches ...[]byte) error {
	a := target.Append{Partition: target.Partition{Topic: topic}, End: end, Batches: slices.Concat(batches...)}
	return j.Target.Append(ctx, []target.Append{a})[0].Err
}

// unfinishedCut is the target of a mirror that died right after it recorded a cut. Producer 7 has committed "in" to a
// and b, with the marker in b above the cut. Its next transaction, "out", is not in the cut, nor is that of producer 8.
func unfinishedCut(t *testing.T) (*pair, *journal.Writer, *journal.State) {
	p, ctx := &pair{t: t, to: newSite(t)}, t.Context()
	j, s, err := journal.Take(ctx, p.to.c, name, true)
	must(t, err)
	errs := j.Target.Create(ctx, []target.NewTopic{{Name: "a", Partitions: 1}, {Name: "b", Partitions: 1}})
	must(t, errors.Join(errs...))
	topics, err := p.to.c.Topics(ctx)
	must(t, errors.Join(err, j.Save(ctx, s)))
	must(t, appendAs(ctx, j, "a", 0, data(0, 7, 0, "in")))
	must(t, appendAs(ctx, j, "b", 0, data(0, 7, 0, "in"), data(1, 8, 0, "prepared")))
	from, err := j.Hold(ctx, []journal.Chunk{
		{Topic: topics["a"].ID, Batches: slices.Concat(commitMarker(1, 7), data(2, 7, 1, "out"), commitMarker(3, 7))},
		{Topic: topics["b"].ID, Batches: slices.Concat(commitMarker(2, 7), data(3, 7, 1, "out"))},
	})
	s.Topics = []journal.Topic{
		{Name: "a", TargetID: topics["a"].ID, Partitions: []journal.Partition{{End: 1, Stored: 4, From: from, Limit: 2}}},
		{Name: "b", TargetID: topics["b"].ID, Partitions: []journal.Partition{
			{End: 2, Stored: 4, From: from, Limit: 1, Commit: []int64{7}},
		}},
	}
	s.Cut = &journal.Cut{Time: time.Now(), After: 1, Transactions: []journal.Transaction{
		{ID: "seven", ProducerID: 7, Commit: true}, {ID: "eight", ProducerID: 8, Token: "8:0"},
	}}
	s.Offsets = []journal.Offset{{Group: []byte("g"), Topic: "a", Offset: 1}}
	must(t, errors.Join(err, j.Save(ctx, s)))
	return p, j, s
}

func TestPreviewIsWhatHappens(t *testing.T) {
	t.Parallel()
	p, old, _ := unfinishedCut(t)
	preview, err := takeover.Preview(t.Context(), p.to.c, name)
	want := []takeover.Transaction{
		{ID: "eight", ProducerID: 8, Prepared: true, Token: "8:0", Partitions: []string{"b-0"}},
		{ID: "seven", ProducerID: 7, Commit: true, Partitions: []string{"b-0"}},
		{ID: "seven", ProducerID: 7, Partitions: []string{"a-0"}},
	}
	if err != nil || !reflect.DeepEqual(preview.Transactions, want) {
		t.Fatalf("%+v, %v", preview, err)
	}
	must(t, appendAs(t.Context(), old, "a", 1, commitMarker(1, 7))) // the preview has neither written nor fenced
	if plan := p.promote(); !reflect.DeepEqual(plan, preview) {
		t.Fatalf("the promotion did %+v after a preview of %+v", plan, preview)
	}
}

func TestPromotionStopsAfterEveryWrite(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for writes, last := 0, false; !last && !t.Failed(); writes++ {
		last = true
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			p, old, s := unfinishedCut(t)
			p.to.commit("g", "b", 1) // by a reader of the standby
			ctx, die := context.WithCancel(t.Context())
			defer die()
			_, err := takeover.Promote(ctx, p.to.asTarget(t, dieAfter(writes, die)), name, false)
			if last = ctx.Err() == nil; last {
				must(t, err)
			}
			if writes > 0 && !errors.Is(old.Save(t.Context(), s), target.ErrFenced) {
				t.Fatal("M2: the mirror can write during its promotion")
			}
			topics, err := p.to.c.Topics(t.Context())
			must(t, err)
			want, offset := []string{"in"}, int64(1)
			if topics["a"].Owner.Name == "" { // clients start as soon as they can
				p.to.wantOffset("M11", "g", "a", offset)
				want, offset = append(want, "new"), 3
				p.to.transact("new", "a", "b")
				p.to.commit("g", "a", offset)
			}
			plan, err := takeover.Promote(t.Context(), p.to.c, name, false)
			if err != nil {
				t.Fatal("M12: the repeat fails:", err)
			}
			p.to.wantOffset("M12", "g", "a", offset)
			p.to.wantOffset("M11", "g", "b", -1)
			p.to.write("b", "last")
			p.to.wantValues("M3", "a", want...)
			p.to.wantValues("M3", "b", append(want, "last")...)
			p.to.wantForgotten(7)
			p.to.wantValues("M17", plan.Overridden[0].KeptIn, "out")
		})
	}
}

func (s *site) wantForgotten(producer int64) {
	all, err := s.admin.DescribeProducers(s.t.Context(), at("a", 0).TopicsSet())
	must(s.t, err)
	if _, known := all["a"].Partitions[0].ActiveProducers[producer]; known {
		s.t.Fatal("M7: a new producer with this id could pass for the source's")
	}
}

func TestBackupAheadOfItsJournal(t *testing.T) {
	t.Parallel()
	p, j, _ := unfinishedCut(t)
	must(t, appendAs(t.Context(), j, "b", 2, commitMarker(2, 7), data(3, 7, 1, "out")))
	p.wantRisk("M3", "b-0 is ahead of the journal")
	_, err := takeover.Promote(t.Context(), p.to.c, name, true)
	must(t, err)
	p.to.wantValues("M3", "b", "in")
}

func TestPlainRecordsAheadOfTheJournal(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]struct {
		logged, cleared int64
		torn            bool
	}{"no transactions": {}, "cleared": {9, 3, false}, "not cleared": {9, 2, true}} {
		t.Run(what, func(t *testing.T) {
			p, j, s := unfinishedCut(t)
			b := &s.Topics[1].Partitions[0]
			s.Cut.Logged, b.Cleared, b.Stored = c.logged, c.cleared, b.End
			must(t, errors.Join(j.Save(t.Context(), s), appendAs(t.Context(), j, "b", 2, data(2, -1, -1, "receipt"))))
			if c.torn {
				p.wantRisk("M3", "b-0 is ahead of the journal: it has plain records")
			}
			_, err := takeover.Promote(t.Context(), p.to.c, name, c.torn)
			must(t, err)
			p.to.wantValues("M3", "b", "in", "receipt")
		})
	}
}

func TestCutOfRelease030(t *testing.T) {
	t.Parallel()
	for what, commitBeyond := range map[string]bool{"a commit beyond it": true, "none": false} {
		t.Run(what, func(t *testing.T) {
			p, j, s := unfinishedCut(t)
			s.Cut.Legacy, s.Topics[0].Partitions[0].Limit, s.Topics[1].Partitions[0].Limit = true, 4, 3
			s.Topics[1].Partitions[0].Commit = nil
			must(t, j.Save(t.Context(), s))
			if commitBeyond {
				holdCommits(t, j, s, "left out") // behind the last state
				p.wantRisk("M15", "the commits that it leaves out, as in a-0")
				must(t, j.Save(t.Context(), s)) // the refusal has not fenced the mirror
			}
			preview, err := takeover.Preview(t.Context(), p.to.c, name)
			must(t, err)
			plan, err := takeover.Promote(t.Context(), p.to.c, name, commitBeyond)
			must(t, err)
			for _, got := range []takeover.Plan{preview, plan, p.promote()} {
				if !slices.Equal(got.Notes, []string{standby.LegacyNote}) || len(got.Risks) > 0 != commitBeyond {
					t.Errorf("M15: %+v", got)
				}
			}
		})
	}
}

func TestBackupBehindItsJournal(t *testing.T) {
	t.Parallel()
	p, j, s := unfinishedCut(t)
	s.Topics[0].Partitions[0], s.Offsets[0].Offset = journal.Partition{End: 9, Stored: 9, Limit: 9}, 9
	must(t, j.Save(t.Context(), s))
	p.wantRisk("M3", "a-0 lacks records of the cut")
	_, err := takeover.Promote(t.Context(), p.to.c, name, true)
	must(t, err)
	p.to.wantOffset("M11", "g", "a", 1)
}

func TestCopyDeletedBeforeThePromotion(t *testing.T) {
	t.Parallel()
	p, _, _ := unfinishedCut(t)
	must(t, p.to.DB().DeleteTopic(t.Context(), "a"))
	p.wantRisk("M3", "the copy of topic a was deleted")
}
