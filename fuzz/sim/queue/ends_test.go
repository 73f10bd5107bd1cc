package queue

import (
	"context"
	"time"

	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

// Events that a campaign must meet.
const (
	postponements    = "postponements"
	postponedLetters = "letters of postponed records"
	postponedWaits   = "deliveries behind a postponed record"
	pausedTakes      = "takes from a paused queue"
	lastDeliveries   = "last deliveries to a worker that tells its load"
)

// postponeFor is more than the first backoff and less than a lock. The next delivery is thus no earlier, whether or not
// the postponement arrives.
const postponeFor = 500 * ms

// postponeSome decides which jobs their worker will postpone. A session cannot do that.
func (w *world) postponeSome(jobs []job) {
	for i := range jobs {
		if j := &jobs[i]; j.receipt != "" && w.mishap(5) {
			j.postpones = true
			j.delay = postponeFor
		}
	}
}

// postponed notes an acknowledged postponement. One with a stale receipt is acknowledged too, so it has certainly
// taken effect only if the lock cannot have expired yet.
func (l *ledger) postponed(j job) {
	l.with(j.value, func(h *history) {
		if time.Since(h.asked[j.count]) < lockTime {
			l.run.count(postponements)
			h.postponed = append(h.postponed, j.count)
		}
	})
}

// checkGivenUp fails if the delivery with this count must not have led to a letter for its failure.
func (l *ledger) checkGivenUp(value string, count int) {
	l.with(value, func(h *history) {
		tries := count
		for _, postponed := range h.postponed {
			if postponed <= count {
				tries--
			}
		}

		if tries < count {
			l.run.count(postponedLetters)
		}
		if tries < l.limit {
			l.run.failf("%s is a dead letter after %d of %d deliveries, and %d postponed ones", value, tries, l.limit,
				count-tries)
		}

		if last, seen := h.jobs[count]; seen {
			l.checkLast(last)
		}
	})
}

// checkLast fails if a job that has turned out to be a last delivery could have cost other records theirs.
func (l *ledger) checkLast(j job) {
	tellsLoad := j.load != share.UnknownLoad
	if tellsLoad {
		l.run.count(lastDeliveries)
	}

	comesAlone := tellsLoad || l.limit > 2
	switch {
	case j.load == share.Busy:
		l.run.failf("the last delivery %v went to a busy worker", j)
	case comesAlone && j.others > 0:
		l.run.failf("the last delivery %v came with %d others", j, j.others)
	case tellsLoad && !j.last:
		l.run.failf("the last delivery %v was not announced as such", j)
	}
}

// pauseOnce pauses the queue for a while. The pause counts from when the coordinator has it, until the resumption is
// first asked for.
func (w *world) pauseOnce() {
	time.Sleep(w.upTo(6 * time.Second))
	w.setPaused(true)
	w.insist("await the pause", func(ctx context.Context, c client) error { return c.AwaitQueueSettings(ctx, queueName) })

	w.tracef("the queue is paused")
	w.ledger.pausedSince.Store(new(time.Now()))
	time.Sleep(w.upTo(2 * takeWait))

	w.ledger.pausedSince.Store(nil)
	w.tracef("the queue is being resumed")
	w.setPaused(false)
}

func (w *world) setPaused(paused bool) {
	w.insist("pause or resume the queue", func(ctx context.Context, c client) error {
		_, err := queueadmin.SetPaused(ctx, c.Caller, queueName, paused)
		return err
	})
}

// checkPause fails if a request that was both sent and answered during the pause got jobs.
func (l *ledger) checkPause(jobs []job, asked time.Time) {
	since := l.pausedSince.Load()
	if since == nil || !asked.After(*since) {
		return
	}

	l.run.count(pausedTakes)
	if len(jobs) > 0 {
		l.run.failf("%v are delivered while the queue is paused", jobs)
	}
}
