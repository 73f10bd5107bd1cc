package main

import (
	"net"
	"sync"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rediscoverPause spaces the lookups, each of which may fail to connect in its turn.
const rediscoverPause = time.Second

// rediscover makes a client look up the nodes' addresses when one cannot be reached. By itself, the client retries a
// coordinator at its old address after that node was replaced by another machine.
type rediscover struct {
	clock  clock.Clock
	client *kgo.Client

	mu   sync.Mutex
	next time.Duration
}

// OnNewClient implements kgo.HookNewClient.
func (r *rediscover) OnNewClient(cl *kgo.Client) { r.client = cl }

// OnBrokerConnect implements kgo.HookBrokerConnect. Bootstrap addresses have negative ids.
func (r *rediscover) OnBrokerConnect(node kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || node.NodeID < 0 {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if now := r.clock.Mono(); now >= r.next {
		r.next = now + rediscoverPause
		r.client.ForceMetadataRefresh()
	}
}
