package broker

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	crowdTopics, crowdPartitions = 100, 100
	crowdProducers               = 1000
	crowdRefresh                 = 250 * time.Millisecond // twelve browsers
)

var crowdPages = []string{"", "producers", "transactions", "topics", "topic?name=t0", "records?topic=t0", "groups",
	"group?id=g0", "nodes"}

// crowd is a node in memory with 10,000 partitions, a group and an open transaction on each topic, and 1,000
// producers that have a full history.
type crowd struct {
	*Server
	b     *testing.B
	c     *rawclient.Client
	pages http.Handler
}

func (n *crowd) must(err error) {
	n.b.Helper()
	if err != nil {
		n.b.Fatal(err)
	}
}

func (n *crowd) call(r kmsg.Request) kmsg.Response {
	resp, err := n.c.Call(r)
	n.must(err)
	return resp
}

func newCrowd(b *testing.B) *crowd {
	cfg := Defaults()
	cfg.Listeners[0].Addr, cfg.Admin, cfg.Log = "127.0.0.1:0", "127.0.0.1:0", slog.New(slog.DiscardHandler)
	cfg.Store.FS, cfg.Store.Dir = vfs.NewMem(), "/data"
	n := &crowd{b: b}
	var err error
	n.Server, err = Open(b.Context(), cfg)
	n.must(err)
	n.clients, n.pages = pastProducers(), n.newConsole().Admin()
	served := make(chan error, 1)
	go func() { served <- n.Serve() }()
	n.c, err = rawclient.Dial(n.Addrs()[0].String())
	n.must(err)
	b.Cleanup(func() {
		n.must(n.c.Close())
		n.must(n.Shutdown(context.Background()))
		n.must(<-served)
	})
	for i := range crowdTopics {
		n.addTopic(strconv.Itoa(i))
	}
	return n
}

func (n *crowd) addTopic(suffix string) {
	topic := "t" + suffix
	id, err := n.c.CreateTopic(topic, crowdPartitions, nil)
	n.must(err)
	n.call(rawclient.Produce(12, topic, 0, rawclient.Batch(0, -1, -1, -1, 100, 100)))
	commit := commitRequest(10, "g"+suffix, id, 0)
	for p := range int32(crowdPartitions - 1) {
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: p + 1})
	}
	n.call(commit)
	init := kmsg.NewPtrInitProducerIDRequest()
	init.Version, init.TransactionalID, init.TransactionTimeoutMillis = 4, new("x"+suffix), 600_000
	x := n.call(init).(*kmsg.InitProducerIDResponse)
	record := rawclient.Batch(batch.AttrTransactional, x.ProducerID, x.ProducerEpoch, 0, 1, 9)
	write := rawclient.Produce(12, topic, 1, record)
	write.TransactionID = init.TransactionalID
	n.call(write)
}

func pastProducers() *telemetry.Table {
	clk := clock.NewSim(0)
	table := telemetry.New(clk, telemetry.IntervalDefault)
	var meters []*telemetry.Meter
	for i := range crowdProducers {
		meters = append(meters, table.Open(telemetry.Client{Principal: strconv.Itoa(i % 10), ID: strconv.Itoa(i)}))
	}
	for step := range telemetry.Steps {
		for i, m := range meters {
			m.Stored(100, true)
			m.DroppedBySequence((i + step) % 7)
		}
		table.Gather()
		clk.Advance(telemetry.Step)
	}
	return table
}

func (n *crowd) load(page string) {
	w := httptest.NewRecorder()
	n.pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/console/"+page, nil))
	if w.Code != http.StatusOK {
		n.b.Errorf("%s: status %d", page, w.Code)
	}
}

// produceRate is requests a second for a time, while the console is closed or its pages are loaded in turn.
func (n *crowd) produceRate(d time.Duration, open bool) float64 {
	var viewer sync.WaitGroup
	began, requests := time.Now(), 0
	viewer.Go(func() {
		for i := 0; open && time.Since(began) < d; i++ {
			n.load(crowdPages[i%len(crowdPages)])
			time.Sleep(crowdRefresh)
		}
	})
	req := rawclient.Produce(12, "t1", 2, rawclient.Batch(0, -1, -1, -1, 1, 100))
	for ; time.Since(began) < d; requests++ {
		n.call(req)
	}
	viewer.Wait()
	return float64(requests) / d.Seconds()
}

// BenchmarkConsole times each page, and compares the produce rate with the console closed and open, in turns.
func BenchmarkConsole(b *testing.B) {
	n := newCrowd(b)
	for _, page := range crowdPages {
		b.Run("page/"+page, func(b *testing.B) {
			for b.Loop() {
				n.load(page)
			}
		})
	}
	b.Run("produce", func(b *testing.B) {
		var closed, open []float64
		for b.Loop() {
			turn := time.Duration(len(crowdPages)) * crowdRefresh
			closed, open = append(closed, n.produceRate(turn, false)), append(open, n.produceRate(turn, true))
		}
		slices.Sort(closed)
		slices.Sort(open)
		b.Logf("requests a second, closed %.0f, open %.0f", closed, open)
		b.ReportMetric(open[len(open)/2]/closed[len(closed)/2], "open/closed")
	})
}
