package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/internal/mirror"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit/bubble"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/sekalitest"
)

// outage is a bank on the simulated clock, with two slow workers and readers of its View.
type outage struct {
	*bank
	nodes    int
	bucket   *failingBucket
	warnings *lines // of the workers
	stop     func() // kills the workers, and ends the readers
}

const (
	outageTimeout = time.Second            // of a transaction
	outageCall    = 100 * time.Millisecond // of the workers' function, which gets two records
)

// The model of TestStateAgreesWithAModel meets what befalls a disk, a network or a site. No worker may end.
func TestStateAgreesWithAModelThroughOutages(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for name, happen := range map[string]func(*outage){
		"power cuts": (*outage).cutPower,
		"full disks": (*outage).fillDisks,
		"network":    (*outage).breakNetwork,
		"tiering":    (*outage).tier,
		"restore":    (*outage).restoreBackup,
		"switchover": (*outage).switchOver,
		"failover":   (*outage).failOver,
	} {
		for seed := range modelSeeds() {
			bubble.Subtest(t, fmt.Sprint(name, "/seed=", seed), func(t *testing.T) {
				o := newOutage(t, seed, name == "tiering")
				o.open()
				defer func() { o.stop() }()

				happen(o)
				o.pay(1, 0, 1, 2)
				o.balanced()
			})
		}
	}
}

func newOutage(t *testing.T, seed uint64, tiered bool) *outage {
	o := &outage{nodes: 1 + 2*int(seed%2), warnings: &lines{}}
	options := append(compacting(time.Minute), sekalitest.Nodes(o.nodes), sekalitest.StoringAsTheDaemon())
	if tiered {
		o.bucket = &failingBucket{Store: blob.NewDir(vfs.NewMem(), "/bucket")}
		url := fmt.Sprint("s3://memory/seed", seed)
		buckets.Store(url, o.bucket)
		t.Cleanup(func() { buckets.Delete(url) })
		options = append(options, sekalitest.Set("remote.log.storage.system.enable", "true"),
			sekalitest.Set("sekali.tier.url", url), sekalitest.Set("remote.log.manager.task.interval.ms", "100"))
	}
	o.bank = newBank(t, 5*time.Minute, options...)
	o.random, o.log = rand.New(rand.NewPCG(seed, 0)), o.warnings.warnings()

	// Without a delay, the clock would move only between commits, and no fault could meet one.
	for from := range int32(o.nodes) {
		for to := range int32(o.nodes) {
			if from != to {
				o.Peers().Delay(from+1, to+1, 100*time.Microsecond)
			}
		}
	}
	return o
}

// open starts the workers and the readers.
func (o *outage) open() {
	options := sekali.ProcessOptions{State: "state", MaxRecords: 2, Timeout: outageTimeout}
	slowly := func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
		time.Sleep(outageCall)
		return book(ctx, tx, in)
	}

	stops := []func(){o.work(options, slowly), o.work(options, slowly), o.audit(outageCall / 3)}
	o.stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// backlog sends work for about two seconds.
func (o *outage) backlog() { o.send(o.randomTransfers(12, 0, 1, 2)...) }

// midTransaction returns at a random step of a transaction. The workers must have a backlog.
func (o *outage) midTransaction() {
	steps := []sekalitest.Rule{{Request: kmsg.TxnOffsetCommit}, {Topic: "ledger"}, {Topic: "state"}}
	step := steps[o.random.IntN(len(steps))]
	step.Do = sekalitest.Delay(100 * time.Microsecond)
	o.Inject(step).Wait()

	if o.nodes > 1 { // up to the last marker
		time.Sleep(time.Duration(o.random.Int64N(int64(time.Millisecond))))
	}
}

// wantBacklog makes sure that a fault has come in the middle of the work.
func (o *outage) wantBacklog() {
	o.t.Helper()
	left := 0
	for partition, at := range o.offsets() {
		left += len(o.sent[fmt.Sprint(partition)]) - int(max(at, 0))
	}
	if left == 0 {
		o.t.Fatal("the workers have finished before the fault")
	}
}

func (o *outage) cutPower() {
	for range 4 {
		o.backlog()
		o.midTransaction()
		o.TearingPowerCut(o.random.Uint64())
		o.Restart()
	}
}

