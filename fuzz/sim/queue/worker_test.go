package queue

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/twophase"
)

const takeWait = 2 * time.Second

var errAbort = errors.New("the work failed")

// verdict is an acknowledgement, with the protocol's number.
type verdict int8

const (
	accept verdict = iota + 1
	release
	reject
	renew

	postpone = verdict(front.Postpone)
)

func (v verdict) String() string {
	if v == postpone {
		return "postpone"
	}
	return []string{"gap", "accept", "release", "reject", "renew"}[v]
}

// A worker is one life of a client of some front end. It ends at an error other than errAbort and front.ErrLockLost.
type worker interface {
	take(ctx context.Context, most int) ([]job, error)
	acknowledge(ctx context.Context, j job, v verdict) error
	// commit writes the outputs of the jobs and claims them, in one transaction.
	commit(ctx context.Context, jobs []job, by string) error
	close()
}

var frontEnds = []string{"Go", "prepared", "HTTP", "session"}

func (w *world) startWorkers() {
	database := new(twophase.Token)
	for i, hire := range []func(context.Context, client) (worker, error){
		func(ctx context.Context, c client) (worker, error) {
			writer, err := c.Writer(ctx, "go", txnTimeout)
			return &goWorker{c, writer.Transact, nil}, err
		},
		func(ctx context.Context, c client) (worker, error) {
			writer, err := c.Recover(ctx, "prepared", txnTimeout,
				func(context.Context) (twophase.Token, error) { return *database, nil })
			return &goWorker{c, writer.Transact, database}, err
		},
		newHTTPWorker, newSessionWorker,
	} {
		w.running.Go(func() {
			for sleep(w.ctx, w.upTo(500*ms)) {
				if c, ok := w.connect(); ok {
					w.tracef("%s on node %d ends: %v", frontEnds[i], c.p.id, w.employ(frontEnds[i], c, hire))
				}
			}
		})
	}
}

// employ lets a worker work until it fails.
func (w *world) employ(name string, c client, hire func(context.Context, client) (worker, error)) error {
	var k worker
	err := c.p.call(func(ctx context.Context) (err error) {
		k, err = hire(ctx, c)
		return err
	})
	defer k.close()
	for err == nil && sleep(w.ctx, w.upTo(100*ms)) {
		var jobs []job
		asked := time.Now()
		err = c.p.call(func(ctx context.Context) (err error) {
			jobs, err = k.take(ctx, 1+w.intN(4))
			return err
		})
		if err == nil {
			w.ledger.checkPause(jobs, asked)
		}
		if err == nil && len(jobs) > 0 {
			w.tracef("%s takes %v", name, jobs)
			w.postponeSome(jobs)
			for _, j := range jobs {
				j.others = len(jobs) - 1
				w.ledger.delivered(j, asked)
			}
			err = w.work(name, c.p, k, jobs)
		}
	}
	return err
}

func (w *world) work(name string, p *process, k worker, jobs []job) error {
	acknowledge := func(j job, v verdict) {
		if v == accept {
			w.ledger.ending(j)
		}
		err := p.call(func(ctx context.Context) error { return k.acknowledge(ctx, j, v) })
		if w.tracef("%s: %v %v: %v", name, v, j, err); err == nil && v == accept {
			w.ledger.finished(j)
		} else if err == nil && v == reject {
			w.ledger.rejected(j)
		} else if err == nil && v == postpone {
			w.ledger.postponed(j)
		}
	}
	w.stall()
	var payments []job
	for _, j := range jobs {
		if j.postpones {
			acknowledge(j, postpone)
		} else if v := map[string]verdict{poison: release, invalid: reject, noOutput: accept}[kindOf(j.value)]; v != 0 {
			acknowledge(j, v)
		} else if kindOf(j.value) == outage && j.count <= w.limit {
			acknowledge(j, release)
		} else if payments = append(payments, j); w.oneIn(10) {
			acknowledge(j, renew)
		}
	}
	if len(payments) == 0 {
		return nil
	}
	if c, ok := w.connect(); ok && payments[0].receipt != "" && w.mishap(6) {
		// A receipt is only a string, so a second transaction may try to use it.
		w.running.Go(func() { _ = w.commit("rival", c.p, &goWorker{c, c.Transact, nil}, payments) })
	} else if ok && payments[0].receipt != "" && w.mishap(3) {
		w.try(c, payments)
	}
	err := w.commit(name, p, k, payments)
	if err != nil && !errors.Is(err, errAbort) && !errors.Is(err, front.ErrLockLost) {
		return err
	}
	for _, j := range payments {
		if err != nil || j.receipt == "" {
			acknowledge(j, release)
		}
	}
	return nil
}

