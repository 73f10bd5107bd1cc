// Package workload runs paced stock clients against daemons and checks what they were promised. It has idempotent
// producers, transactions with offsets, message ids that are sent again, and groups. The clients retry through any
// outage.
//
// A test calls Start, injects its faults, awaits Progress after each, and ends with Finish. Between Rest and Resume no
// client runs.
package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

// The topics.
const (
	Ledger    = "ledger"    // of the idempotent producers
	Transfers = "transfers" // of the transactions
	Orders    = "orders"    // with message ids

	// With Config.Full.
	Balances = "balances" // compacted
	Invoices = "invoices" // what the worker of Queue writes for each of Orders
)

const (
	ledgerPartitions = 3
	otherPartitions  = 2
	backoff          = 100 * time.Millisecond
)

// Settings of the nodes under which a workload starts quickly, and is soon compacted.
var Settings = []string{
	"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=500",
	"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
}

// Config shapes the load. The zero value writes about 30 KB a second.
type Config struct {
	Pace  time.Duration // between two steps of a client; 0: 100 ms
	Large bool          // the batches of a burst to Ledger, and every 32nd otherwise, have about 200 KB

	// Patient clients wait a minute for the response to a write, as librdkafka does, and not 5 s.
	Patient bool

	Tiered bool // records leave the disks after two seconds; the nodes need tiering
	Full   bool // with a compacted topic and a queue

	// Removers adds topics of transactions that are read at their log start, beside retention, trims and compaction.
	Removers bool

	// Tune may change the settings with which a topic is created.
	Tune func(topic string, settings map[string]string)
}

// Workload belongs to the goroutine of its cluster.
type Workload struct {
	cluster *localcluster.Cluster
	addrs   []string
	config  Config
	admin   *kadm.Client
	topics  map[string]int32 // with their partitions
	history *history
	member  *kgo.Client
	worker  *worker // nil without Config.Full
	churn   *Churn  // nil without Config.Removers

	alive, stepping context.Context // of the clients; of their loops, which finish the step that they are in
	abort, stop     context.CancelFunc
	loops, clients  sync.WaitGroup

	burst    atomic.Int64  // batches to Ledger for which the clients still go without pauses
	midBurst chan struct{} // told when burstTail of them are left

	mu    sync.Mutex
	wake  chan struct{}    // closed to end the pauses
	next  map[string]int   // the number of each client's next step
	steps map[string]int   // that succeeded, by client
	errs  map[string]error // of the latest step, by client

	longest, longestStep time.Duration // see LongestWrite and LongestStep; under mu
}

func newWorkload(c *localcluster.Cluster, config Config) *Workload {
	return &Workload{cluster: c, config: config, topics: map[string]int32{}, history: newHistory(),
		next: map[string]int{}, midBurst: make(chan struct{}, 1), wake: make(chan struct{}),
		steps: map[string]int{}, errs: map[string]error{}}
}

