package workload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
)

// Queue is the share group whose worker writes one of Invoices for each of Orders.
const Queue = "billing"

// workLimit ends a step of the worker whose responses do not come.
const workLimit = 20 * time.Second

// worker is the one of docs/queues.md. After an error it takes its transactional id anew.
type worker struct {
	*Workload
	db     *sekali.DB
	writer *sekali.Writer
}

func (w *Workload) startWorker(ctx context.Context) error {
	db, err := sekali.Connect(ctx, w.addrs, sekali.ConnectOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	alive := w.alive
	w.clients.Go(func() {
		<-alive.Done()
		_ = db.Close() // that of a connection cannot fail
	})
	w.worker = &worker{Workload: w, db: db}
	w.loop("the queue's worker", w.worker.work)
	return nil
}

func (k *worker) work(int) (err error) {
	ctx, cancel := context.WithTimeout(k.alive, workLimit)
	defer cancel()
	if k.writer == nil {
		if k.writer, err = k.db.Writer(ctx, Queue+"-1"); err != nil {
			return err
		}
	}
	jobs, err := k.db.Take(ctx, Queue, Orders, sekali.TakeOptions{MaxRecords: 100, Wait: backoff})
	if err != nil || len(jobs) == 0 {
		return err
	}
	invoices := make([]*kgo.Record, len(jobs))
	for i, job := range jobs {
		invoices[i] = &kgo.Record{Topic: Invoices, Key: fmt.Appendf(nil, "invoice for %s", job.Key), Value: job.Key}
	}
	k.history.send(invoices)
	err = k.writer.Transact(ctx, func(tx *sekali.Tx) error { return bill(ctx, tx, jobs, invoices) })
	if err == nil {
		k.history.acknowledge(invoices...)
	} else {
		k.writer = nil
	}
	if err == nil || errors.Is(err, sekali.ErrUnknownOutcome) {
		k.history.mu.Lock()
		defer k.history.mu.Unlock()
		for _, job := range jobs {
			k.history.invoiced[string(job.Key)] = true
		}
	}
	return err
}

// bill claims the jobs and appends their invoices, whose offsets it fills in.
func bill(ctx context.Context, tx *sekali.Tx, jobs []sekali.Delivery, invoices []*kgo.Record) error {
	receipts, records := make([]sekali.Receipt, len(jobs)), make([]sekali.Record, len(jobs))
	for i, job := range jobs {
		receipts[i], records[i] = job.Receipt, sekali.Record{Key: invoices[i].Key, Value: invoices[i].Value}
	}
	if err := tx.Accept(ctx, receipts...); err != nil {
		return err
	}
	results, err := tx.Append(ctx, Invoices, records...)
	for i, r := range results {
		invoices[i].Offset = r.Offset
	}
	return err
}

// catchUp works until every acknowledged order has its invoice, or the clients are aborted. k may be nil.
func (k *worker) catchUp() error {
	for err := error(nil); k != nil; {
		order := k.history.unbilled()
		switch {
		case order == "" && err == nil:
			return nil
		case k.alive.Err() != nil:
			return errors.Join(fmt.Errorf("the queue does not deliver %q", order), err)
		case err != nil:
			time.Sleep(backoff)
		}
		err = k.work(0)
	}
	return nil
}

// unbilled returns an acknowledged order without an invoice, or "".
func (h *history) unbilled() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name, at := range h.acked {
		if at.partition.topic == Orders && !h.invoiced[name] {
			return name
		}
	}
	return ""
}
