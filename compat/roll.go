package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	library "sekali/compat/client"
)

const (
	rollInstances  = 3 // the first is a static member
	rollPartitions = 6
	rollIn         = "roll-in"
	rollOut        = "roll-out"
	rollGroup      = "roll"
)

// fleet is the instances of one exactly-once loop. Each reports the partitions that it takes and gives up, and waits
// for a reply, so owner is exact.
type fleet struct {
	on *cluster
	c  *client

	mu       sync.Mutex
	running  [rollInstances]*instance
	owner    map[string]*instance // by partition
	failures []error
	retries  int
}

type instance struct {
	name     string
	program  *stepper
	ended    chan struct{}
	commits  int
	stopping bool
}

// roll restarts three instances one at a time with group.protocol=consumer, and again with the classic protocol. The
// group's coordinator is killed once in the mixed group and once at the downgrade.
func (on *cluster) roll(ctx context.Context, c *client) (string, error) {
	if err := errors.Join(on.CreateTopic(ctx, rollIn, rollPartitions, nil),
		on.CreateTopic(ctx, rollOut, rollPartitions, nil), on.lengthenSession(ctx)); err != nil {
		return "", err
	}
	f := &fleet{on: on, c: c, owner: map[string]*instance{}}
	written, stop, fed := 0, make(chan struct{}), make(chan error, 1)
	go func() {
		fed <- feed(ctx, on.bench.ref.bootstrap, rollIn, stop, func() *kgo.Record {
			written++
			return &kgo.Record{Partition: int32((written - 1) % rollPartitions), Value: fmt.Append(nil, written-1)}
		})
	}()
	err := f.rollBothWays(ctx)
	close(stop)
	if err = errors.Join(err, <-fed); err == nil {
		err = f.drained(ctx, written)
	}
	for i := range slices.Backward(f.running[:]) { // the static one last: the others would wait for its session to end
		err = errors.Join(err, f.stop(i))
	}
	if err = errors.Join(err, errors.Join(f.failures...)); err == nil {
		err = f.onceEach(ctx, written)
	}
	return fmt.Sprintf("%d records once, %d restarts, 2 times kill -9 of the coordinator, %d transactions done again",
		written, 2*rollInstances, f.retries), err
}

// lengthenSession gives the group a session that outlasts a failover; the nodes' own is short.
func (on *cluster) lengthenSession(ctx context.Context) error {
	cl, err := kgo.NewClient(library.Seeds(on.bench.ref.bootstrap))
	if err != nil {
		return err
	}
	defer cl.Close()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: rollGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "consumer.session.timeout.ms", Value: kmsg.StringPtr("45000")}}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

func (f *fleet) rollBothWays(ctx context.Context) error {
	for i := range f.running {
		if err := f.start(ctx, i, "classic"); err != nil {
			return err
		}
	}
	if err := f.await(ctx, 0); err != nil {
		return fmt.Errorf("before the roll: %w", err)
	}
	for _, step := range []struct {
		instance int
		protocol string
		upgraded int // instances of the consumer protocol afterwards
		kill     bool
	}{
		{0, "consumer", 1, false}, {1, "consumer", 2, true}, {2, "consumer", 3, false},
		{0, "classic", 2, false}, {1, "classic", 1, false}, {2, "classic", 0, true},
	} {
		err := f.stop(step.instance)
		if err == nil && step.kill {
			err = f.on.kill(ctx, f.on.groupCoordinator(rollGroup))
		}
		if err == nil {
			err = f.start(ctx, step.instance, step.protocol)
		}
		if err == nil {
			err = f.await(ctx, step.upgraded)
		}
		if err != nil {
			return fmt.Errorf("instance %d to the %s protocol: %w", step.instance, step.protocol, err)
		}
	}
	return nil
}

func (f *fleet) start(ctx context.Context, i int, protocol string) error {
	id, static := fmt.Sprint("roll-", i), ""
	if i == 0 {
		static = id
	}
	program, err := f.c.spawn(ctx, "roll", f.on.bench.ref.bootstrap, rollIn, rollOut, rollGroup, id, static, protocol)
	if err != nil {
		return err
	}
	in := &instance{name: id + " (" + protocol + ")", program: program, ended: make(chan struct{})}
	f.running[i] = in
	go func() {
		defer close(in.ended)
		for line := range program.lines {
			if f.hear(in, line) {
				_ = program.answer("go") // it may be ending
			}
		}
		f.hear(in, "ended")
	}()
	return nil
}

