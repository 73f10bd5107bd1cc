package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"sekali/internal/cli/failfast"
	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A client retries after retryPause, and each time waits that much longer, up to retryPauseMax.
const retryPause, retryPauseMax = 250 * time.Millisecond, time.Second

const dialTimeoutMax = 5 * time.Second

// withTLS is a kgo.Dialer for TLS with its configuration in view, for a dialer that takes its place.
type withTLS struct {
	kgo.Opt
	config func() *tls.Config
	dial   failfast.DialFunc
}

// dialWithTLS asks config for each connection, so that a renewed certificate needs no restart.
func dialWithTLS(config func() *tls.Config) withTLS {
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeoutMax}, Config: config()}
		return dialer.DialContext(ctx, network, addr)
	}
	return withTLS{kgo.Dialer(dial), config, dial}
}

// passOverFrozenNodes returns what makes a client with these options leave a silent node, and notice its successor.
func (f *clientFlags) passOverFrozenNodes(given []kgo.Opt) []kgo.Opt {
	dialer := &failfast.Dialer{Clock: clock.Real(), Timeout: f.dialTimeout()}
	for _, opt := range given {
		if secure, is := opt.(withTLS); is {
			dialer.TLS = secure.config
		}
	}

	const libraryRetries = 20
	opts := []kgo.Opt{
		kgo.Dialer(dialer.Dial),
		kgo.MetadataMinAge(retryPause / 2), // a retry must not find the old leader in the cache
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(time.Duration(tries)*retryPause, retryPauseMax) }),
		kgo.RequestRetries(libraryRetries + int(f.Timeout/retryPauseMax)),
	}
	if f.frozen != nil {
		opts = append(opts, f.frozen.Options(dialer.Dial)...)
	}
	return opts
}

// repeatAtSuccessor makes the command's clients give up the requests that wait at a node when the cluster fences it.
// It is for commands whose requests are all safe to repeat.
func (f *clientFlags) repeatAtSuccessor() { f.frozen = failfast.NewWatch(clock.Real()) }

// mirrorOptions are the options with the effect of repeatAtSuccessor. They have no failfast.Dialer, which fails the
// first attempts at a slow node: the nodes of a mirror can be far away, and some of its calls make only one attempt.
func (f *clientFlags) mirrorOptions() ([]kgo.Opt, error) {
	opts, err := f.options()
	if err != nil {
		return nil, err
	}

	dial := (&net.Dialer{Timeout: f.dialTimeout()}).DialContext
	for _, opt := range opts {
		if secure, is := opt.(withTLS); is {
			dial = secure.dial
		}
	}
	return append(opts, failfast.NewWatch(clock.Real()).Options(dial)...), nil
}

func (f *clientFlags) dialTimeout() time.Duration { return min(f.Timeout, dialTimeoutMax) }

// logDirs describes the directories of all live nodes. It returns none to a user who may not describe the cluster.
func logDirs(ctx context.Context, adm *kadm.Client) (kadm.DescribedAllLogDirs, error) {
	dirs, err := failfast.AllNodes(func() (kadm.DescribedAllLogDirs, error) { return adm.DescribeAllLogDirs(ctx, nil) })
	if errors.Is(unwrapShards(err), kerr.ClusterAuthorizationFailed) {
		return nil, nil
	}
	return dirs, err
}

// listTransactions asks all live nodes.
func listTransactions(ctx context.Context, adm *kadm.Client, producers []int64, states []string) (
	kadm.ListedTransactions, error) {
	return failfast.AllNodes(func() (kadm.ListedTransactions, error) {
		return adm.ListTransactions(ctx, producers, states)
	})
}

// describeTransactions asks the coordinators of these ids.
func describeTransactions(ctx context.Context, adm *kadm.Client, ids ...string) (kadm.DescribedTransactions, error) {
	return failfast.Coordinator(ctx, func() (kadm.DescribedTransactions, error) {
		return adm.DescribeTransactions(ctx, ids...)
	})
}
