package sekalitest

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/front"
	"sekali/internal/vfs"
	"sekali/meta"
)

// patience bounds every wait of a test for the broker.
const patience = 30 * time.Second

// Broker is a single node or a cluster that lives as long as one test.
type Broker struct {
	t      testing.TB
	clock  clock.Clock
	config broker.Config
	log    logTail
	nodes  []*node
	web    net.Listener
	faults faults
	memory *network // in a bubble of testing/synctest; else nil

	// Nil for a single node.
	peers      *peertest.Network
	meta       meta.MetadataStore
	metaCloser io.Closer

	goroutines sync.WaitGroup
	lifecycle  sync.Mutex // held while nodes start or end

	dbMu sync.Mutex
	db   *sekali.DB
}

// Start starts a broker and returns when it serves and the topics of the options have leaders. The broker stops in the
// test's cleanup. An invalid option ends the test.
//
// Inside a bubble of testing/synctest the broker opens no socket, since a goroutine that waits on one would keep the
// bubble's clock still. Its addresses are then reached only through [Broker.DB] and [Broker.DialContext].
func Start(t testing.TB, o ...Option) *Broker {
	t.Helper()

	b := &Broker{t: t, clock: clock.Real()}
	opts, err := newOptions(o)
	b.check("Start", err)
	b.config = opts.config
	if clock.InBubble() {
		b.memory = &network{}
	}

	_ = b.config.Anchor() // now, since a restart may come after t.Chdir; without it the paths stay relative
	dir := ""
	if opts.onDisk {
		dir = b.config.Path(t.TempDir()) // first, so that it is removed after the nodes have ended
	}

	t.Cleanup(b.close)
	b.check("Start", b.assemble(opts.nodes, dir))
	b.check("Start", b.restart(b.nodes))
	b.check("Start", b.createTopics(opts.topics))
	return b
}

func (b *Broker) check(call string, err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatalf("sekalitest: %s: %v", call, err)
	}
}

// assemble makes what outlives a kill: ports, disks, and a cluster's network and metadata.
func (b *Broker) assemble(nodes int, dir string) (err error) {
	for id := int32(1); int(id) <= nodes; id++ {
		n := &node{id: id, dir: fmt.Sprintf("%s/node%d", dir, id)}
		if dir == "" {
			n.mem = vfs.NewMem()
		}
		n.port, err = b.listen(fmt.Sprintf(memoryKafkaAddr, id), func(c net.Conn) { b.relayKafka(n, c) })
		if err != nil {
			return err
		}
		b.nodes = append(b.nodes, n)
	}

	b.web, err = b.listen(memoryHTTPAddr, b.relayHTTP)
	if err != nil || nodes == 1 {
		return err
	}

	b.peers = peertest.New(b.clock)
	b.meta, b.metaCloser, err = meta.Open("/", vfs.NewMem(), b.clock)
	return err
}

func (b *Broker) createTopics(topics []topic) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	running := b.running()
	for _, t := range topics {
		if err := running[0].owner().EnsureTopic(ctx, t.name, t.partitions, t.settings); err != nil {
			return fmt.Errorf("topic %q: %w", t.name, err)
		}
	}

	return b.await("the topics to have leaders", func(ctx context.Context, p *process) bool {
		return !slices.ContainsFunc(topics, func(t topic) bool {
			_, err := p.owner().Bounds(ctx, t.name)
			return err != nil
		})
	})
}

func (b *Broker) close() {
	b.t.Helper()
	if b.db != nil {
		_ = b.db.Close() // only a DB from Open can fail
	}

	for _, n := range b.nodes {
		_ = n.port.Close()
	}
	if b.web != nil {
		_ = b.web.Close()
	}

	b.kill(b.nodes, false)
	b.goroutines.Wait()
	if b.peers != nil {
		b.peers.Close()
	}
	if b.metaCloser != nil {
		_ = b.metaCloser.Close() // in memory, and not read again
	}

	for _, f := range b.faults.list() {
		if fired, _ := f.progress(); fired == 0 {
			b.t.Errorf("sekalitest: the fault %s never fired", f.describe())
		}
	}
	if b.t.Failed() {
		b.t.Logf("sekalitest: the end of the broker's log:\n%s", b.log.String())
	}
}

// Addrs returns the Kafka address of each node, as HOST:PORT, in the order of their numbers. They never change.
func (b *Broker) Addrs() []string {
	addrs := make([]string, len(b.nodes))
	for i, n := range b.nodes {
		addrs[i] = n.port.Addr().String()
	}
	return addrs
}

// URL returns the base of the HTTP API, such as http://127.0.0.1:41234; the console is at URL() + "/console". It never
// changes, and each connection goes to the first running node. Rules do not apply to HTTP.
func (b *Broker) URL() string { return "http://" + b.web.Addr().String() }

// DB returns a client of the Go API, the same at each call. It is connected to [Broker.Addrs], so rules and kills hit
// it as they hit any client. The first call needs a running node. The test's cleanup closes it.
func (b *Broker) DB() *sekali.DB {
	b.t.Helper()
	b.dbMu.Lock()
	defer b.dbMu.Unlock()
	if b.db == nil {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		db, err := sekali.Connect(front.WithDial(ctx, b.DialContext), b.Addrs(), sekali.ConnectOptions{})
		b.check("DB", err)
		b.db = db
	}
	return b.db
}

// Records returns all committed records of a topic: partition after partition, each in the order of its offsets. That
// includes those which an open transaction still holds back from consumers, so no duplicate can hide there. No rule or
// ACL applies to it. It waits for elections and for the markers of transactions that are decided. It ends the test if
// the topic does not exist or no node runs.
func (b *Broker) Records(topic string) []sekali.Stored {
	b.t.Helper()
	running := b.running()
	if len(running) == 0 {
		b.t.Fatalf("sekalitest: Records: no node runs; call Restart first")
	}
	b.check("Records", b.await("decided transactions to end", markersWritten))

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	owner := running[0].owner()
	bounds, err := owner.Bounds(ctx, topic)
	b.check("Records", err)

	var all []sekali.Stored
	for partition, bound := range bounds {
		at := front.Position{Topic: topic, Partition: int32(partition), Offset: bound.Start}
		records, err := committed(ctx, owner, at, bound.End)
		b.check("Records", err)
		all = append(all, records...)
	}
	return all
}

// markersWritten reports whether p coordinates no transaction that is decided and not yet visible to readers.
func markersWritten(ctx context.Context, p *process) bool {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters = []string{"PrepareCommit", "PrepareAbort"}
	resp, err := req.RequestWith(ctx, p.owner())
	return err == nil && resp.ErrorCode == 0 && len(resp.TransactionStates) == 0
}

func stored(r front.Stored) sekali.Stored {
	out := sekali.Record{ID: r.ID, Key: r.Key, Value: r.Value, Time: r.Time}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, sekali.Header(h))
	}
	return sekali.Stored{Record: out, At: sekali.Position(r.At)}
}
