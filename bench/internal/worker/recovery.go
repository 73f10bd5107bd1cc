package worker

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"sekali"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

const (
	// roomyState holds ten million keys, which the default does not.
	roomyState = 8 << 30
	// defaultTimeout is that of a transaction of Process.
	defaultTimeout = 10 * time.Second
)

// loads times how long a new View takes to load a state, and one of ten times the keys. A worker loads in the same way.
func (b *bench) loads(ctx context.Context, r row) error {
	sizes := []int{b.keys, 10 * b.keys}
	unit := func(keys int) string { return fmt.Sprintf("s to load %s keys", goal.Short(float64(keys))) }

	states := map[int]string{}
	for _, keys := range sizes {
		states[keys] = stateOf(rand.Text())
		if err := b.sekali.createState(ctx, states[keys], keys); err != nil {
			return err
		}
	}

	for round := range b.Rounds {
		for _, keys := range suite.InTurn(round, sizes...) {
			took, err := b.sekali.loadState(ctx, states[keys], keys)
			if err != nil {
				return err
			}
			b.figures.Add(r.name, unit(keys), ours, took.Seconds())
		}
	}

	small, large := b.figures.Of(r.name, unit(sizes[0]), ours), b.figures.Of(r.name, unit(sizes[1]), ours)
	b.results = append(b.results, goal.AtMost(2).Judge(r.name, unit(sizes[0]), small),
		goal.AtMost(12).Judge(r.name, "time for ten times the keys, against that", suite.Ratios(large, small)))
	return errors.Join(b.sekali.deleteState(ctx, states[sizes[0]]), b.sekali.deleteState(ctx, states[sizes[1]]))
}

// createState puts each key once, with its number as the value.
func (s *site) createState(ctx context.Context, topic string, keys int) error {
	const putsOfRecord = 20_000
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	group, records := rand.Text(), make([]sekali.Record, (keys+putsOfRecord-1)/putsOfRecord)
	if err := s.db.EnsureTopic(ctx, group, 1, nil); err != nil {
		return err
	}
	if _, err := s.db.Append(ctx, group, records...); err != nil {
		return err
	}

	put := func(_ context.Context, tx *sekali.Tx, in []sekali.Stored) error {
		first := int(in[0].At.Offset) * putsOfRecord
		for key := first; key < min(first+putsOfRecord, keys); key++ {
			if err := tx.Put(string(keyOf(key)), encode(uint64(key))); err != nil {
				return err
			}
		}
		return nil
	}
	options := sekali.ProcessOptions{State: topic, MaxRecords: 1, MaxStateBytes: roomyState}
	return runUntil(ctx,
		func(ctx context.Context) error { return s.db.Process(ctx, group, group, options, put) },
		func(ctx context.Context) error { return s.awaitCommitted(ctx, group, len(records)) })
}

// loadState returns the time of a new View's first Get, and then counts its keys.
func (s *site) loadState(ctx context.Context, topic string, keys int) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	debug.FreeOSMemory() // a new process must get its memory from Linux too

	view, began := s.db.View(topic, sekali.ViewOptions{MaxStateBytes: roomyState}), time.Now()
	last, err := view.Get(ctx, string(keyOf(keys-1)))
	if err != nil {
		return 0, err
	}
	took := time.Since(began)

	all, err := view.All(ctx)
	if err != nil {
		return 0, err
	}
	count := 0
	for range all {
		count++
	}
	if count != keys || !bytes.Equal(last[0], encode(uint64(keys-1))) {
		return 0, fmt.Errorf("a state of %d keys has %d, and the last has the value %x", keys, count, last[0])
	}
	return took, nil
}

// kills times how long a worker that dies inside a transaction holds up another.
func (b *bench) kills(ctx context.Context, r row) error {
	const unit = "s from a worker's kill until another has committed"

	j := newJob(fewAccounts, 0, 2*fewAccounts)
	if err := j.fill(ctx, b.sekali); err != nil {
		return err
	}

	for range b.Rounds {
		pause, err := b.sekali.pauseAfterKill(ctx, j)
		if err != nil {
			return err
		}
		b.figures.Add(r.name, unit, ours, pause.Seconds())
	}

	bound := goal.AtMost((defaultTimeout + time.Second).Seconds())
	b.results = append(b.results, bound.Judge(r.name, unit, b.figures.Of(r.name, unit, ours)))
	return nil
}

// pauseAfterKill starts the second worker when the first has died, and waits until it has booked the short rest.
func (s *site) pauseAfterKill(ctx context.Context, j job) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	name := rand.Text()
	self, err := os.Executable()
	if err := errors.Join(err, s.CreateTopic(ctx, name, partitions, nil)); err != nil {
		return 0, err
	}

	victim := exec.CommandContext(ctx, self, "worker", "-victim", name+","+j.input+","+strings.Join(s.Addrs(), ","))
	out, err := victim.CombinedOutput()
	if killed := victim.ProcessState != nil && !victim.ProcessState.Exited(); !killed {
		return 0, errors.Join(fmt.Errorf("the first worker was not killed: %s", out), err)
	}

	var pause time.Duration
	died := time.Now()
	work := func(ctx context.Context) error {
		return s.db.Process(ctx, name, j.input, sekali.ProcessOptions{State: stateOf(name)},
			func(_ context.Context, tx *sekali.Tx, payments []sekali.Stored) error {
				return book(tx, name, payments)
			})
	}
	err = runUntil(ctx, work, func(ctx context.Context) error {
		err := s.awaitCommitted(ctx, name, j.payments)
		pause = time.Since(died)
		return err
	})
	if err != nil {
		return 0, err
	}
	return pause, j.check(ctx, s, name)
}

// dieInTransaction is a worker that commits one transaction, and kills its process early in the second, once that has
// written a record. Its arguments are the group, the input and the nodes.
func dieInTransaction(ctx context.Context, args []string) error {
	if len(args) < 3 {
		return errors.New("-victim needs a group, a topic and an address")
	}
	name, input := args[0], args[1]

	db, err := sekali.Connect(ctx, args[2:], sekali.ConnectOptions{})
	if err != nil {
		return err
	}

	calls := 0
	err = db.Process(ctx, name, input, sekali.ProcessOptions{State: stateOf(name)},
		func(ctx context.Context, tx *sekali.Tx, payments []sekali.Stored) error {
			if calls++; calls == 1 {
				return book(tx, name, payments)
			}
			if _, err := tx.Append(ctx, name, sekali.Record{Key: payments[0].Key, Value: encode(0)}); err != nil {
				return err
			}
			return syscall.Kill(os.Getpid(), syscall.SIGKILL)
		})
	return errors.Join(err, db.Close())
}
