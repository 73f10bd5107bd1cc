package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/meta"
)

// hookedStore runs a function in place of Txn.
type hookedStore struct {
	meta.MetadataStore
	txn func(context.Context, []meta.Cond, []meta.Op) (meta.Outcome, error)
}

func (s hookedStore) Txn(ctx context.Context, conds []meta.Cond, ops []meta.Op) (meta.Outcome, error) {
	return s.txn(ctx, conds, ops)
}

func testWriter(store meta.MetadataStore) *writer {
	c := &counters{}
	return &writer{store: store, clock: clock.Real(), counters: c, hasLeader: func() bool { return true },
		applied: func(done *change) { c.count(done.events) }}
}

func elections(n int) []*change {
	changes, v := make([]*change, n), NewView(nil, 0)
	for i := range changes {
		changes[i] = v.put(fmt.Sprint("key", i), []byte("x"), "shared")
		changes[i].events = elected
	}
	return changes
}

func TestWriterBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := openStore(t)
		var sizes [][2]int
		w := testWriter(hookedStore{txn: func(ctx context.Context, c []meta.Cond, o []meta.Op) (meta.Outcome, error) {
			sizes = append(sizes, [2]int{len(c), len(o)})
			return store.Txn(ctx, c, o)
		}})
		res, err := w.commit(t.Context(), elections(1001))
		equal(t, "result", []any{res, err}, []any{result{rev: 3, applied: 1001}, nil})
		equal(t, "conditions and operations", sizes, [][2]int{{501, 500}, {501, 500}, {2, 1}})
	})
}

// A rival changes one key before each large transaction.
func TestConflictsDoNotStarveTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, rivals := openStore(t), 0
		w := testWriter(hookedStore{txn: func(ctx context.Context, c []meta.Cond, o []meta.Op) (meta.Outcome, error) {
			if len(o) > 100 {
				rivals++
				if _, err := store.Txn(ctx, nil, o[50:51]); err != nil {
					return meta.Outcome{}, err
				}
			}
			return store.Txn(ctx, c, o)
		}})
		res, err := w.commit(t.Context(), elections(500))
		if err != nil || rivals > 8 || res.applied != 500-rivals {
			t.Errorf("%d applied beside %d rivals: %v", res.applied, rivals, err)
		}
	})
}

func TestAttemptsAreShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testWriter(hookedStore{txn: func(ctx context.Context, _ []meta.Cond, _ []meta.Op) (meta.Outcome, error) {
			<-ctx.Done()
			return meta.Outcome{}, meta.ErrUnknown
		}})
		var took []int64
		for _, leader := range []bool{true, true, true, false, false, true} {
			w.hasLeader = func() bool { return leader }
			began := time.Now()
			if _, err := w.commit(t.Context(), elections(2)); !errors.Is(err, errTimeout) {
				t.Fatal(err)
			}
			took = append(took, time.Since(began).Milliseconds())
		}
		equal(t, "milliseconds", took, []int64{100, 200, 400, 800, 100, 100})

		landed := meta.Change{Rev: 1, Ops: []meta.Op{elections(1)[0].ops[0], {Key: "key1", Value: []byte("other")}}}
		for range 2 {
			w.resolve(NewView(new(meta.State).With(landed), 1))
		}
		equal(t, "elections counted", w.counters.stats().Elections, 1)
	})
}
