// Command payouts books deposits and withdrawals from an ordered queue through a bank that fails for a minute, while
// workers and nodes are killed. It checks that each payment is booked once, and that each account ends as in a run in
// order. The three nodes, the workers and the bank all run in this process. The application is in worker.go.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"sekali"
	"sekali/sekalitest"
)

const (
	nodes, workers = 3, 3
	accounts       = 20
	paymentsARound = 5 // of each account
)

type options struct {
	outage    time.Duration
	unordered bool
}

func main() {
	var o options
	flag.DurationVar(&o.outage, "outage", time.Minute, "how long the bank is down")
	flag.BoolVar(&o.unordered, "unordered", false, "use a queue without order, to see the audit fail")
	flag.Parse()
	if o.outage < 0 || flag.NArg() > 0 {
		log.Fatal("usage: payouts [-outage DURATION] [-unordered]")
	}

	run(program{}, os.Stdout, o)
}

// program lets sekalitest run outside a test.
type program struct{ testing.TB }

func (program) Helper()                           {}
func (program) Cleanup(func())                    {}
func (program) Errorf(format string, args ...any) { log.Fatalf(format, args...) }
func (program) Fatalf(format string, args ...any) { log.Fatalf(format, args...) }

type drill struct {
	t       testing.TB
	ctx     context.Context
	out     io.Writer
	cluster *sekalitest.Broker
	db      *sekali.DB
	bank    *bank
	inOrder *reference
	amounts *rand.Rand
	kill    [workers]func()
}

func run(t testing.TB, out io.Writer, o options) {
	ctx, cancel := context.WithTimeout(context.Background(), 4*o.outage+2*time.Minute)
	defer cancel()

	d := &drill{t: t, ctx: ctx, out: out, bank: newBank(), inOrder: newReference(), amounts: rand.New(rand.NewPCG(1, 2))}
	d.cluster = sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("payments", nodes),
		sekalitest.Topic("booked", nodes), sekalitest.Set("group.share.min.record.lock.duration.ms", "1000"))
	d.db = d.connect()
	defer func() { d.must(d.db.Close()) }()

	d.must(d.db.EnsureQueueWith(ctx, "payouts", "payments", sekali.QueueOptions{
		Ordered: !o.unordered,
		Settings: map[string]string{ // the defaults would only take longer
			"sekali.share.backoff.ms":       fmt.Sprint(o.outage.Milliseconds() / 16),
			"sekali.share.backoff.max.ms":   fmt.Sprint(o.outage.Milliseconds() / 3),
			"share.record.lock.duration.ms": "3000",
		},
	}))
	fmt.Fprintf(out, "The queue is at %s/console/queue?id=payouts\n", d.cluster.URL())

	for i := range d.kill {
		d.kill[i] = d.startWorker()
		defer func() { d.kill[i]() }()
	}

	d.round(0)
	back := time.Now().Add(o.outage)
	d.bank.with(func() { d.bank.downUntil = back })
	fmt.Fprintf(out, "The bank is down for %v.\n", o.outage)

	d.round(1)
	time.Sleep(time.Until(back))
	d.say("The bank is back")

	d.round(2)
	d.thaw()
	d.audit()
}

func (d *drill) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("%v", err)
	}
}

func (d *drill) connect() *sekali.DB {
	db, err := sekali.Connect(d.ctx, d.cluster.Addrs(), sekali.ConnectOptions{Log: slog.New(slog.DiscardHandler)})
	d.must(err)
	return db
}

// startWorker returns a function that cuts the worker's connections, so that it can neither commit nor release.
func (d *drill) startWorker() (kill func()) {
	db, ended := d.connect(), make(chan struct{})
	go func() {
		defer close(ended)
		if err := work(d.ctx, db, d.bank); !errors.Is(err, sekali.ErrClosed) {
			d.t.Errorf("a worker has stopped: %v", err)
		}
	}()

	return func() {
		d.must(db.Close())
		<-ended
	}
}

// round sends payments, and kills a worker and a node while they are being booked.
func (d *drill) round(n int) {
	records := make([]sekali.Record, accounts*paymentsARound)
	for i := range records {
		account := fmt.Sprint("account-", i/paymentsARound)
		p := payment{ID: fmt.Sprint("payment-", d.inOrder.payments), Cents: d.amounts.Int64N(20_000) - 11_000}
		d.inOrder.book(account, p)

		value, err := json.Marshal(p)
		d.must(err)
		records[i] = sekali.Record{Key: []byte(account), Value: value}
	}
	_, err := d.db.Append(d.ctx, "payments", records...)
	d.must(err)

	time.Sleep(2 * bankLatency)
	d.kill[n]()
	d.cluster.Kill(n + 1)
	d.kill[n] = d.startWorker()
	d.say(fmt.Sprintf("%d payments are sent; worker %d and node %[2]d are killed", d.inOrder.payments, n+1))
	d.cluster.Restart(n + 1)
}

// thaw waits until only the frozen account is left, and then lets it go on.
func (d *drill) thaw() {
	frozen := len(d.inOrder.statements[frozenAccount])
	q := d.await(d.inOrder.payments-frozen, func(q sekali.QueueInfo) bool {
		return q.Letters > 0 && q.Depth == q.Held
	})
	for _, k := range q.WaitingKeys {
		fmt.Fprintf(d.out, "%d payments of %s wait behind its %s.\n", k.Behind, k.Key, k.State)
	}

	letters, err := d.db.Letters(d.ctx, "payouts", sekali.LetterOptions{Reason: errFrozen.Error()})
	d.must(err)
	d.say("The account is thawed, and what was given up is redriven")
	d.bank.with(func() { d.bank.thawed = true })
	d.must(d.db.Redrive(d.ctx, "payouts", letters...))
}

func (d *drill) audit() {
	d.await(d.inOrder.payments, func(q sekali.QueueInfo) bool { return q.Depth == 0 })
	output := d.cluster.Records("booked")

	d.bank.with(func() {
		summary, agrees := d.inOrder.audit(d.bank, output)
		fmt.Fprint(d.out, summary)
		if !agrees {
			d.t.Fatalf("the books differ from those of a run in order")
		}
	})
}

// await waits for a state of the queue, and until no transaction of a killed worker hides so many outputs.
func (d *drill) await(outputs int, holds func(sekali.QueueInfo) bool) sekali.QueueInfo {
	for {
		q := d.describe()
		if holds(q) && len(d.cluster.Records("booked")) >= outputs {
			return q
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (d *drill) describe() sekali.QueueInfo {
	q, err := d.db.DescribeQueue(d.ctx, "payouts")
	d.must(err)
	return q
}

func (d *drill) say(event string) {
	q := d.describe()
	fmt.Fprintf(d.out, "%s: locked %d, delayed %d, behind their keys %d, dead letters %d.\n",
		event, q.Locked, q.Delayed, q.Held, q.Letters)
}
