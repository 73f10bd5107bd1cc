package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/sekalitest"
)

func TestBackoffsPassAtOnceInABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sekalitest.Start(t, topic).DB()
		_, err := db.Append(t.Context(), "t", sekali.Record{Value: []byte("job")})
		must(t, err)

		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		var deliveries atomic.Int32
		err = db.Work(ctx, "q", "t", sekali.WorkOptions{}, func(context.Context, *sekali.Job) error {
			deliveries.Add(1)
			return sekali.RetryAfter(50*time.Second, errors.New("not yet"))
		})

		if !errors.Is(err, context.DeadlineExceeded) || deliveries.Load() != 4 {
			t.Errorf("%d deliveries, then %v", deliveries.Load(), err)
		}
	})
}

func TestClientsAndFaultsInABubble(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := sekalitest.Start(t, topic, sekalitest.Nodes(nodes))
				cl := client(t, b, kgo.Dialer(b.DialContext))

				b.LoseAcks(1)
				must(t, cl.ProduceSync(deadline(t), kgo.StringRecord("a")).FirstErr())
				b.PowerCut(1)
				b.Restart()
				must(t, cl.ProduceSync(deadline(t), kgo.StringRecord("b")).FirstErr())
				if got := b.Records("t"); len(got) != 2 {
					t.Errorf("the topic has %v", got)
				}

				web := http.Client{Transport: &http.Transport{DialContext: b.DialContext, DisableKeepAlives: true}}
				req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, b.URL()+"/v1/topics", nil)
				must(t, err)
				resp, err := web.Do(req)
				must(t, err)
				must(t, resp.Body.Close())
				if resp.StatusCode != http.StatusOK {
					t.Errorf("HTTP responds with %s", resp.Status)
				}
			})
		})
	}
}

func TestOutsideABubbleThePortsAreReal(t *testing.T) {
	if addr := sekalitest.Start(t).Addrs()[0]; !strings.HasPrefix(addr, "127.0.0.1:") {
		t.Errorf("the address is %s", addr)
	}
}

func TestZstdInOneBubbleAfterAnother(t *testing.T) {
	for range 2 {
		synctest.Test(t, func(t *testing.T) {
			b := sekalitest.Start(t, topic)
			cl := client(t, b, kgo.Dialer(b.DialContext), kgo.ProducerBatchCompression(kgo.ZstdCompression()))

			must(t, cl.ProduceSync(deadline(t), kgo.StringRecord(strings.Repeat("a", 1000))).FirstErr())
			if got := b.Records("t"); len(got) != 1 {
				t.Errorf("the topic has %d records", len(got))
			}
		})
	}
}
