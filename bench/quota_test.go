//go:build linux

package bench

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const floodBatchBytes = 64 << 10

func (d *daemon) setQuota(clientID, name string, value float64) {
	entry := kmsg.AlterClientQuotasRequestEntry{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &clientID}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: name, Value: value}}}
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
	if code := call[*kmsg.AlterClientQuotasResponse](d.dial(), req).Entries[0].ErrorCode; code != 0 {
		d.b.Fatalf("quota: code %d", code)
	}
}

func plainProduce(topic string, size int) *kmsg.ProduceRequest {
	return rawclient.Produce(12, topic, 0, rawclient.Batch(0, -1, -1, -1, 1, size))
}

// flood sends requests as fast as it may on some connections, until stop is called. That returns the bytes of records
// which were acknowledged or received.
func (d *daemon) flood(clientID string, conns int, obeys bool, request func() kmsg.Request) (stop func() int64) {
	var moved atomic.Int64
	var all sync.WaitGroup
	clients, stopped := make([]*client, conns), make(chan struct{})
	for i := range clients {
		c, req := d.dial(), request()
		clients[i], c.ID = c, clientID
		all.Go(func() {
			for resp, err := c.Call(req); err == nil; resp, err = c.Call(req) {
				moved.Add(int64(recordBytes(req, resp)))
				if ms, _ := resp.(kmsg.ThrottleResponse).Throttle(); obeys && ms > 0 {
					select {
					case <-time.After(time.Duration(ms) * time.Millisecond):
					case <-stopped:
					}
				}
			}
		})
	}
	return func() int64 {
		n := moved.Load()
		close(stopped)
		for _, c := range clients {
			_ = c.Close()
		}
		all.Wait()
		return n
	}
}

func recordBytes(req kmsg.Request, resp kmsg.Response) (n int) {
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		if resp.Topics[0].Partitions[0].ErrorCode == 0 {
			n = len(req.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records)
		}
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			for v, rest, err := batch.Next(t.Partitions[0].RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
				n += len(v)
			}
		}
	}
	return n
}

// BenchmarkQuotaRate runs eight new clients at once for 30 s, each with a quota of 1 MiB/s, and reports the share of it
// that each has moved. Run it with -benchtime 1x.
func BenchmarkQuotaRate(b *testing.B) {
	const rate, seconds = 1 << 20, 30
	d := startDaemon(b)
	d.topic("written", 1)
	d.topic("read", 1)
	for c, i := d.dial(), 0; i < 64; i++ {
		call[*kmsg.ProduceResponse](c, plainProduce("read", floodBatchBytes))
	}
	requests := map[string]func() kmsg.Request{
		"producer": func() kmsg.Request { return plainProduce("written", floodBatchBytes) },
		"consumer": func() kmsg.Request { return rawclient.Fetch(12, "read", 0, 0) },
	}
	for b.Loop() {
		var measured sync.WaitGroup
		var mu sync.Mutex
		for role, request := range requests {
			for manner, obeys := range map[string]bool{"obeys": true, "ignores": false} {
				for _, conns := range []int{1, 8} {
					name := fmt.Sprintf("%s-%s-%d", role, manner, conns)
					d.setQuota(name, role+"_byte_rate", rate)
					began, stop := time.Now(), d.flood(name, conns, obeys, request)
					measured.Go(func() {
						time.Sleep(seconds*time.Second - time.Since(began))
						share := float64(stop()) / (rate * seconds)
						mu.Lock()
						defer mu.Unlock()
						b.ReportMetric(share, name)
					})
				}
			}
		}
		measured.Wait()
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkQuotaNeighbour measures the p99 of a client that writes 1 KiB with acks=all a millisecond after each
// response: alone, and in turn beside floods on eight connections that ignore their throttle times. Each flood is
// reported as the ratio of the p99 of all its turns to that of the turns alone, and with the longest wait, which
// counts only once in the p99. Run it with -benchtime 5x.
func BenchmarkQuotaNeighbour(b *testing.B) {
	d := startDaemon(b)
	d.topic("quiet", 1)
	d.topic("loud", 1)
	d.setQuota("produce-1MiB", "producer_byte_rate", 1<<20)
	d.setQuota("produce-10MiB", "producer_byte_rate", 10<<20)
	d.setQuota("fetch-10MiB", "consumer_byte_rate", 10<<20)
	d.setQuota("metadata-2percent", "request_percentage", 2)
	write := func() kmsg.Request { return plainProduce("loud", floodBatchBytes) }
	read := func() kmsg.Request { return rawclient.Fetch(12, "loud", 0, 0) }
	list := func() kmsg.Request { return &kmsg.MetadataRequest{Version: 12} }
	sides := []struct {
		name    string
		conns   int
		request func() kmsg.Request
		turn    time.Duration
		took    []time.Duration
	}{
		{name: "alone", turn: 3 * time.Second},
		{"produce-1MiB", 8, write, 3 * time.Second, nil},
		{"produce-10MiB", 8, write, 3 * time.Second, nil}, {"fetch-10MiB", 8, read, 3 * time.Second, nil},
		{"metadata-2percent", 8, list, 3 * time.Second, nil}, {"produce-unlimited", 8, write, time.Second / 2, nil},
	}
	c, req := d.dial(), plainProduce("quiet", 1<<10)
	for b.Loop() {
		for i := range sides {
			s := &sides[i]
			stop := d.flood(s.name, s.conns, false, s.request)
			for began := time.Now(); time.Since(began) < s.turn; time.Sleep(time.Millisecond) {
				s.took = append(s.took, timed(func() { call[*kmsg.ProduceResponse](c, req) }))
			}
			stop()
			time.Sleep(time.Second / 2) // what the turn has left to flush is not the next one's
		}
	}
	p99 := func(all []time.Duration) float64 {
		slices.Sort(all)
		return all[len(all)*99/100].Seconds()
	}
	b.ReportMetric(1000*p99(sides[0].took), "alone-p99-ms")
	for _, s := range sides[1:] {
		b.ReportMetric(p99(s.took)/p99(sides[0].took), s.name)
		b.ReportMetric(1000*slices.Max(s.took).Seconds(), s.name+"-max-ms")
	}
	b.ReportMetric(0, "ns/op")
}
