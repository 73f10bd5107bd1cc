package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	ms         = time.Millisecond
	lockTime   = time.Second
	txnTimeout = 3 * time.Second
	patience   = 5 * time.Second // of a client
	healWithin = 3 * time.Minute

	queueName                  = "billing"
	input, output, deadLetters = "in", "out", "dlq.in"
	inputPartitions            = 2
)

// run is one seed: what it met, and its first violation.
type run struct {
	began  time.Time
	orders orders

	mu        sync.Mutex
	rand      *rand.Rand
	trace     strings.Builder
	events    map[string]int
	violation error
}

func (r *run) intN(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rand.IntN(n)
}

func (r *run) oneIn(n int) bool { return r.intN(n) == 0 }

func (r *run) upTo(d time.Duration) time.Duration {
	return time.Duration(r.intN(int(d.Microseconds()))) * time.Microsecond
}

func (r *run) tracef(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(&r.trace, "%8.3f %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

func (r *run) count(event string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events[event]++
}

func (r *run) failf(format string, args ...any) {
	r.tracef("VIOLATION: "+format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violation = cmp.Or(r.violation, fmt.Errorf(format, args...))
}

func (r *run) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.violation != nil
}

func (r *run) must(err error) {
	if err != nil {
		r.failf("%v", err)
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	return clock.SleepUnless(clock.Real(), d, ctx.Done()) && ctx.Err() == nil
}

// settings are what a seed fixes besides the faults.
type settings struct {
	config   broker.Config
	limit    int // of deliveries
	downtime time.Duration
	backoff  time.Duration

	ordered, passLetters bool
}

func (r *run) drawSettings() settings {
	s := settings{config: broker.Defaults(), limit: 2 + r.intN(4)}
	s.downtime = []time.Duration{100 * ms, 2500 * ms}[r.intN(2)]
	c := &s.config
	c.Admin, c.OffsetsPartitions, c.TxnPartitions = "", 1, 1
	c.Store.WAL, c.Store.WALBytes, c.Store.Recycle = !r.oneIn(3), 64<<10, false
	c.Groups.SnapshotEvery, c.Groups.RewriteEvery = 5<<r.intN(6), 12<<r.intN(6)
	c.Txns.TwoPhase = true
	r.must(c.Set("group.share.record.lock.duration.ms", fmt.Sprint(lockTime.Milliseconds())))
	return s
}

// world is a node or a cluster with its clients.
type world struct {
	*run
	settings
	ctx      context.Context // ends with the world
	running  sync.WaitGroup
	faults   sync.WaitGroup // that have not ended
	net      *peertest.Network
	meta     meta.MetadataStore
	machines []*machine
	ledger   *ledger
	calm     atomic.Bool // the faults are over, and workers no longer stall or die
	restored atomic.Pointer[vfs.Mem]
}

func newWorld(seed uint64, nodes int) *world {
	r := &run{began: time.Now(), rand: rand.New(rand.NewPCG(seed, uint64(nodes))), events: map[string]int{}}
	return &world{run: r, settings: r.drawSettings()}
}

// play runs a seed; it must be called in a bubble.
func play(seed uint64, nodes int) *run {
	w := newWorld(seed, nodes)
	r, script := w.run, w.drawScript(seed, nodes)
	w.backoff = time.Duration(w.intN(3)) * 200 * ms
	w.drawOrder()
	disks := make([]*vfs.Mem, nodes)
	for i := range disks {
		disks[i] = vfs.NewMem()
	}
	w.live(disks, func() {
		w.insist("set up the queue", w.setUp)
		w.insist("await its settings", func(ctx context.Context, c client) error {
			return c.AwaitQueueSettings(ctx, queueName)
		})
		w.startWorkers()
		w.running.Go(w.workInRounds)
		w.faults.Go(func() { w.produce("a", 24) })
		w.faults.Go(func() { w.redrive(4) })
		w.faults.Go(w.pauseOnce)
		for _, s := range script {
			time.Sleep(s.wait)
			w.inject(s)
		}
	})
	if disk := w.restored.Load(); disk != nil && !r.failed() {
		r.tracef("the backup is restored")
		r.count(restores)
		w = &world{run: r, settings: w.settings}
		w.live([]*vfs.Mem{disk}, func() {
			// New records take offsets that the original had given to others.
			w.ledger.partial = true
			w.calm.Store(true)
			w.produce("b", 6)
			w.startWorkers()
			w.setPaused(false) // the backup may be from the pause
		})
	}
	return r
}

// host starts a node on each disk, and runs act.
func (w *world) host(disks []*vfs.Mem, act func()) {
	if len(disks) > 1 {
		store, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
		if w.must(err); err != nil {
			return
		}
		defer func() { w.must(closer.Close()) }()
		w.meta, w.net = store, peertest.New(clock.Real())
		defer w.net.Close()
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer w.running.Wait()
	defer cancel()
	w.ctx, w.ledger = ctx, newLedger(w.run, w.settings)
	for i, disk := range disks {
		w.machines = append(w.machines, &machine{w: w, id: int32(i + 1), disk: disk})
		w.running.Go(w.machines[i].supervise)
	}
	act()
}

// live is host, and checks the queue once it has drained.
func (w *world) live(disks []*vfs.Mem, act func()) {
	w.host(disks, func() {
		act()
		w.check()
	})
}

func (w *world) check() {
	w.faults.Wait()
	w.tracef("faults end")
	w.calm.Store(true)
	w.insist("drain the queue", func(ctx context.Context, c client) error {
		return cmp.Or(w.dismiss(ctx, c), drained(ctx, c))
	})
	if w.oneIn(3) { // what is Done must not come back with a load
		for _, m := range w.machines {
			m.current().die(true)
		}
		w.insist("drain the queue after a power cut", drained)
	}
	w.ledger.balance(w.readAll(input, inputPartitions), w.readAll(output, 1), w.readAll(deadLetters, 1))
}

// insist repeats an attempt on random nodes until it succeeds.
func (w *world) insist(what string, attempt func(context.Context, client) error) {
	err := errors.New("no node serves")
	for began := time.Now(); !w.failed(); time.Sleep(100*ms + time.Since(began)/10) {
		if c, ok := w.connect(); ok {
			if err = c.p.call(func(ctx context.Context) error { return attempt(ctx, c) }); err == nil {
				return
			}
		}
		if time.Since(began) > healWithin {
			w.failf("cannot %s within %v: %v", what, healWithin, err)
		}
	}
}

func (w *world) setUp(ctx context.Context, c client) error {
	if live, err := c.Nodes(ctx); len(live) < len(w.machines) {
		return cmp.Or(err, errors.New("a node is not live"))
	}
	return errors.Join(c.EnsureTopic(ctx, input, inputPartitions, nil), c.EnsureTopic(ctx, output, 1, nil),
		c.EnsureTopic(ctx, deadLetters, 1, map[string]string{"errors.deadletterqueue.group.enable": "true"}),
		c.ConfigureGroup(ctx, queueName, map[string]string{
			"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
			"share.delivery.count.limit": strconv.Itoa(w.limit), "errors.deadletterqueue.topic.name": deadLetters,
			"errors.deadletterqueue.copy.record.enable": "true",
			share.BackoffSetting:                        fmt.Sprint(w.backoff.Milliseconds()), share.BackoffMaxSetting: "1000",
			share.OrderedSetting: fmt.Sprint(w.ordered), share.PassLettersSetting: fmt.Sprint(w.passLetters),
		}))
}

// produce writes inputs in small batches, some in transactions, of which half abort.
func (w *world) produce(prefix string, batches int) {
	for i := range batches {
		time.Sleep(w.upTo(400 * ms))
		c, ok := w.connect()
		if !ok {
			continue
		}
		way, records := w.intN(8), make([]front.Record, 1+w.intN(3))
		if i%6 == 5 {
			records = make([]front.Record, 6)
		}
		if i == 7 && w.oneIn(3) {
			records = make([]front.Record, burst)
		}
		for j := range records {
			kind := []string{poison, invalid, outage, noOutput, payment}[min(w.intN(16), 4)]
			if i%6 == 5 && w.oneIn(2) { // so that such jobs share rounds too
				kind = noOutput
			}
			if way == 0 {
				kind = aborted
			}
			records[j].Value = fmt.Appendf(nil, "%s-%s%d.%d", kind, prefix, i, j)
			records[j].Key = w.drawKey()
			records[j].Partition = new(int32(i % inputPartitions))
			if len(records) == burst || w.oneIn(12) {
				w.schedule(&records[j])
			}
		}
		err := c.p.call(func(ctx context.Context) error {
			if way > 1 {
				_, err := c.Append(ctx, input, records, front.AppendOptions{})
				return err
			}
			return c.Transact(ctx, func(tx *front.Tx) error {
				_, err := tx.Append(ctx, input, records, front.AppendOptions{})
				sleep(ctx, w.upTo(200*ms))
				return cmp.Or(err, []error{errAbort, nil}[way])
			})
		})
		if err == nil {
			w.ledger.produced(records)
		}
	}
}

func (c client) coordinator(ctx context.Context, kind int8, key string) (int32, error) {
	resp, err := c.Request(ctx, &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: []string{key}})
	if err != nil {
		return 0, err
	}
	found := resp.(*kmsg.FindCoordinatorResponse).Coordinators[0]
	return found.NodeID, kerr.ErrorForCode(found.ErrorCode)
}

// drained returns nil if the queue starts at the end of each partition.
func drained(ctx context.Context, c client) error {
	node, err := c.coordinator(ctx, 0, queueName)
	if err != nil {
		return err
	}
	resp, err := c.RequestAt(ctx, node, &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: queueName}},
	})
	if err != nil {
		return err
	}
	g, starts := resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0], map[int]int64{}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			starts[int(p.Partition)] = p.StartOffset
		}
	}
	err = kerr.ErrorForCode(g.ErrorCode)
	for i := 0; i < inputPartitions && err == nil; i++ {
		var end int64
		if end, err = c.p.w.endOf(ctx, input, int32(i)); err == nil && starts[i] != end {
			err = fmt.Errorf("partition %d ends at %d, and the queue starts at %d", i, end, starts[i])
		}
	}
	return err
}

// endOf asks every node, because a deposed leader reports an earlier end until it hears of its successor.
func (w *world) endOf(ctx context.Context, topic string, partition int32) (end int64, _ error) {
	for i, m := range w.machines {
		c, ok := m.connect()
		if !ok {
			return 0, fmt.Errorf("node %d does not serve", m.id)
		}
		b, err := c.BoundsOf(ctx, topic, partition)
		if err != nil {
			return 0, err
		}
		if i > 0 && b.End != end {
			w.count("differing ends of " + topic)
		}
		end = max(end, b.End)
	}
	return end, nil
}

// readAll returns the committed records of a topic, once no transaction is open in it.
func (w *world) readAll(topic string, partitions int32) (all []front.Stored) {
	for partition := range partitions {
		at := front.Position{Topic: topic, Partition: partition}
		w.insist("read "+topic, func(ctx context.Context, c client) error {
			end, err := w.endOf(ctx, topic, partition)
			for err == nil && at.Offset < end {
				var page front.Page
				if page, err = c.Read(ctx, at, front.ReadOptions{Wait: 200 * ms}); err == nil {
					all, at = append(all, page.Records...), page.Next
				}
			}
			return err
		})
	}
	return all
}
