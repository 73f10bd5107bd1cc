// Command payouts pays orders from a queue through a bank that fails for a minute, while workers and nodes are killed,
// and checks that each is paid once. The three nodes, the workers and the bank all run in this process. The
// application is in worker.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"testing"
	"time"

	"sekali"
	"sekali/sekalitest"
)

const (
	nodes, workers = 3, 3
	ordersARound   = 100 // of which the first is for a closed account
)

func main() {
	outage := flag.Duration("outage", time.Minute, "how long the bank is down")
	if flag.Parse(); *outage < 0 || flag.NArg() > 0 {
		log.Fatal("usage: payouts [-outage DURATION]")
	}
	run(program{}, os.Stdout, *outage)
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
	bank    bank
	kill    [workers]func()
	orders  int
}

func run(t testing.TB, out io.Writer, outage time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*outage+2*time.Minute)
	defer cancel()
	d := &drill{t: t, ctx: ctx, out: out, bank: bank{transfers: map[string]string{}},
		cluster: sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("orders", nodes),
			sekalitest.Topic("paid", nodes), sekalitest.Set("group.share.min.record.lock.duration.ms", "1000"))}
	d.db = d.connect()
	defer func() { d.must(d.db.Close()) }()
	d.must(d.db.EnsureQueue(ctx, "payouts", "orders", map[string]string{ // the defaults would only take longer
		"sekali.share.backoff.ms":       fmt.Sprint(outage.Milliseconds() / 8),
		"sekali.share.backoff.max.ms":   fmt.Sprint(outage.Milliseconds() / 4),
		"share.record.lock.duration.ms": "3000",
	}))
	fmt.Fprintf(out, "The queue is at %s/console/group?id=payouts\n", d.cluster.URL())
	for i := range d.kill {
		d.kill[i] = d.startWorker()
		defer func() { d.kill[i]() }()
	}

	d.round(0)
	back := time.Now().Add(outage)
	d.bank.with(func() { d.bank.downUntil = back })
	fmt.Fprintf(out, "The bank is down for %v.\n", outage)
	d.round(1)
	time.Sleep(time.Until(back))
	d.say("The bank is back")
	d.round(2)
	d.drain()

	letters, err := d.db.Letters(ctx, "payouts", sekali.LetterOptions{Reason: errAccountClosed.Error()})
	d.must(err)
	d.say(fmt.Sprintf("The closed account is reopened, and %d letters are redriven", len(letters)))
	d.bank.with(func() { d.bank.reopened = true })
	d.must(d.db.Redrive(ctx, "payouts", letters...))
	d.drain()
	d.bank.with(d.audit)
}

func (d *drill) must(err error) {
	if d.t.Helper(); err != nil {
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
		if err := work(d.ctx, db, &d.bank); !errors.Is(err, sekali.ErrClosed) {
			d.t.Errorf("a worker has stopped: %v", err)
		}
	}()
	return func() {
		d.must(db.Close())
		<-ended
	}
}

// round sends orders, and kills a worker and a node while they are being paid.
func (d *drill) round(n int) {
	orders := make([]sekali.Record, ordersARound)
	for i := range orders {
		d.orders++
		orders[i] = sekali.Record{Key: fmt.Append(nil, "order-", d.orders), Value: fmt.Append(nil, "account-", i)}
	}
	orders[0].Value = []byte(closedAccount)
	_, err := d.db.Append(d.ctx, "orders", orders...)
	d.must(err)
	time.Sleep(2 * bankLatency)
	d.kill[n]()
	d.cluster.Kill(n + 1)
	d.kill[n] = d.startWorker()
	d.say(fmt.Sprintf("%d orders are sent; worker %d and node %[2]d are killed", d.orders, n+1))
	d.cluster.Restart(n + 1)
}

func (d *drill) describe() sekali.QueueInfo {
	q, err := d.db.DescribeQueue(d.ctx, "payouts")
	d.must(err)
	return q
}

func (d *drill) say(event string) {
	q := d.describe()
	fmt.Fprintf(d.out, "%s: locked %d, delayed %d, dead letters %d.\n", event, q.Locked, q.Delayed, q.Letters)
}

// drain waits until the queue is empty, and no transaction of a killed worker hides the output.
func (d *drill) drain() {
	for q := d.describe(); q.Depth != 0 || len(d.cluster.Records("paid"))+int(q.Letters) < d.orders; q = d.describe() {
		time.Sleep(100 * time.Millisecond)
	}
}

// audit compares the output with the bank's books.
func (d *drill) audit() {
	b, records, paid := &d.bank, d.cluster.Records("paid"), map[string]bool{}
	for _, r := range records {
		if b.transfers[string(r.Key)] == string(r.Value) {
			paid[string(r.Key)] = true
		}
	}
	fmt.Fprintf(d.out, "%d orders, %d transfers, %d records in paid. The bank refused %d calls and got %d repeats.\n",
		d.orders, len(b.transfers), len(records), b.refused, b.repeated)
	if len(paid) != d.orders || len(records) != d.orders || len(b.transfers) != d.orders {
		d.t.Fatalf("not every order was paid once")
	}
}
