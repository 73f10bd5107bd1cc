package pipeline

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/localcluster"
)

const (
	partitions = 6

	// Payments stay for their ids' window, and the ledger only until it is audited. This bounds a long run's disk space.
	ledgerRetention = 3 * time.Minute
	segmentBytes    = 64 << 20

	// patience is how long the ledger may stand still. It outlasts the locks of a killed worker, and their backoff.
	patience = 2 * time.Minute

	// lastKey is the key of the entry with which the suite ends each partition of the ledger.
	lastKey = "end"
)

// load is a worker, and what it is offered.
type load struct {
	jobs    int   // of DB.Work; 0: the transactional loop
	rate    int   // payments a second; 0: as many as the backlog allows
	backlog int64 // the producers pause at so many payments that are not booked; the next ones fall due meanwhile

	window time.Duration // of the message ids; 0: the payments have none
}

// pipeline is producers, a worker and an audit, with topics and a group of their own.
type pipeline struct {
	*site
	load
	payments, ledger, group string
	began                   time.Time

	checkout *checkout
	billing  *localcluster.Process
	audit    audit
	ended    atomic.Int32 // partitions that the audit has read up to lastKey
}

// run offers a load for as long as observe runs, and returns once the ledger is proven to have every payment. The
// waits of the payments that were booked after observe are its result.
func (s *site) run(ctx context.Context, l load, observe func(context.Context, *pipeline) error) (waits, error) {
	suffix := "-" + rand.Text()[:8]
	p := &pipeline{site: s, load: l, began: time.Now(),
		payments: paymentsPrefix + suffix, ledger: ledgerPrefix + suffix, group: billingUser + suffix}

	if err := p.create(ctx); err != nil {
		return nil, err
	}
	if err := p.operate(ctx, observe); err != nil {
		return nil, p.withLogs(err)
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return p.audit.takeWaits(), p.DeleteTopics(ctx, p.payments, p.ledger)
}

func keptFor(retention time.Duration) map[string]string {
	return map[string]string{
		"retention.ms":  fmt.Sprint(retention.Milliseconds()),
		"segment.bytes": fmt.Sprint(segmentBytes),
	}
}

func (p *pipeline) create(ctx context.Context) error {
	payments := keptFor(cmp.Or(p.window, time.Hour))
	if p.window > 0 {
		payments["sekali.dedup.window.ms"] = fmt.Sprint(p.window.Milliseconds())
	}

	err := errors.Join(p.CreateTopic(ctx, p.payments, partitions, payments),
		p.CreateTopic(ctx, p.ledger, partitions, keptFor(ledgerRetention)))
	if err != nil || p.jobs == 0 {
		return err
	}

	db, err := sekali.Connect(ctx, p.Addrs(), sekali.ConnectOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	return errors.Join(db.EnsureQueueWith(ctx, p.group, p.payments, sekali.QueueOptions{Ordered: true}), db.Close())
}

// operate starts the clients, and ends them. The first failure of any ends the context of observe.
func (p *pipeline) operate(ctx context.Context, observe func(context.Context, *pipeline) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer fail(nil)
	reader.Go(func() { fail(p.readLedger(ctx)) })

	var err error
	p.checkout, err = openCheckout(p.site, p.payments, p.window > 0, fail)
	if err != nil {
		return err
	}
	defer p.checkout.close()

	if err := p.startWorker(); err != nil {
		return err
	}
	defer func() { p.billing.Kill() }()

	// The first payments wait for logins and for the group.
	for range 4 * partitions {
		p.checkout.send(p.now())
	}
	if err := p.drain(ctx); err != nil {
		return err
	}

	offering, endOffer := context.WithCancel(ctx)
	var producer sync.WaitGroup
	producer.Go(func() { p.offer(offering) })
	err = observe(ctx, p)
	endOffer()
	producer.Wait()

	if err == nil {
		err = p.closeLedger(ctx)
	}
	return cmp.Or(context.Cause(ctx), err)
}

func (p *pipeline) now() time.Duration { return time.Since(p.began) }

func (p *pipeline) workerLog() string { return filepath.Join(p.Home, p.group+".log") }

func (p *pipeline) startWorker() error {
	flags := []string{"-certificate", keyStoreOf(p.Nodes[0]), "-password", p.password, "-group", p.group,
		"-payments", p.payments, "-ledger", p.ledger, "-jobs", fmt.Sprint(p.jobs)}

	started, err := localcluster.Launch(exec.Command(p.worker, slices.Concat(flags, p.secureAddrs)...), p.workerLog())
	if err == nil {
		p.billing = started
	}
	return err
}

// offer sends payments until ctx ends. At a fixed rate each is due by the schedule, however late it is sent.
func (p *pipeline) offer(ctx context.Context) {
	first := p.now()
	for n := time.Duration(0); ctx.Err() == nil; {
		now := p.now()
		due := now
		if p.rate > 0 {
			due = first + n*time.Second/time.Duration(p.rate)
		}

		if due > now || p.checkout.total-p.audit.booked.Load() >= p.backlog {
			time.Sleep(max(due-now, time.Millisecond))
			continue
		}

		p.checkout.send(due)
		n++
	}
}

// readLedger gives the committed entries to the audit, until that or ctx fails. An error of a fetch does not end it:
// the client tries again, and the audit notices whatever it skips.
func (p *pipeline) readLedger(ctx context.Context) error {
	client, err := p.client(auditUser, kgo.ConsumeTopics(p.ledger), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer client.Close()

	for ctx.Err() == nil {
		fetched := client.PollFetches(ctx)
		seen := p.now()

		for entry := range fetched.RecordsAll() {
			if string(entry.Key) == lastKey {
				p.ended.Add(1)
			} else if err := p.audit.book(entry.Value, seen); err != nil {
				return fmt.Errorf("offset %d of %s-%d: %w", entry.Offset, p.ledger, entry.Partition, err)
			}
		}
	}
	return ctx.Err()
}

// pass lets the pipeline run for a time.
func (p *pipeline) pass(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-p.billing.Done():
		return fmt.Errorf("the worker has ended by itself: %w", p.billing.Alive())
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// drain waits until every payment is booked.
func (p *pipeline) drain(ctx context.Context) error {
	booked, moved := p.audit.booked.Load(), time.Now()
	for booked < p.checkout.total && time.Since(moved) < patience {
		if err := p.pass(ctx, 10*time.Millisecond); err != nil {
			return err
		}
		if now := p.audit.booked.Load(); now > booked {
			booked, moved = now, time.Now()
		}
	}
	return p.audit.balance(&p.checkout.sent)
}

// closeLedger stops the worker after the last payment, and lets the audit read to the very end, where a second copy
// could still lie.
func (p *pipeline) closeLedger(ctx context.Context) error {
	if err := p.drain(ctx); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := errors.Join(p.checkout.flush(ctx), p.billing.Stop(syscall.SIGTERM, patience)); err != nil {
		return err
	}

	if err := p.markEnds(ctx); err != nil {
		return err
	}

	return p.Await(ctx, func() error {
		if p.ended.Load() < partitions {
			return errors.New("the audit has not reached the end of the ledger")
		}
		return p.audit.balance(&p.checkout.sent)
	})
}

// markEnds appends lastKey to each partition of the ledger.
func (p *pipeline) markEnds(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(p.Addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()

	var marks []*kgo.Record
	for partition := range int32(partitions) {
		marks = append(marks, &kgo.Record{Topic: p.ledger, Partition: partition, Key: []byte(lastKey)})
	}
	return client.ProduceSync(ctx, marks...).FirstErr()
}

// withLogs adds the ends of the logs to an error, since their files are about to be removed.
func (p *pipeline) withLogs(err error) error {
	logs := "the worker's log:\n" + localcluster.Tail(p.workerLog())
	for _, n := range p.Nodes {
		logs += fmt.Sprintf("\nthe log of node %d:\n%s", n.ID, n.Tail())
	}
	return fmt.Errorf("%w\n%s", err, logs)
}