func (o *outage) fillDisks() {
	fill := func(node int) { o.Disk(node).SetCapacity(o.Disk(node).Used()) }
	o.backlog()
	o.backlog()
	o.midTransaction()
	for node := range o.nodes {
		fill(node + 1)
	}

	// The work stops, but the View still answers.
	o.await("a worker's warning", func() bool { return o.warnings.String() != "" })
	time.Sleep(3 * outageTimeout)
	if o.nodes == 1 { // on a cluster, Restart would wait for the full replicas to catch up
		o.Restart()
	}
	o.wantBacklog()
	_, err := o.balances(o.ctx)
	o.must(err)

	// A cluster needs only two disks.
	for node := range min(o.nodes, 2) {
		o.Disk(node + 1).SetCapacity(0)
	}
	o.balanced()
}

func (o *outage) breakNetwork() {
	o.backlog()
	for _, request := range []kmsg.Key{kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.Metadata} {
		o.Inject(sekalitest.Rule{Request: request, Times: 3, Do: sekalitest.LoseAnswer}).Wait()
	}

	// Each node in turn loses its peers but keeps its clients. Its messages get lost, or arrive late as after a pause.
	for node := int32(1); o.nodes > 1 && node <= 3; node++ {
		o.backlog()
		o.midTransaction()
		end := time.Now().Add(5 * time.Second)
		if o.random.IntN(2) == 0 {
			o.Peers().Isolate(node)
		} else {
			o.Peers().Filter(func(from, to int32, _ peer.Message) time.Duration {
				if from == node || to == node {
					return max(time.Until(end), 0)
				}
				return 0
			})
		}

		time.Sleep(time.Until(end))
		o.Peers().HealAll()
		o.balanced()
	}
}

// failingBucket rejects downloads while it is down.
type failingBucket struct {
	blob.Store
	down     atomic.Bool
	rejected atomic.Int32
}

func (b *failingBucket) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if b.down.Load() {
		b.rejected.Add(1)
		return nil, errors.New("the bucket is down")
	}
	return b.Store.Get(ctx, name, off, n)
}

// buckets takes the place of S3, by URL.
var buckets sync.Map

func init() {
	bucket.OpenS3 = func(c bucket.Config, _ vfs.FS, _ clock.Clock) (blob.Store, error) {
		b, _ := buckets.Load(c.URL)
		return b.(blob.Store), nil
	}
}

// tier has the workers find their input only in a bucket that is down at first. The ledger goes there too.
func (o *outage) tier() {
	o.backlog()
	o.midTransaction()
	o.stop()
	o.backlog()

	tiered := map[string]string{"remote.storage.enable": "true", "local.retention.bytes": "0"}
	o.must(o.db.EnsureTopic(o.ctx, "in", 3, tiered), o.db.EnsureTopic(o.ctx, "ledger", 1, tiered))
	o.awaitMoved("in")

	o.bucket.down.Store(true)
	o.open()
	o.await("a download", func() bool { return o.bucket.rejected.Load() > 0 })
	time.Sleep(3 * outageTimeout)
	o.wantBacklog()
	o.bucket.down.Store(false)

	o.midTransaction()
	o.Restart(1 + o.random.IntN(o.nodes))
	o.ledger()
	o.awaitMoved("ledger")
}

func (o *outage) awaitMoved(topic string) {
	bounds, err := o.db.Bounds(o.ctx, topic)
	o.must(err)
	for partition, b := range bounds {
		o.await("the records to leave the disk", func() bool {
			local, err := o.admin.ListLocalLogStartOffsets(o.ctx, topic)
			return err == nil && local[topic][int32(partition)].Offset >= b.End.Offset
		})
	}
}

// restoreBackup leaves the workers and the View running, with copies of a state that the backup lacks.
func (o *outage) restoreBackup() {
	o.backlog()
	time.Sleep(5 * outageCall)
	if o.nodes > 1 { // the leaders take their images between different transactions
		o.Peers().Filter(func(_, to int32, m peer.Message) time.Duration {
			if r, ok := m.(*peer.Replication); ok && len(r.BackupRequests) > 0 {
				return time.Duration(to) * outageCall / 2
			}
			return 0
		})
	}
	o.midTransaction()
	restore, sent := o.BackUp(1+o.random.IntN(o.nodes)), maps.Clone(o.sent)

	o.backlog()
	o.balanced()
	o.backlog()
	o.midTransaction()

	restore()
	o.sent = sent
	o.wantBacklog()
	o.backlog()
}

