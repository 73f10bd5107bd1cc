package failfast

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// silenceMin is how long an address must have been silent before its connections can be dropped. It spares a
	// working node that an outdated list lacks.
	silenceMin = time.Second
	// askPause is the time between two requests for the list of nodes.
	askPause = 250 * time.Millisecond
	// shunTime is how long a dropped address is not dialed, so that the clients ask others who leads now.
	shunTime = time.Second
)

// DialFunc is the argument of kgo.Dialer.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Watch drops the connections to a silent address once another node no longer lists it. To a client that looks like
// a node that was killed, so it repeats its requests at the successor: all of them must be safe to repeat. A node that
// is still listed may take as long as the client allows.
//
// The clients of one cluster may share a Watch. It sends nothing while responses arrive, or to a single node.
type Watch struct {
	clock clock.Clock

	mu      sync.Mutex
	clients []*kgo.Client
	idle    chan struct{}       // is closed with the last client
	peers   map[string]*peer    // by address
	asked   map[kgo.Broker]bool // nodes that have yet to send their list
}

// peer is the state of one address.
type peer struct {
	conns     map[*watchedConn]bool
	waiting   int           // dials, reads and writes under way
	since     time.Duration // the start of the wait, or the last bytes that arrived during it
	isNode    bool          // the cluster has listed this address
	patience  time.Duration
	shunUntil time.Duration
}

func (p *peer) isSilent(now time.Duration) bool { return p.waiting > 0 && now-p.since >= p.patience }

// NewWatch returns a Watch without clients. It needs no closing.
func NewWatch(clk clock.Clock) *Watch {
	return &Watch{clock: clk, peers: map[string]*peer{}, asked: map[kgo.Broker]bool{}}
}

// Options put a client that connects with dial under the watch.
func (w *Watch) Options(dial DialFunc) []kgo.Opt {
	return []kgo.Opt{kgo.WithHooks(w), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		return w.dial(ctx, dial, network, addr)
	})}
}

// OnNewClient implements kgo.HookNewClient.
func (w *Watch) OnNewClient(cl *kgo.Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clients = append(w.clients, cl)
	if len(w.clients) == 1 {
		w.idle = make(chan struct{})
		go w.run(w.idle)
	}
}

// OnClientClosed implements kgo.HookClientClosed.
func (w *Watch) OnClientClosed(cl *kgo.Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.Index(w.clients, cl)
	if at < 0 { // it was closed before
		return
	}

	w.clients = slices.Delete(w.clients, at, at+1)
	if len(w.clients) == 0 {
		close(w.idle)
	}
}

// OnBrokerConnect implements kgo.HookBrokerConnect. Bootstrap addresses have negative ids.
func (w *Watch) OnBrokerConnect(node kgo.BrokerMetadata, _ time.Duration, _ net.Conn, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if node.NodeID >= 0 {
		p := w.peer(address(node.Host, node.Port))
		p.isNode, p.patience = true, silenceMin
	}
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// peer returns the entry of an address, and creates it if need be; under mu.
func (w *Watch) peer(addr string) *peer {
	if w.peers[addr] == nil {
		w.peers[addr] = &peer{conns: map[*watchedConn]bool{}, patience: silenceMin}
	}
	return w.peers[addr]
}

// run asks the nodes in turn while an address is silent.
func (w *Watch) run(idle <-chan struct{}) {
	for turn := 0; clock.SleepUnless(w.clock, askPause, idle); {
		var nodes []*kgo.Broker
		for _, cl := range w.clientsIfSilent() {
			if known := cl.DiscoveredBrokers(); len(known) > len(nodes) {
				nodes = known
			}
		}

		if len(nodes) > 1 {
			w.askOne(nodes, turn)
			turn++
		}
	}
}

// clientsIfSilent returns no clients unless an address is silent.
func (w *Watch) clientsIfSilent() []*kgo.Client {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.peers {
		if p.isSilent(w.clock.Mono()) {
			return slices.Clone(w.clients)
		}
	}
	return nil
}

// askOne starts a request at one of the nodes that owe no response.
func (w *Watch) askOne(nodes []*kgo.Broker, turn int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	nodes = slices.DeleteFunc(nodes, func(n *kgo.Broker) bool { return w.asked[*n] })
	if len(nodes) > 0 {
		node := nodes[turn%len(nodes)]
		w.asked[*node] = true
		go w.ask(node)
	}
}

// ask drops the silent addresses that a node does not list. The request is never canceled, since that would close a
// connection which the client's own requests share. It ends with the client, or at the client's time limit.
func (w *Watch) ask(node *kgo.Broker) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	resp, err := req.RequestWith(context.Background(), node)

	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.asked, *node)
	if err != nil || len(resp.Brokers) == 0 {
		return
	}

	for addr, p := range w.peers {
		isAddr := func(b kmsg.MetadataResponseBroker) bool { return address(b.Host, b.Port) == addr }
		if p.isSilent(w.clock.Mono()) && !slices.ContainsFunc(resp.Brokers, isAddr) {
			w.drop(p)
		}
	}
}

// drop ends all connections to an address, and has the clients look up the leaders; under mu.
func (w *Watch) drop(p *peer) {
	p.shunUntil = w.clock.Mono() + shunTime
	for c := range p.conns {
		c.abort()
	}
	for _, cl := range w.clients {
		cl.ForceMetadataRefresh()
	}

	// A bootstrap address can be another name of a listed node that is only slow, so it gets more time at each attempt.
	if !p.isNode {
		p.patience *= 2
	}
}
