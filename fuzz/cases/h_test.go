package cases

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// scale picks a number by the size of the run, the soak's own included.
func scale[T any](small, large, largest T) T {
	if soak {
		return largest
	}
	return size(small, large)
}

// firstPID begins the producer ids that the cases make up; what the broker gives out lies below.
const firstPID = 1 << 40

// strangers writes one record of so many bytes for each of count producers that were never seen before, one producer to
// one partition in turn. It returns how long each request of one batch for every partition took, in the order of their
// ends.
func (n *node) strangers(topic string, partitions int32, first, count, bytes int) (took []time.Duration) {
	n.t.Helper()
	var mu sync.Mutex
	var wg sync.WaitGroup
	var next atomic.Int64
	requests := int64(count) / int64(partitions)
	for range scale(8, 16, 64) { // they share the flushes
		wg.Go(func() {
			c, err := rawclient.Dial(n.address())
			if err != nil {
				n.t.Error(err)
				return
			}
			defer c.Close()
			for i := next.Add(1) - 1; i < requests; i = next.Add(1) - 1 {
				r := rawclient.Produce(9, topic, 0, nil)
				r.Topics[0].Partitions = nil
				for q := range partitions {
					pid := int64(firstPID+first) + i*int64(partitions) + int64(q)
					r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{
						Partition: q, Records: rawclient.Batch(0, pid, 0, 0, 1, bytes)})
				}
				began := time.Now()
				resp, err := c.Call(r)
				if err != nil {
					n.t.Error(err)
					return
				}
				mu.Lock()
				took = append(took, time.Since(began))
				mu.Unlock()
				for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
					if p.ErrorCode != 0 {
						n.t.Errorf("a new producer: code %d", p.ErrorCode)
						return
					}
				}
			}
		})
	}
	wg.Wait()
	return took
}

func median(d []time.Duration) time.Duration {
	d = slices.Clone(d)
	slices.Sort(d)
	return d[len(d)/2]
}

// slows demands, in the soak, that the last tenth of the steps took no longer than twice the first tenth.
func slows(t *testing.T, what string, took []time.Duration) {
	t.Helper()
	tenth := max(len(took)/10, 1)
	first, last := took[:tenth], took[len(took)-tenth:]
	t.Logf("%s: median of the first tenth %v, of the last %v; p99 %v and %v", what, median(first), median(last),
		percentile99(first), percentile99(last))
	if soak && median(last) > 2*median(first) {
		t.Errorf("%s: the last tenth took %v, the first %v", what, median(last), median(first))
	}
}

// H1. A million producer ids: memory grows by little for each, and a cap takes the longest idle ones, never one with an
// open transaction.
func TestH1ManyProducers(t *testing.T) {
	const partitions = 10
	count := scale(5_000, 50_000, 1_000_000)
	n := launch(t, options{realTime: true})
	p := n.topic("h1", partitions)
	n.strangers(p.topic, partitions, 0, 1000, 10)
	var took []time.Duration
	rose := n.peak(func() { took = n.strangers(p.topic, partitions, 1000, count, 10) })
	t.Logf("%d producers: %d MiB, %d bytes each", count, rose>>20, rose/int64(count))
	if most := int64(count)*600 + 24<<20; rose > most {
		t.Errorf("memory rose by %d bytes with %d producers, at most %d are expected", rose, count, most)
	}
	slows(t, "Produce", took)
}

// H1, the cap.
func TestH1ProducersEvicted(t *testing.T) {
	const most = 200
	n := launch(t, options{realTime: true, settings: map[string]string{"sekali.producers.max": fmt.Sprint(most)}})
	p := n.topic("h1", 1)
	x := n.INIT(txnV2, "open")
	x.must(p, 1)
	old := n.init()
	n.want("the oldest", n.P(p, old, 0, 1), codeNone, 1)
	n.strangers(p.topic, 1, 0, most/2, 10)
	kept := n.init()
	n.want("one in the middle", n.P(p, kept, 0, 1), codeNone, 2+most/2)
	n.strangers(p.topic, 1, most/2, most*3/4, 10)
	if n.knows(p, old) || !n.knows(p, kept) || !n.knows(p, x.who) {
		t.Errorf("the longest idle known: %v, a later one: %v, one with an open transaction: %v", n.knows(p, old),
			n.knows(p, kept), n.knows(p, x.who))
	}
	if code := x.END(true); code != 0 {
		t.Errorf("EndTxn: code %d", code)
	}
	n.decided(p)
}

// H3. Ten thousand partitions, a tenth of them with ten segments.
func TestH3ManyPartitions(t *testing.T) {
	topics, each := scale(5, 20, 100), int32(scale(20, 50, 100))
	n := launch(t, options{realTime: true, counters: true})
	var made, first []time.Duration
	names := make([]string, topics)
	for i := range names {
		names[i] = fmt.Sprintf("h3-%03d", i)
		began := time.Now()
		n.topic(names[i], each, "internal.segment.bytes", "4096", "retention.ms", "-1")
		made = append(made, time.Since(began))
		first = append(first, n.strangers(names[i], each, 0, int(each), 10)...)
	}
	slows(t, fmt.Sprintf("a topic of %d partitions", each), made)
	slows(t, "a first batch in each", first)
	total := topics * int(each)
	for _, name := range names[:max(topics/10, 1)] {
		for i := 1; i <= 10; i++ {
			n.strangers(name, each, i*int(each), int(each), 3000)
		}
		if got := len(n.segments(tp{name, each - 1})); got < 10 {
			t.Fatalf("a partition of %s has %d segments", name, got)
		}
	}
	check := func(when string) {
		t.Helper()
		files, maps := n.handles()
		t.Logf("%s: %d files, %d mappings", when, files, maps)
		// A rolled segment keeps its file and mapping until housekeeping has completed it.
		n.until("what rolled is closed", func() bool {
			files, maps = n.handles()
			return files <= total+1024+256 && maps <= total+1024+4096
		})
		r := kmsg.NewPtrMetadataRequest()
		r.Version = 9
		began := time.Now()
		parts := 0
		for _, topic := range ask[*kmsg.MetadataResponse](n, r).Topics {
			parts += len(topic.Partitions)
		}
		t.Logf("%s: %d partitions, %d files, %d mappings, Metadata of all in %v", when, parts, files, maps,
			time.Since(began).Round(time.Millisecond))
		if parts != total {
			t.Errorf("%s: Metadata shows %d partitions of %d", when, parts, total)
		}
	}
	check("made")
	if soak {
		n.until("an idle broker uses next to nothing", func() bool { return n.cost().idle <= 0.05 })
	}
	for _, how := range []string{"STOP", "KILL"} {
		n.restart(how)
		check("after " + how)
		for _, name := range []string{names[0], names[topics-1]} {
			q := tp{name, each - 1}
			want := int64(1)
			if name == names[0] {
				want = 11
			}
			if got := int64(len(n.read(q).records())); got != want {
				t.Errorf("after %s: %v holds %d records, want %d", how, q, got, want)
			}
		}
	}
}
