package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// The groups of Pool.java, by where they commit their offsets.
const (
	inside     = "inside"
	afterwards = "afterwards"
)

var poolGroups = []string{inside, afterwards}

// poolLanes is how many rounds run at a time. They spend most of it waiting.
const poolLanes = 4

// markerDelay is added to each WriteTxnMarkers request of Kafka's first broker. It must outlast a whole transaction,
// also on a busy machine.
const markerDelay = 2 * time.Second

// poolSettings make a cluster of two Kafka brokers, of which none is ever taken for dead.
var poolSettings = []string{"offsets.topic.replication.factor=2", "transaction.state.log.replication.factor=2",
	"broker.session.timeout.ms=60000", "inter.broker.listener.name=BROKERS"}

// delayMarkers adds a listener to those of round.listeners, on which the brokers reach each other through a link.
func (r *round) delayMarkers(listeners []string) ([]string, error) {
	addrs, release, err := porttest.Reserve(2)
	if err != nil {
		return nil, err
	}
	r.atEnd(release)
	closeLink, err := openLink(addrs[1], addrs[0], lateMarkers("broker-1-", markerDelay, &r.delayed))
	if err != nil {
		return nil, err
	}
	r.atEnd(closeLink)
	return append([]string{listeners[0] + ",BROKERS://" + addrs[0], listeners[1] + ",BROKERS://" + addrs[1],
		listeners[2] + ",BROKERS:PLAINTEXT"}, poolSettings...), nil
}

// sharePool starts one source under the loops of Pool.java, and lets play run each plan on it.
func sharePool(ctx context.Context, o options, all []plan, play func(context.Context, plan, playFunc)) error {
	if len(all) == 0 {
		return nil
	}
	o.limit *= time.Duration(1 + len(all))
	shared := plan{name: "pool", kafka: all[0].kafka, pool: true}
	_, err := inRound(ctx, o, shared, func(source *round, ctx context.Context) error {
		err := source.steps(ctx, step{"start the source", source.startSource}, step{"start the loops", source.startPool})
		if err != nil {
			return err
		}
		var wg sync.WaitGroup
		for lane := range poolLanes {
			wg.Go(func() {
				for i := lane; i < len(all) && ctx.Err() == nil; i += poolLanes {
					play(ctx, all[i], func(r *round, ctx context.Context) error {
						r.from = source.from
						return r.promotePool(ctx)
					})
				}
			})
		}
		if wg.Wait(); shared.kafka && source.delayed.Load() == 0 {
			return errors.New("no marker was delayed")
		}
		return ctx.Err()
	})
	return err
}

// startPool gives each loop a transactional id at each of two coordinators.
func (r *round) startPool(ctx context.Context) error {
	args := slices.Concat(r.jvm(useArchive+streamsArchive), []string{"-cp", jars + "/*", "Pool", r.from.bootstrap()})
	for _, group := range poolGroups {
		err := errors.Join(r.createTopic(ctx, group+"-in", nil), r.createTopic(ctx, group+"-out", nil))
		if err != nil {
			return err
		}
		loop, used := group, map[*localcluster.Node]bool{}
		for i := 0; len(used) < 2; i++ {
			id := fmt.Sprint(group, i)
			n, err := r.from.TxnCoordinator(ctx, id)
			if err != nil {
				return err
			}
			if !used[n] {
				loop, used[n] = loop+","+id, true
			}
		}
		args = append(args, loop)
	}
	_, err := r.launch("pool", exec.Command("java", args...))
	return err
}

// promotePool mirrors a source that lives on to a new target, kills the mirror at a random moment, and promotes.
func (r *round) promotePool(ctx context.Context) error {
	least := map[string]int64{}
	return r.steps(ctx,
		step{"start the target", r.startTarget},
		step{"start the mirror", r.startMirror},
		step{"await outputs", func(ctx context.Context) error {
			for _, group := range poolGroups {
				sub := subscription{group, group + "-in"}
				at, err := r.from.committed(ctx, sub)
				if least[group] = at[0] + 1; err == nil {
					err = r.from.awaitCommitted(ctx, sub, offsets{least[group]})
				}
				if err != nil {
					return err
				}
			}
			return nil
		}},
		step{"await a cut", r.awaitCut},
		step{"kill the mirror and promote", func(ctx context.Context) error {
			pause(ctx, 2*time.Second)
			r.noteKill("the mirror")
			r.mirror.kill()
			_, err := r.showPromotion(ctx)
			return errors.Join(err, r.execute(ctx))
		}},
		step{"look for skipped inputs", func(ctx context.Context) error {
			return errors.Join(r.checkPool(ctx, inside, least[inside]), r.checkPool(ctx, afterwards, least[afterwards]))
		}})
}

// checkPool demands one output for each input up to the last that has one, and at least up to the group's offset.
func (r *round) checkPool(ctx context.Context, group string, least int64) error {
	at, err := r.to.committed(ctx, subscription{group, group + "-in"})
	records, unread := r.to.read(ctx, group+"-out")
	if err := errors.Join(err, unread); err != nil {
		return err
	}
	r.counts[colOutputs] += len(records)
	outputs := map[string]int{}
	for _, record := range records {
		outputs[string(record.Value)]++
	}
	for input := range max(int(at[0]), len(records)) {
		if n := outputs[strconv.Itoa(input)]; n != 1 {
			return fmt.Errorf("group %s is at %d, and input %d has %d outputs", group, at[0], input, n)
		}
	}
	if at[0] < least || group == inside && int(at[0]) < len(records) {
		return fmt.Errorf("group %s is at %d, with %d outputs; it was at %d before the cut",
			group, at[0], len(records), least)
	}
	return nil
}
