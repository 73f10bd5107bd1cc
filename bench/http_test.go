//go:build linux

package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/testkit/porttest"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	httpRecords  = 100 // in a request
	httpRequests = 200 // of each sender, in a turn
)

// httpSender sends one request and waits until its records are durable.
type httpSender func() error

// BenchmarkHTTPProduce is the rate of HTTP requests of 100 records of 1 KiB, over that of franz-go with the same
// batches, in turns against one daemon. Each sender has a partition and one request in flight.
func BenchmarkHTTPProduce(b *testing.B) {
	for _, senders := range []int{1, 4} {
		b.Run(strconv.Itoa(senders), func(b *testing.B) {
			addr := porttest.Peers(b, 1)[0]
			d, values := startDaemon(b, "http="+addr), textValues()
			d.topic("t", int32(senders))
			_, err := d.dial().CreateTopic("ids", int32(senders), map[string]string{"sekali.dedup.window.ms": "1h"})
			must(b, err)
			var kafka, plain, keyed []httpSender
			for p := range senders {
				kafka = append(kafka, d.kafkaSender(int32(p), values))
				plain = append(plain, postSender(b, "http://"+addr+"/v1/topics/t/records", p, values, false))
				keyed = append(keyed, postSender(b, "http://"+addr+"/v1/topics/ids/records", p, values, true))
			}
			var ratios, keyedRatios, rates []float64
			for turn := range 6 {
				base, took, tookKeyed := sendTurn(b, kafka), sendTurn(b, plain), sendTurn(b, keyed)
				if turn > 0 { // the first warms up
					ratios, keyedRatios = append(ratios, base/took), append(keyedRatios, base/tookKeyed)
					rates = append(rates, float64(senders*httpRequests*httpRecords)/took)
				}
			}
			b.ReportMetric(median(ratios), "of-kafka")
			b.ReportMetric(median(keyedRatios), "keyed-of-kafka")
			b.ReportMetric(median(rates), "records/s")
		})
	}
}

func textValues() (values [][]byte) {
	for range httpRecords {
		v := make([]byte, 1<<10)
		for i := range v {
			v[i] = byte('a' + rand.IntN(26))
		}
		values = append(values, v)
	}
	return values
}

// sendTurn returns seconds.
func sendTurn(b *testing.B, senders []httpSender) float64 {
	errs := make([]error, len(senders))
	took := timed(func() {
		var wg sync.WaitGroup
		for i, send := range senders {
			wg.Go(func() {
				for n := 0; n < httpRequests && errs[i] == nil; n++ {
					errs[i] = send()
				}
			})
		}
		wg.Wait()
	})
	must(b, errors.Join(errs...))
	return took.Seconds()
}

func (d *daemon) kafkaSender(partition int32, values [][]byte) httpSender {
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.Addr), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
	must(d.b, err)
	d.b.Cleanup(cl.Close)
	return func() error {
		ctx := context.Background()
		first := kgo.AbortingFirstErrPromise(cl)
		for _, v := range values {
			cl.Produce(ctx, &kgo.Record{Topic: "t", Partition: partition, Value: v}, first.Promise())
		}
		return errors.Join(cl.Flush(ctx), first.Err())
	}
}

var httpKeys atomic.Int64

// postSender builds each body anew, as the Kafka client does each batch.
func postSender(b *testing.B, url string, partition int, values [][]byte, keyed bool) httpSender {
	cl := &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}
	b.Cleanup(cl.CloseIdleConnections)
	head := fmt.Sprintf(`{"partition":%d,"value":"`, partition)
	var body, response bytes.Buffer
	return func() error {
		body.Reset()
		body.WriteString(`{"records":[`)
		for _, v := range values {
			body.WriteString(head)
			body.Write(v)
			body.WriteString(`"},`)
		}
		body.Truncate(body.Len() - 1)
		body.WriteString("]}")
		req, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(body.Bytes()))
		if err != nil {
			return err
		}
		if req.Header.Set("Content-Type", "application/json"); keyed {
			req.Header.Set("Idempotency-Key", strconv.FormatInt(httpKeys.Add(1), 10))
		}
		resp, err := cl.Do(req)
		if err != nil {
			return err
		}
		response.Reset()
		_, err = io.Copy(&response, resp.Body)
		if strings.Count(response.String(), `"duplicate":false`) != len(values) {
			err = errors.Join(err, fmt.Errorf("%s: %.300s", resp.Status, &response))
		}
		return errors.Join(err, resp.Body.Close())
	}
}
