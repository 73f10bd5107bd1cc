package sekalitest_test

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

// traffic is what a DB has sent.
type traffic struct{ connections, transactions atomic.Int32 }

type countedConn struct {
	net.Conn
	sent *traffic
}

// Write relies on each request beginning a write, with its size and its key.
func (c countedConn) Write(p []byte) (int, error) {
	if len(p) >= 6 && kmsg.Key(binary.BigEndian.Uint16(p[4:])) == kmsg.EndTxn {
		c.sent.transactions.Add(1)
	}
	return c.Conn.Write(p)
}

// countTraffic gives the desk a new DB.
func (d *desk) countTraffic() *traffic {
	sent := new(traffic)
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		sent.connections.Add(1)
		conn, err := d.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return countedConn{conn, sent}, nil
	}

	quiet := sekali.ConnectOptions{Log: slog.New(slog.DiscardHandler)}
	db, err := sekali.Connect(front.WithDial(d.ctx, dial), d.Addrs(), quiet)
	d.must(err)
	d.t.Cleanup(func() { d.must(db.Close()) })
	d.db = db
	return sent
}

func TestARejectedOutputCostsThousandsOfJobsFewTransactionsAndNoDelivery(t *testing.T) {
	withAndWithoutTrials(t, func(d *desk) {
		sent := d.countTraffic()
		d.inALargeRound(kmsg.TxnOffsetCommit, func(ctx context.Context, job *sekali.Job) error {
			if job.At.Offset == thousands/2 && job.Count == 1 {
				job.Append("small", sekali.Record{Value: make([]byte, 5000)})
			}
			return echo(ctx, job)
		})

		d.hasOutputs(strings.Repeat("a:1 ", thousands-1) + "a:2")
		if n := sent.transactions.Load(); n < 3 || n > 40 {
			d.t.Errorf("the worker has ended %d transactions", n)
		}
	}, sekalitest.Topic("small", 1, "max.message.bytes=1000"))
}

func TestABriefOutageCostsThousandsOfJobsFewTransactions(t *testing.T) {
	inBubble(t, func(d *desk) {
		sent := d.countTraffic()
		d.Inject(sekalitest.Rule{Topic: "out", Skip: 1, Do: sekalitest.Delay(2 * time.Second)})
		d.inALargeRound(kmsg.TxnOffsetCommit, echo)

		d.hasOutputs(strings.Repeat("a:1 ", thousands-1) + "a:1")
		if n := sent.transactions.Load(); n < 3 || n > 40 {
			t.Errorf("the worker has ended %d transactions", n)
		}
	})
}

// startThousands returns once that many jobs run. Each acknowledgement keeps its connection busy for a while.
func (d *desk) startThousands(fn func(context.Context, *sekali.Job) error) (stop func()) {
	d.ensure()
	d.putMany(thousands, "a")
	d.Inject(sekalitest.Rule{Request: kmsg.ShareAcknowledge, Times: -1, Do: sekalitest.Delay(10 * time.Millisecond)})

	var begun sync.WaitGroup
	begun.Add(thousands)
	stop = d.serve(sekali.WorkOptions{Jobs: thousands}, func(ctx context.Context, job *sekali.Job) error {
		if job.Count > 1 {
			return echo(ctx, job)
		}
		begun.Done()
		return fn(ctx, job)
	})
	begun.Wait()
	return stop
}

func TestThousandsOfJobsNeedFewConnections(t *testing.T) {
	test := func(name string, run func(*desk)) {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(d *desk) {
				sent := d.countTraffic()
				run(d)
				if n := sent.connections.Load(); n > 20 {
					t.Errorf("the worker has opened %d connections", n)
				}
			})
		})
	}

	test("to renew", func(d *desk) {
		d.startThousands(func(ctx context.Context, job *sekali.Job) error {
			return errors.Join(call(ctx, 70*time.Second), echo(ctx, job))
		})
		d.hasOutputs(strings.Repeat("a:1 ", thousands-1) + "a:1")
	})

	test("to fail", func(d *desk) {
		d.startThousands(func(ctx context.Context, _ *sekali.Job) error {
			return errors.Join(call(ctx, time.Second), errors.New("the bank is down"))
		})
		time.Sleep(4 * time.Second)
		if n := d.locked(); n != 0 {
			d.t.Errorf("%d records are still locked", n)
		}
	})

	test("to stop", func(d *desk) {
		stop := d.startThousands(func(ctx context.Context, _ *sekali.Job) error { return call(ctx, time.Hour) })
		stop()
		if n := d.locked(); n != 0 {
			d.t.Errorf("%d records are still locked", n)
		}
	})
}

func TestALostLockCostsNoOtherJobItsRenewal(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, "model")
		model := d.take("model:1")[0]
		d.must(d.db.Accept(d.ctx, model))

		d.put(0, "a", "b", "odd", "c", "d")
		d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			if string(job.Value) != "odd" {
				return errors.Join(call(ctx, 70*time.Second), echo(ctx, job))
			}

			receipt := front.ParseReceipt(string(model))
			receipt.Offset = job.At.Offset
			d.must(d.db.Accept(d.ctx, sekali.Receipt(receipt.String())))

			began := time.Now()
			<-ctx.Done()
			d.wantAfter("the job without a lock is cut off", began, 30*time.Second)
			return nil
		})
		d.hasOutputs("a:1 b:1 c:1 d:1")
	})
}