// hear takes one line of an instance, and reports whether it waits for a reply.
func (f *fleet) hear(in *instance, line string) (waits bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch what, rest, _ := strings.Cut(line, " "); {
	case what == "again" || what == "fenced" || what == "ended" && !in.stopping:
		f.failures = append(f.failures, fmt.Errorf("%s: %s", in.name, line))
		return false
	case what == "retry":
		f.retries++
		return false
	case what == "committed":
		in.commits++
	case what == "took" && !in.stopping:
		for _, p := range strings.Fields(rest) {
			if other := f.owner[p]; other != nil && other != in {
				f.failures = append(f.failures, fmt.Errorf("%s took partition %s of %s", in.name, p, other.name))
			}
			f.owner[p] = in
		}
	case what == "gave":
		for _, p := range strings.Fields(rest) {
			if f.owner[p] == in {
				delete(f.owner, p)
			}
		}
	}
	return true
}

// stop ends an instance in order. From now on it gets no reply, so it begins no commit.
func (f *fleet) stop(i int) error {
	in := f.running[i]
	if in == nil {
		return nil
	}
	f.mu.Lock()
	in.stopping, f.running[i] = true, nil
	for p, owner := range f.owner {
		if owner == in {
			delete(f.owner, p)
		}
	}
	f.mu.Unlock()
	closed := in.program.in.Close()
	<-in.ended
	if _, err := in.program.wait(); err != nil || closed != nil {
		return fmt.Errorf("%s: %w", in.name, errors.Join(err, closed))
	}
	return nil
}

// await waits until every instance has its share of the partitions and has committed with it, and the coordinator
// reports so many members of the consumer protocol.
func (f *fleet) await(ctx context.Context, upgraded int) error {
	var since [rollInstances]int
	var described error
	for ; ; time.Sleep(50 * time.Millisecond) {
		f.mu.Lock()
		shares, busy, failed := map[*instance]int{}, 0, len(f.failures) > 0
		for _, in := range f.owner {
			shares[in]++
		}
		for i, in := range f.running {
			if shares[in] != rollPartitions/rollInstances || since[i] == 0 {
				since[i] = in.commits + 1
			} else if in.commits >= since[i] {
				busy++
			}
		}
		f.mu.Unlock()
		switch {
		case failed:
			return errors.New("an instance has failed")
		case ctx.Err() != nil:
			return fmt.Errorf("%d instances at work, %d with partitions: %w", busy, len(shares),
				errors.Join(ctx.Err(), described))
		case busy == rollInstances:
			if described = f.checkMembers(ctx, upgraded); described == nil {
				return nil
			}
		}
	}
}

// checkMembers checks that the group is classic if no instance is upgraded, and else has a member of the right
// protocol for each.
func (f *fleet) checkMembers(ctx context.Context, upgraded int) error {
	ref, err := newReference(f.on.bench.ref.bootstrap) // an older client keeps dialling a killed coordinator
	if err != nil {
		return err
	}
	defer ref.close()
	described, err := ref.admin.DescribeConsumerGroups(ctx, rollGroup)
	g, n := described[rollGroup], 0
	if upgraded == 0 && errors.Is(g.Err, kerr.GroupIDNotFound) {
		return nil
	}
	for _, m := range g.Members {
		n += int(m.MemberType) // 0 is classic, 1 is consumer
	}
	if upgraded == 0 || n != upgraded || len(g.Members) != rollInstances {
		return errors.Join(err, g.Err,
			fmt.Errorf("a consumer group of %d members, %d of them upgraded; want %d", len(g.Members), n, upgraded))
	}
	return nil
}

// drained waits until the group has committed all that was written.
func (f *fleet) drained(ctx context.Context, written int) error {
	return f.on.Await(ctx, func() error {
		offsets, err := f.on.bench.ref.admin.FetchOffsets(ctx, rollGroup)
		sum := 0
		for _, o := range offsets[rollIn] {
			sum += int(o.At)
		}
		if sum != written {
			return errors.Join(err, fmt.Errorf("%d of %d records are committed", sum, written))
		}
		return nil
	})
}

// onceEach checks that the output has every record of the input once, in the order of its partition.
func (f *fleet) onceEach(ctx context.Context, written int) error {
	var read [rollPartitions]int
	var wrong error
	total := 0
	err := library.ReadAll(ctx, f.on.bench.ref.bootstrap, rollOut, kgo.ReadCommitted(), func(r *kgo.Record) {
		if want := fmt.Sprint(read[r.Partition]*rollPartitions + int(r.Partition)); string(r.Value) != want && wrong == nil {
			wrong = fmt.Errorf("partition %d has record %s where %s belongs", r.Partition, r.Value, want)
		}
		read[r.Partition]++
		total++
	})
	if total != written {
		err = errors.Join(err, fmt.Errorf("%d records, want %d", total, written))
	}
	return errors.Join(err, wrong)
}