// Start creates the topics and starts the clients, which run until Finish or Close. ctx bounds only the start.
func Start(ctx context.Context, c *localcluster.Cluster, config Config) (*Workload, error) {
	config.Pace = cmp.Or(config.Pace, 100*time.Millisecond)
	w := newWorkload(c, config)
	err := errors.Join(w.create(ctx, Ledger, ledgerPartitions, nil), w.create(ctx, Transfers, otherPartitions, nil),
		w.create(ctx, Orders, otherPartitions,
			map[string]string{"sekali.dedup.window.ms": "3600000", "sekali.dedup.max.ids": "100000"}))
	if err == nil && config.Full {
		err = errors.Join(w.create(ctx, Invoices, 1, nil), w.create(ctx, Balances, 1,
			map[string]string{"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}))
	}
	if err == nil && config.Removers {
		w.churn, err = newChurn(ctx, w, 1024, quickRemovers)
	}
	if err == nil {
		err = w.Resume(ctx)
	}
	if err != nil {
		return nil, err
	}
	return w, nil
}

// Resume starts new clients, which go on where those before Rest or Verify ended. ctx bounds only the start.
func (w *Workload) Resume(ctx context.Context) error {
	w.begin(w.cluster.Addrs())
	err := w.startClients(ctx)
	if err != nil {
		w.Close()
	}
	return err
}

func (w *Workload) begin(addrs []string) {
	w.addrs = addrs
	w.alive, w.abort = context.WithCancel(context.Background())
	w.stepping, w.stop = context.WithCancel(w.alive)
}

// MoveTo names the cluster that has taken the place of the former one. No client may run.
func (w *Workload) MoveTo(c *localcluster.Cluster) { w.cluster = c }

func (w *Workload) create(ctx context.Context, topic string, partitions int32, more map[string]string) error {
	settings := map[string]string{"segment.bytes": "1048576", "retention.ms": "-1"}
	if w.config.Tiered {
		settings["remote.storage.enable"], settings["local.retention.ms"] = "true", "2000"
	}
	if maps.Copy(settings, more); w.config.Tune != nil {
		w.config.Tune(topic, settings)
	}
	w.topics[topic] = partitions
	return w.cluster.CreateTopic(ctx, topic, partitions, settings)
}

// newClient returns a client that is closed when ctx ends. Nothing else ends the retries of a batch that was sent.
func (w *Workload) newClient(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	overhead, timeout := 3*time.Second, 2*time.Second
	if w.config.Patient {
		overhead, timeout = 30*time.Second, 30*time.Second
	}
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(w.addrs...), kgo.WithContext(ctx),
		kgo.AlwaysRetryEOF(), // a node may be killed before its first response on a connection
		kgo.MetadataMinAge(2 * backoff), kgo.RetryBackoffFn(func(int) time.Duration { return 2 * backoff }),
		kgo.RequestTimeoutOverhead(overhead), kgo.ProduceRequestTimeout(timeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.UnknownTopicRetries(-1), kgo.DisableClientMetrics()}, opts...)...)
	if err == nil {
		w.clients.Go(func() {
			<-ctx.Done()
			client.Close()
		})
	}
	return client, err
}

// loop calls step with 0, 1, 2 and so on. It ends only after a step that succeeded, so no transaction stays open.
func (w *Workload) loop(name string, step func(n int) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := w.next[name]
	w.steps[name] = 0
	w.loops.Go(func() {
		var err error
		var began time.Time // the first attempt since a success
		for n := first; w.alive.Err() == nil && (err != nil || w.stepping.Err() == nil); n++ {
			if err == nil {
				began = time.Now()
			}
			err = step(n)
			w.mu.Lock()
			if w.next[name], w.errs[name] = n+1, err; err == nil {
				w.steps[name]++
				w.longestStep = max(w.longestStep, time.Since(began))
			}
			wake := w.wake
			w.mu.Unlock()
			if err != nil {
				time.Sleep(backoff)
			} else if w.burst.Load() <= 0 {
				select {
				case <-time.After(w.config.Pace):
				case <-wake:
				}
			}
		}
	})
}

// LongestStep is the longest time that any client has needed for a step, failed attempts included, since the last call.
func (w *Workload) LongestStep() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest := w.longestStep
	w.longestStep = 0
	return longest
}

// burstTail is how many batches of a burst are still to be acknowledged when Burst returns.
const burstTail = 2 * ledgerPartitions

// Burst lets all clients work without pauses. It returns when Ledger has acknowledged so many batches, at least one,
// while further ones are under way: a kill that follows hits in mid-write.
func (w *Workload) Burst(ctx context.Context, batches int) error {
	w.burst.Store(int64(max(batches, 1) + burstTail))
	w.mu.Lock()
	close(w.wake)
	w.wake = make(chan struct{})
	w.mu.Unlock()
	select {
	case <-w.midBurst:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("a burst is not acknowledged: %w", ctx.Err())
	}
}

// Progress returns a condition for Cluster.Await: every client has succeeded in a step that it began after this call.
func (w *Workload) Progress() func() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := maps.Clone(w.steps)
	return func() (err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for name, n := range before {
			if w.steps[name] < n+2 {
				err = errors.Join(err, fmt.Errorf("%s makes no progress", name), w.errs[name])
			}
		}
		return err
	}
}

// Raced is a condition for Cluster.Await: with Config.Removers, each remover has been seen at work.
func (w *Workload) Raced() error {
	if w.churn == nil {
		return nil
	}
	return w.churn.Raced()
}

// Err returns the violations that have been seen so far.
func (w *Workload) Err() error { return w.history.err() }

// Acknowledged counts the records that the cluster has acknowledged.
func (w *Workload) Acknowledged() int {
	w.history.mu.Lock()
	defer w.history.mu.Unlock()
	return len(w.history.acked)
}

// Finish lets the clients end their steps, and then does Verify.
func (w *Workload) Finish(ctx context.Context) error {
	if err := w.Rest(ctx); err != nil {
		return err
	}
	return w.Verify(ctx)
}

// Rest lets the clients end their steps and the queue's worker catch up, and then closes them. It may be repeated.
func (w *Workload) Rest(ctx context.Context) error {
	defer w.Close()
	w.stop()
	cancel := context.AfterFunc(ctx, w.abort)
	w.loops.Wait()
	var behind error
	if w.alive.Err() == nil {
		_ = w.member.LeaveGroupContext(w.alive) // or the next member waits until this one's session ends
		behind = w.worker.catchUp()
	}
	if !cancel() {
		return errors.Join(w.Err(), fmt.Errorf("the clients do not finish: %w", ctx.Err()), behind)
	}
	return nil
}

// Close ends the clients wherever they are. It may be repeated.
func (w *Workload) Close() {
	w.abort()
	w.loops.Wait()
	w.clients.Wait()
}
