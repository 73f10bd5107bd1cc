// Command demo sends the same payments with and without idempotence over a link that loses acknowledgements, prints
// what the broker has stored, and serves the console until it is interrupted. Run it with make demo.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"sekali/sekalitest"
)

const (
	payments  = 200 // before the counts are first printed
	loseEvery = 10
	pace      = 100 * time.Millisecond
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	d := start(program{}, os.Stdout)
	fmt.Printf("Two producers send the same %d payments of 1.00 each, one with idempotence and one without.\n"+
		"The link loses every %dth acknowledgement, so both send that payment again. This takes %v.\n\n"+
		"Watch them at %s\n\n", payments, loseEvery, payments*pace, d.consoleURL())

	tick := time.Tick(pace)
	for {
		select {
		case <-ctx.Done():
			fmt.Print("\n\nIn all:\n\n")
			d.report()
			return
		case <-tick:
		}

		d.pay()
		if d.sent == payments {
			d.report()
			fmt.Printf("\nThe producers go on, and the console stays open at %s\nCtrl-C ends the demo.\n", d.consoleURL())
		}
	}
}

// program lets sekalitest run outside a test. Nothing needs cleaning up: all of the broker is in this process's memory.
type program struct{ testing.TB }

func (program) Helper()        {}
func (program) Cleanup(func()) {}

func (p program) Errorf(format string, args ...any) { p.Fatalf(format, args...) }

func (program) Fatalf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "demo: "+format+"\n", args...)
	os.Exit(1)
}

type demo struct {
	t         testing.TB
	out       io.Writer
	broker    *sekalitest.Broker
	producers []*producer
	sent      int // payments of each producer
}

func start(t testing.TB, out io.Writer) *demo {
	const plain, idempotent = "without-idempotence", "with-idempotence"
	b := sekalitest.Start(t, sekalitest.Topic(plain, 1), sekalitest.Topic(idempotent, 1),
		sekalitest.Set("sekali.client.metrics.interval.ms", "2000"))
	return &demo{t: t, out: out, broker: b,
		producers: []*producer{newProducer(t, b.Addrs(), plain, false), newProducer(t, b.Addrs(), idempotent, true)}}
}

func (d *demo) consoleURL() string { return d.broker.URL() + "/console/producers" }

// pay sends the next payment with each producer in turn.
func (d *demo) pay() {
	d.sent++
	for _, p := range d.producers {
		if d.sent%loseEvery == 0 {
			d.broker.LoseAcks(1)
		}
		if err := p.send(fmt.Sprint("payment-", d.sent)); err != nil {
			d.t.Fatalf("%s: %v", p.name, err)
		}
	}
}

// report reads both topics back, and prints their counts beside the producers' own.
func (d *demo) report() {
	w := tabwriter.NewWriter(d.out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "producer\tpayments\tretries\trecords stored\tpaid twice\tpayments lost")
	for _, p := range d.producers {
		records := d.broker.Records(p.name)
		distinct := map[string]bool{}
		for _, r := range records {
			distinct[string(r.Key)] = true
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\t%d\n",
			p.name, d.sent, p.retries.Load(), len(records), len(records)-len(distinct), d.sent-len(distinct))
	}

	if err := w.Flush(); err != nil {
		d.t.Fatalf("print the counts: %v", err)
	}
}
