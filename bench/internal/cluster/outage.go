package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"sekali/internal/localcluster"
)

const (
	// outageMax is when a fault is mended although a client still waits. A longer pause stands for an endless one.
	outageMax = 100 * time.Second
	slowFlush = 700 * time.Millisecond
)

// outage measures a fault with all three clients at once. A round's value is that of the slowest.
type outage struct {
	inject fault
	repeat int           // rounds for each of -rounds
	hold   time.Duration // for which the fault lasts at least, since its effect may come late
	// With recovery the value is not the longest wait, but the time of the last one above half of slowFlush.
	recovery bool
	// With silent the fault leaves connections open. The clients are impatient, and the quickest one counts, since it
	// has waited least on its dead connection.
	silent bool
	// With demotes the nodes restart after each round. One that is demoted again and again would otherwise wait up to
	// ten minutes before it leads.
	demotes bool
}

func (o outage) row(name, title, target string, met func(_, _ *result) bool) row {
	return row{name: name, title: title, target: target, met: met, partitions: 3, repeat: o.repeat, measure: o.measure}
}

func (o outage) measure(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
	all, worst := &result{}, make([]float64, len(clientNames))
	for round := range opt.Rounds * max(o.repeat, 1) {
		values, err := o.withProbes(ctx, c, partitions, round)
		if err == nil && o.demotes {
			_, err = restart(ctx, c, round)
		}
		if err != nil {
			return nil, err
		}
		for i, v := range values {
			worst[i] = max(worst[i], v)
		}
		if all.values = append(all.values, slices.Max(values)); o.silent {
			all.values[round] = slices.Min(values)
		}
	}
	var each []string
	for i, name := range clientNames {
		each = append(each, fmt.Sprintf("%s %.2f s", name, worst[i]))
	}
	all.text = fmt.Sprintf("median %.2f s, worst %.2f s of %d (worst of %s)", all.median(), all.worst(), len(all.values),
		strings.Join(each, ", "))
	if slices.Max(worst) >= outageMax.Seconds() {
		all.text += fmt.Sprintf("; a fault is mended after %.0f s", outageMax.Seconds())
	}
	return all, nil
}

// withProbes plays a round with clients of its own.
func (o outage) withProbes(ctx context.Context, c *localcluster.Cluster, partitions int32, n int) ([]float64, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	probes, err := startProbes(ctx, fail, c, partitions, o.silent)
	if err != nil {
		return nil, err
	}
	values, err := o.round(ctx, c, probes, n)
	return values, errors.Join(err, context.Cause(ctx))
}

// round returns each probe's value.
func (o outage) round(ctx context.Context, c *localcluster.Cluster, probes []*probe, round int) ([]float64, error) {
	err := c.Rebalance(ctx)
	for _, p := range probes {
		err = errors.Join(err, p.sweep(ctx))
	}
	if err != nil {
		return nil, err
	}
	for _, p := range probes {
		_, _ = p.take() // the error stays
	}
	mend, err := o.inject(ctx, c, round)
	if err != nil {
		return nil, err
	}
	values, errs := make([]float64, len(probes)), make([]error, len(probes))
	lasting, over := context.WithTimeout(ctx, outageMax)
	var watchers sync.WaitGroup
	for i, p := range probes {
		watchers.Go(func() { values[i], errs[i] = o.watch(ctx, p) })
	}
	go func() {
		watchers.Wait()
		over()
	}()
	<-lasting.Done()
	err = mend()
	watchers.Wait()
	return values, errors.Join(append(errs, err)...)
}

func (o outage) watch(ctx context.Context, p *probe) (seconds float64, _ error) {
	for began, last := time.Now(), false; !last; {
		last = time.Since(began) >= o.hold
		failure := p.sweep(ctx)
		longest, err := p.take()
		switch {
		case failure != nil || err != nil:
			return 0, errors.Join(failure, err)
		case !o.recovery:
			seconds = max(seconds, longest.Seconds())
		case longest > slowFlush/2:
			seconds = time.Since(began).Seconds()
		}
	}
	return seconds, nil
}

// linkRow breaks each of the three links in turn: first in both directions, then in one, and then in the other.
func linkRow() row {
	network := new(localcluster.Network)
	inject := func(ctx context.Context, c *localcluster.Cluster, round int) (func() error, error) {
		nodes, err := c.FromQuorumLeader(ctx)
		if err != nil {
			return nil, err
		}
		a, b, way := nodes[round%3], nodes[(round+1)%3], round/3%3
		if way != 2 {
			err = network.Drop(a, b)
		}
		if way != 1 {
			err = errors.Join(err, network.Drop(b, a))
		}
		return network.Restore, err
	}
	r := outage{inject: inject, repeat: 3, hold: 15 * time.Second, demotes: true}.row("link",
		"pause when one link loses all packets, in either direction or both", "≤ 5 s", atMost(5))
	r.network = network
	return r
}

func slowDisk(ctx context.Context, c *localcluster.Cluster, round int) (func() error, error) {
	n, err := victim(ctx, c, round)
	if err != nil {
		return nil, err
	}
	strace, err := n.DelayFlushes(slowFlush)
	return func() error {
		defer strace.Kill()
		return strace.Alive()
	}, err
}

func powerCut(ctx context.Context, c *localcluster.Cluster, round int) (func() error, error) {
	lost, err := victim(ctx, c, round)
	if err != nil {
		return nil, err
	}
	err = c.PowerOffAll()
	for _, n := range c.Nodes {
		if n != lost {
			err = errors.Join(err, n.Start())
		}
	}
	return lost.Start, err
}
