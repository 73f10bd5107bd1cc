package dates

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

// abortedLog has no record, and offsets of 1 KiB each. A fetch takes 20 ms.
type abortedLog struct {
	end int64

	mu      sync.Mutex
	failAt  int64 // the first fetch from this offset on fails; 0: none does
	fetched int64 // offsets
}

func (l *abortedLog) Lend(_ context.Context, from front.Position, o front.ReadOptions,
	_ front.Borrower) (front.Page, error) {
	time.Sleep(20 * time.Millisecond)
	l.mu.Lock()
	defer l.mu.Unlock()

	page := front.Page{Next: from, End: l.end}
	if l.failAt > 0 && from.Offset >= l.failAt {
		l.failAt = 0
		return page, errors.New("the leader is gone")
	}

	page.Next.Offset = min(from.Offset+int64(o.MaxBytes>>10), l.end)
	l.fetched += page.Next.Offset - from.Offset
	return page, nil
}

func TestASearchGoesOnWhereItFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &abortedLog{end: 160_000, failAt: 80_000}
		r := New(log, clock.Real())
		date := func() Ask {
			asks := []Ask{{End: log.end}}
			r.Date(t.Context(), asks, 1)
			return asks[0]
		}

		if got := date(); !got.Searching {
			t.Errorf("the search has not finished, but the answer is %+v", got)
		}
		time.Sleep(2 * retryAfter)
		date()
		time.Sleep(5 * time.Second)

		if got := date(); got.Searching || got.SeenMs != 0 {
			t.Errorf("there is no record, but the answer is %+v", got)
		}
		log.mu.Lock()
		defer log.mu.Unlock()
		if log.fetched != log.end {
			t.Errorf("%d offsets were fetched, of %d", log.fetched, log.end)
		}
	})
}

func TestLongSearchesLeaveTurnsForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &abortedLog{end: 500_000}
		r := New(log, clock.Real())

		long := make([]Ask, readsAtOnce)
		for i := range long {
			long[i] = Ask{Place: Place{Partition: int32(i)}, End: log.end}
		}
		r.Date(t.Context(), long, len(long))

		marker := []Ask{{Place: Place{Offset: log.end - 1}, End: log.end}}
		r.Date(t.Context(), marker, 1)
		if got := marker[0]; got.Searching || got.SeenMs != 0 {
			t.Errorf("only a marker follows, but the answer is %+v", got)
		}
		time.Sleep(time.Minute) // the long ones end
	})
}

// scheduledLog is an abortedLog in which each fetch finds a record that is not due.
type scheduledLog struct{ abortedLog }

func (l *scheduledLog) Lend(ctx context.Context, from front.Position, o front.ReadOptions,
	to front.Borrower) (front.Page, error) {
	to.Take(&front.Lent{Offset: from.Offset})
	return l.abortedLog.Lend(ctx, from, o, to)
}

func TestASearchThroughScheduledRecordsIsUnfinishedAndThenEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, due := &scheduledLog{abortedLog{end: 160_000}}, time.Now().Add(time.Hour).UnixMilli()
		r := NewDue(log, clock.Real(), func(*front.Lent) int64 { return due })

		for _, searching := range []bool{true, false} {
			asks := []Ask{{End: log.end}}
			r.Date(t.Context(), asks, 1)
			if got := asks[0]; got.Searching != searching || got.Ms != due {
				t.Errorf("the answer is %+v, want Searching %v", got, searching)
			}
			time.Sleep(5 * time.Second)
		}
	})
}

func TestWhatCannotBeReadStaysDueWhenAScheduledRecordBeforeItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, began := &damagedLog{}, time.Now()
		r := NewDue(log, clock.Real(), func(*front.Lent) int64 { return began.Add(time.Minute).UnixMilli() })

		for range 10 {
			asks := []Ask{{End: 2}}
			r.Date(t.Context(), asks, 1)
			if got := asks[0]; got.Ms != began.UnixMilli() || got.At != 1 {
				t.Fatalf("after %v the answer is %+v", time.Since(began), got)
			}
			time.Sleep(10 * time.Second)
		}
	})
}

// damagedLog has one record, and one behind it that cannot be read.
type damagedLog struct{}

func (damagedLog) Lend(_ context.Context, from front.Position, _ front.ReadOptions,
	to front.Borrower) (front.Page, error) {
	if from.Offset > 0 {
		return front.Page{Next: from}, errors.New("the batch is damaged")
	}

	to.Take(&front.Lent{})
	return front.Page{Next: front.Position{Offset: 1}, End: 2}, nil
}