// standby is a second site, to which a mirror copies the bank.
type standby struct {
	*sekalitest.Broker
	from       *source.Client
	to         *target.Client
	stopMirror func()
}

// mirrorBusyWorkers returns in the middle of a transaction, when the standby has all input and some outcomes.
func (o *outage) mirrorBusyWorkers() *standby {
	clientOf := func(b *sekalitest.Broker) []kgo.Opt {
		return []kgo.Opt{kgo.SeedBrokers(b.Addrs()...), kgo.Dialer(b.DialContext), kgo.MetadataMinAge(outageCall)}
	}
	site := sekalitest.Start(o.t, sekalitest.Nodes(o.nodes), sekalitest.Set("log.cleaner.backoff.ms", "20"))
	s := &standby{Broker: site}
	var err1, err2 error
	s.from, err1 = source.New(clientOf(o.Broker)...)
	s.to, err2 = target.New(clientOf(s.Broker)...)
	o.must(err1, err2)
	o.t.Cleanup(s.from.Close)
	o.t.Cleanup(s.to.Close)

	ctx, cancel := context.WithCancel(o.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		err := mirror.Run(ctx, mirror.Options{Name: "dr", Source: s.from, Target: s.to, Interval: outageCall / 3,
			Log: slog.New(slog.DiscardHandler)})
		if err != nil && ctx.Err() == nil {
			o.t.Error("the mirror ended:", err)
		}
	})
	s.stopMirror = func() {
		cancel()
		running.Wait()
	}
	o.t.Cleanup(s.stopMirror)

	for range 2 { // the first round also creates the topics
		o.backlog()
		_, err := status.Wait(o.ctx, s.to, "dr")
		o.must(err)
	}
	o.midTransaction()
	return s
}

// moveTo starts the workers and the readers at the other site.
func (o *outage) moveTo(s *standby) {
	o.Broker, o.db, o.view = s.Broker, s.DB(), s.DB().View("state", sekali.ViewOptions{})
	o.wantBacklog()
	o.open()
}

func (o *outage) switchOver() {
	s := o.mirrorBusyWorkers()
	o.stop()
	_, err := takeover.Switch(o.ctx, s.from, s.to, "dr", takeover.SwitchOptions{Quiet: outageCall})
	o.must(err)

	// Nothing is lost, so nothing is repeated.
	offsets := o.offsets()
	o.moveTo(s)
	if got := o.offsets(); fmt.Sprint(got) != fmt.Sprint(offsets) {
		o.t.Errorf("the group has moved from %v to %v", offsets, got)
	}
}

func (o *outage) failOver() {
	s := o.mirrorBusyWorkers()
	o.Kill()
	o.stop()
	s.stopMirror()

	_, err := takeover.Promote(o.ctx, s.to, "dr", false)
	o.must(err)
	o.moveTo(s)
}

func TestStateWaitsForAKilledWorkerOnlyForItsTimeout(t *testing.T) {
	for seed := range modelSeeds() {
		bubble.Subtest(t, fmt.Sprint("seed=", seed), func(t *testing.T) {
			o := newOutage(t, seed, false)
			options := sekali.ProcessOptions{State: "state", Timeout: 3 * time.Second}
			kill := o.work(options, book)

			written := o.Inject(sekalitest.Rule{Topic: "state", Do: sekalitest.Delay(time.Minute)})
			o.transfer(0, mint, "ana", 100)
			written.Wait()
			o.work(options, book)
			time.Sleep(time.Duration(o.random.Int64N(int64(outageCall))))
			kill()

			killed := time.Now()
			o.transfer(1, "ana", "budi", 30)
			o.balanced()
			if stopped := time.Since(killed); stopped > options.Timeout+time.Second {
				t.Errorf("the work has stopped for %v", stopped)
			}
		})
	}
}
