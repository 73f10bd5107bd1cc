package mirror

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"sekali/bench/internal/suite"
	"sekali/internal/loadgen"
	"sekali/internal/localcluster"
)

const recordsPerMiB = 1 << 20 / valueBytes

func (b *bench) mibOf(topic string) int {
	if topic == small {
		return max(1, b.mib/10)
	}
	return b.mib
}

// fill writes a backlog and flushes it, so that its writeback does not slow a target down.
func (b *bench) fill(ctx context.Context, topic string, load loadgen.Load) error {
	o := b.source.writing(topic)
	o.Records = int64(b.mibOf(topic)) * recordsPerMiB
	_, err := loadgen.Run(ctx, load, o)
	return errors.Join(err, complete(exec.CommandContext(ctx, "sync", "-f", b.source.Home)))
}

// firstCopy measures the copy of a backlog without transactions into an empty target.
func (b *bench) firstCopy(ctx context.Context) error {
	for _, topic := range []string{small, large} {
		if err := b.source.CreateTopic(ctx, topic, partitions, nil); err != nil {
			return err
		}
		if err := b.fill(ctx, topic, loadgen.Produce{Each: recordsPerMiB}); err != nil {
			return err
		}
	}
	type turn struct{ tool, topic string }
	for round := range b.Rounds {
		for _, t := range suite.InTurn(round, turn{ours, small}, turn{ours, large}, turn{theirs, large}) {
			err := b.onTarget(ctx, 1, func(target *side) (err error) {
				copier := b.mirror(ctx, target, t.topic)
				if t.tool == theirs {
					if copier, err = b.mirrorMaker(ctx, target, t.topic); err != nil {
						return err
					}
				}
				return b.catchUp(ctx, target, t.topic, t.tool, copier)
			})
			if err != nil {
				return err
			}
		}
		if err := b.rawFetch(ctx, large); err != nil {
			return err
		}
	}
	return nil
}

// afterOutage measures the copy of transactions that were written while the mirror was down. The targets of all
// rounds get their first cut before that, so that one backlog serves them all.
func (b *bench) afterOutage(ctx context.Context) (err error) {
	if err := b.source.CreateTopic(ctx, journaled, partitions, nil); err != nil {
		return err
	}
	var targets []*side
	defer func() {
		for _, target := range targets {
			err = errors.Join(err, target.Close())
		}
	}()
	for range b.Rounds {
		target, err := b.startSide(ctx, 1, localcluster.Sekali(b.Sekali))
		if err != nil {
			return err
		}
		targets = append(targets, target)
		p, err := b.follow(ctx, target, journaled)
		if err != nil {
			return err
		}
		p.Kill()
	}
	err = b.fill(ctx, journaled, loadgen.Txn{Each: recordsPerMiB})
	for ; err == nil && len(targets) > 0; targets = targets[1:] {
		err = errors.Join(b.catchUp(ctx, targets[0], journaled, ours, b.mirror(ctx, targets[0], journaled)),
			targets[0].Close(), b.rawFetch(ctx, journaled))
	}
	return err
}

// catchUp runs a copier until the target has the whole topic.
func (b *bench) catchUp(ctx context.Context, target *side, topic, tool string, copier *exec.Cmd) error {
	want, err := b.source.ends(ctx, topic)
	if err != nil {
		return err
	}
	began := time.Now()
	p, err := target.launch(copier)
	if err != nil {
		return err
	}
	defer p.Kill()
	err = p.Await(patience, func() error {
		asked := time.Now()
		got, err := target.ends(ctx, topic)
		if got == 0 && tool == theirs {
			began = asked // the start of the JVM is not counted
		}
		if got < want {
			return errors.Join(fmt.Errorf("%s has copied %d of %d offsets", tool, got, want), err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	b.figures.Add(topic, rate, tool, float64(b.mibOf(topic))/time.Since(began).Seconds())
	status, err := suite.Status(p.PID())
	b.figures.Add(topic, memory, tool, float64(status.VmHWM)/(1<<20))
	return err
}
