package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// A site is the source or the target. Each node has a second listener, which only `sekali mirror` uses.
type site struct {
	*localcluster.Cluster
	name            string
	skew            time.Duration // each node's second listener is so much farther away than the one before
	mirrorAddrs     []string
	admin           *kadm.Client
	stages, writers *clients
}

// sourceSkew makes the mirror see the source's brokers at different moments, so that many cuts lie between the markers
// of one transaction.
const sourceSkew = 20 * time.Millisecond

var commonSettings = []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=1000", "auto.create.topics.enable=false"}

func (r *round) startSource(ctx context.Context) error {
	r.from = &site{name: "source", skew: sourceSkew}
	if r.kafka && r.pool {
		return r.startSite(ctx, r.from, 2, r.kafkaBroker(ctx))
	}
	if r.kafka {
		return r.startSite(ctx, r.from, localcluster.Size, r.kafkaBroker(ctx))
	}
	return r.startSite(ctx, r.from, localcluster.Size, r.daemon(r.from, r.source))
}

func (r *round) startTarget(ctx context.Context) error {
	r.to = &site{name: "target"}
	return r.startSite(ctx, r.to, r.nodes, r.daemon(r.to, r.sekali))
}

func (r *round) startSite(ctx context.Context, s *site, nodes int, program localcluster.Program) (err error) {
	if err := errors.Join(os.Mkdir(r.path(s.name), 0o700), r.writeCredentials(ctx, s)); err != nil {
		return err
	}
	if s.Cluster, err = localcluster.StartNodes(ctx, r.path(s.name), nodes, program); err != nil {
		return err
	}
	r.atEnd(func() {
		if err := s.Close(); err != nil {
			r.log.Print(err)
		}
	})
	if s.admin, err = kadm.NewOptClient(clientOptions(s.bootstrap())...); err == nil {
		r.atEnd(s.admin.Close)
	}
	return err
}

func (r *round) daemon(s *site, binary string) localcluster.Program {
	return func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		listeners, err := r.listeners(s, n, "")
		if err != nil {
			return nil, err
		}
		command, err := localcluster.Sekali(binary, slices.Concat(commonSettings, listeners, r.securitySettings(s),
			[]string{"transaction.two.phase.commit.enable=true", "sekali.wal.bytes=16MiB"})...)(c, n)
		listen := slices.Index(command, "--listen")
		return slices.Delete(command, listen, listen+2), err
	}
}

// listeners opens the link to a node's second listener, and returns the settings of both. More is appended to the list.
func (r *round) listeners(s *site, n *localcluster.Node, more string) ([]string, error) {
	addrs, release, err := porttest.Reserve(2)
	if err != nil {
		return nil, err
	}
	r.atEnd(release)
	bound, advertised := addrs[0], addrs[0]
	if delay := time.Duration(n.ID-1) * s.skew; delay > 0 {
		advertised = addrs[1]
		closeLink, err := openLink(advertised, bound, lateRequests(delay))
		if err != nil {
			return nil, err
		}
		r.atEnd(closeLink)
	}
	s.mirrorAddrs = append(s.mirrorAddrs, advertised)
	protocol := "PLAINTEXT"
	if r.secured {
		protocol = "SASL_SSL"
	}
	return []string{"listeners=PLAINTEXT://" + n.Addr + ",MIRROR://" + bound + more,
		"advertised.listeners=PLAINTEXT://" + n.Addr + ",MIRROR://" + advertised,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,MIRROR:" + protocol}, nil
}

func (s *site) bootstrap() string { return strings.Join(s.Addrs(), ",") }

// clientOptions are those of a franz-go client that finds a new leader quickly.
func clientOptions(bootstrap string, more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.DisableClientMetrics(),
		kgo.AlwaysRetryEOF(), // a node may be killed before its first response on a connection
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.RequestRetries(200),
		kgo.MetadataMinAge(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 150 * time.Millisecond })}, more...)
}
