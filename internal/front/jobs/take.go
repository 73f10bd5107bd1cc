package jobs

import (
	"context"
	"errors"
	"time"

	"sekali/internal/front"
)

var errWantsFewer = errors.New("the worker wants fewer records than when it began to wait")

// take waits until the slots want records, and starts jobs.
func (w *worker) take() error {
	wanted, err := w.slots.await(w.taking)
	if err != nil {
		return err
	}

	o := front.TakeOptions{MaxRecords: wanted, Wait: callWait, Busy: w.busy}
	o.Admit = func() (undo func(), _ error) { // or a take that waits would get the records that returnReady gives back
		if 2*w.slots.wanted() < wanted {
			return nil, errWantsFewer
		}
		return func() {}, nil
	}
	if w.lastIn != nil { // package share tells why a last delivery runs alone
		w.running.Wait()
		o = front.TakeOptions{MaxRecords: 1, Partition: w.lastIn, Busy: w.busy}
		w.lastIn = nil
	}

	calling, cancel := context.WithTimeout(w.taking, 2*callWait)
	defer cancel()
	taken, err := w.Caller.Take(calling, w.Queue, w.Topic, o)
	if errors.Is(err, errWantsFewer) {
		return nil
	} else if err != nil {
		return err
	}
	w.lastIn = taken.LastWaitsIn

	var passesUntil time.Duration
	if w.Jobs == 1 && !taken.Last && taken.LastWaitsIn == nil { // otherwise the worker waits for its job to end
		passesUntil = w.Clock.Mono() + inheritFor
	}

	err = w.start(taken, passesUntil)
	if taken.Last {
		w.running.Wait()
	}
	return err
}

func (w *worker) busy() bool { return w.slots.anyUnfinished() }

// start makes a job of each record, which begins when it has a slot. With an error it has told the queue that they
// will not run.
func (w *worker) start(taken *front.Taken, passesUntil time.Duration) error {
	now := w.Clock.Mono()
	if err := w.taking.Err(); err != nil {
		w.Caller.Unsend(taken.Receipts...)
		return err
	}

	records, err := w.decode(taken)
	if err != nil {
		w.Caller.Excuse(taken.Receipts...) // other records go on while these stay locked
		return err
	}

	jobs, together := make([]*job, len(records)), new(watches)
	for i, record := range records {
		delivery := Delivery{record, taken.Receipts[i], taken.Lock}
		jobs[i] = &job{worker: w, Delivery: delivery, watches: together, taken: now, passesUntil: passesUntil}
	}

	w.running.Add(len(jobs))
	if w.slots.admit(jobs) {
		w.Clock.AfterFunc(min(slotWaitMax, taken.Lock/4), func() { go w.returnReady(now) })
	}

	if tooLarge := taken.Receipts[len(records):]; len(tooLarge) > 0 {
		w.slots.forbidExtra()
		w.Caller.Unsend(tooLarge...)
	}
	return nil
}

// decode returns the first records of a take: one for each slot, and further ones up to extraBytesMax. Compressed
// records show their size only here.
func (w *worker) decode(taken *front.Taken) (records []front.Stored, _ error) {
	for len(records) < min(len(taken.Receipts), w.Jobs) {
		page, err := taken.Page(len(records), extraBytesMax)
		if err != nil {
			return nil, err
		}
		records = append(records, page.Records...)
	}
	return records, nil
}

// returnReady gives back the records that were taken until then and have got no slot, for other workers to run.
func (w *worker) returnReady(until time.Duration) {
	late := w.slots.withdraw(until)
	if len(late) == 0 {
		return
	}

	w.slots.forbidExtra()
	w.slots.leave(late) // first, or the records of a partition that is down would keep the worker from all others
	w.abandon(late...)
	w.running.Add(-len(late))
}
