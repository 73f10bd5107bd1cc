package origin

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
)

const (
	// watchEvery is the pause between two looks. For so long a cluster that returns can serve beside the node.
	watchEvery = time.Second

	// responseMax is far more than the Metadata of no topics takes.
	responseMax = 64 << 10

	correlationBytes = 4 // the header of a response
)

// Self is how a single node appears in its own Metadata.
type Self struct {
	ClusterID string
	NodeID    int32
}

// holder is who has an address.
type holder int

const (
	nobody   holder = iota // it refuses connections, or cannot be reached
	harmless               // this node through a proxy, or another cluster
	unknown                // it accepts connections but gives no Metadata, as with a login or TLS
	rival                  // a node of the cluster
)

// Watch looks for the return of the cluster. Its addresses may since have been put to any use, so only a response that
// names the cluster's id is proof. It connects to the recorded addresses alone, never to one that a response names.
type Watch struct {
	addrs []string
	self  Self
	log   *slog.Logger
	last  []holder // by address
}

// Watch returns the Watch of a node that listens on or advertises the addresses own.
func (nodes Nodes) Watch(ctx context.Context, own []string, self Self, log *slog.Logger) *Watch {
	addrs := slices.Concat(nodes...)
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)

	var each Nodes
	for _, addr := range addrs {
		each = append(each, []string{addr})
	}
	others := each.find(ctx, func(ctx context.Context, addr string) bool { return !reachesAny(ctx, addr, own) })
	return &Watch{addrs: others, self: self, log: log, last: make([]holder, len(others))}
}

// Run looks until the cluster has returned, which it reports as an error, or until ctx ends.
func (w *Watch) Run(ctx context.Context, clk clock.Clock) error {
	for len(w.addrs) > 0 && clock.SleepUnless(clk, watchEvery, ctx.Done()) {
		if err := w.Look(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Look returns an error if a node of the cluster responds. It warns once of each address that an unknown program takes.
func (w *Watch) Look(ctx context.Context) error {
	// One rival ends the look, so that a silent address does not delay the node's end.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	now := make([]holder, len(w.addrs))
	var probes sync.WaitGroup
	for i, addr := range w.addrs {
		probes.Go(func() {
			if now[i] = w.probe(ctx, addr); now[i] == rival {
				cancel()
			}
		})
	}
	probes.Wait()

	if i := slices.Index(now, rival); i >= 0 {
		return fmt.Errorf("its cluster runs again at %s, and clients would write to both. Each may have records that "+
			"the other lacks, so delete no data directory. To go on with this node, stop the cluster's nodes for good. "+
			"To look at this node's records, serve it on another port", w.addrs[i])
	}
	if ctx.Err() == nil {
		w.warn(now)
	}
	return nil
}

func (w *Watch) warn(now []holder) {
	var taken []string
	for i, addr := range w.addrs {
		if now[i] == unknown && w.last[i] != unknown {
			taken = append(taken, addr)
		}
	}
	w.last = now

	if len(taken) > 0 {
		w.log.Warn("the cluster that this node was restored from may run again; if so, stop one of the two, or clients "+
			"write to both", "accepting", strings.Join(taken, ","))
	}
}

func (w *Watch) probe(ctx context.Context, addr string) holder {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nobody
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	// No topic is named, so none is created.
	req := &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{}}
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("sekali")).AppendRequest(nil, req, 0)
	if _, err := conn.Write(frame); err != nil {
		return unknown
	}

	resp, err := readMetadata(conn, req.Version)
	if err != nil {
		return unknown
	}
	return w.self.judge(resp)
}

// judge tells who has sent a response. This node lists only itself, under whatever address it was reached. A node of
// the cluster that has the same id lists others as soon as it can take a write.
func (s Self) judge(resp *kmsg.MetadataResponse) holder {
	another := func(b kmsg.MetadataResponseBroker) bool { return b.NodeID != s.NodeID }
	if resp.ClusterID != nil && *resp.ClusterID == s.ClusterID && slices.ContainsFunc(resp.Brokers, another) {
		return rival
	}
	return harmless
}

func readMetadata(r io.Reader, version int16) (*kmsg.MetadataResponse, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size < correlationBytes || size > responseMax {
		return nil, errors.New("origin: no Kafka response")
	}

	frame := make([]byte, size)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}

	resp := &kmsg.MetadataResponse{Version: version}
	return resp, resp.ReadFrom(frame[correlationBytes:])
}