func (w *world) commit(name string, p *process, k worker, jobs []job) error {
	err := p.call(func(ctx context.Context) error { return k.commit(ctx, jobs, name) })
	if w.tracef("%s: commit %v: %v", name, jobs, err); err == nil {
		w.count(commitsBy + name)
		w.ledger.committed(jobs, name)
	} else if errors.Is(err, front.ErrLockLost) {
		w.ledger.refused(jobs, name)
	}
	return err
}

func (w *world) mishap(oneIn int) bool { return !w.calm.Load() && w.oneIn(oneIn) }

// stall sometimes pauses a worker until about the end of its locks, or past it.
func (w *world) stall() {
	if w.mishap(7) {
		sleep(w.ctx, lockTime-30*ms+w.upTo([]time.Duration{30 * ms, lockTime}[w.intN(2)]))
	}
}

// goWorker uses the client behind the Go API.
type goWorker struct {
	client
	transact func(context.Context, func(*front.Tx) error) error
	database *twophase.Token // if set, transactions are prepared, and storing the token commits them
}

func (k *goWorker) close() {}

func (k *goWorker) take(ctx context.Context, most int) (jobs []job, _ error) {
	o, load := front.TakeOptions{MaxRecords: most, Wait: takeWait}, share.UnknownLoad
	if k.database == nil { // as DB.Work does
		load = []share.Load{share.Busy, share.Idle, share.Idle}[k.p.w.intN(3)]
		o.Busy = func() bool { return load == share.Busy }
	}

	got, err := k.Take(ctx, queueName, input, o)
	if err != nil {
		return nil, err
	}
	page, err := got.Page(0, 0)
	for i, r := range page.Records {
		receipt := got.Receipts[i]
		jobs = append(jobs, job{value: string(r.Value), partition: r.At.Partition, offset: r.At.Offset,
			count: int(receipt.Count), receipt: receipt.String(), load: load, last: got.Last})
		if kindOf(jobs[i].value) == outage && jobs[i].count <= k.p.w.limit {
			jobs[i].delay = 700 * ms // more than the first backoff, and less than a lock
		}
	}
	return jobs, err
}

func (k *goWorker) acknowledge(ctx context.Context, j job, v verdict) error {
	if j.delay > 0 && (v == release || v == postpone) {
		return k.Settle(ctx, front.Verdict{Ack: front.Ack(v), Delay: &j.delay}, front.ParseReceipt(j.receipt))
	}
	return k.Acknowledge(ctx, front.Ack(v), front.ParseReceipt(j.receipt))
}

func (k *goWorker) commit(ctx context.Context, jobs []job, by string) error {
	w := k.p.w
	return k.transact(ctx, func(tx *front.Tx) error {
		var records []front.Record
		for _, j := range jobs {
			records = append(records, front.Record{Value: []byte(outputOf(j, by))})
		}
		if _, err := tx.Append(ctx, output, records, front.AppendOptions{}); err != nil {
			return err
		}
		for _, j := range jobs {
			_ = tx.Accept(ctx, front.ParseReceipt(j.receipt)) // a careless worker must be safe too
		}
		if w.stall(); w.mishap(8) {
			return errAbort
		}
		if k.database == nil {
			w.ledger.ending(jobs...)
			return nil
		}
		token, err := tx.Prepare(ctx)
		if w.stall(); err != nil {
			return err
		}
		if k.p.dead() || w.mishap(6) {
			return fmt.Errorf("before the database commits: %w", net.ErrClosed)
		}
		w.ledger.ending(jobs...)
		*k.database = token
		if w.ledger.committed(jobs, by); w.mishap(6) {
			return fmt.Errorf("after the database has committed: %w", net.ErrClosed)
		}
		return nil
	})
}
