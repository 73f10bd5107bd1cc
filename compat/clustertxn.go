package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	library "sekali/compat/client"
)

const (
	clusterRecords = 70                    // of a partition of the loop's input: more than the kills hit
	linePace       = 20 * time.Millisecond // between two lines for Kafka Streams
	clusterConnect = "connect-cluster"
)

// loop kills a partition's leader, the transaction coordinator and the group coordinator, each once in an open
// transaction and once during a commit. The node stays down until the client has committed without it.
func (on *cluster) loop(ctx context.Context, c *client) (string, error) {
	j, err := on.bench.begin(ctx, c, "cluster", clusterRecords)
	if err != nil {
		return "", err
	}
	s, err := c.loop(ctx, on.bench.ref.bootstrap, j.args)
	if err != nil {
		return "", err
	}
	leader, txn, group := on.writtenLeader(j.args.out), on.txnCoordinator(j.args.id), on.groupCoordinator(j.args.group)
	last := c.steps()[len(c.steps())-1]
	plan := []struct {
		killAt
		victim role
	}{
		{killAt{"first", -1}, leader}, {killAt{"sent", -1}, txn}, {killAt{last, -1}, group},
		{killAt{last, 0}, leader}, {killAt{last, 2 * time.Millisecond}, txn}, {killAt{last, time.Millisecond}, group},
	}
	kills := len(plan)
	err = j.drive(ctx, s, func(e event) (string, error) {
		if e.name == "committed" {
			return "go", on.revive(ctx)
		}
		if len(plan) == 0 || on.down != nil || e.name != plan[0].step {
			return "go", nil
		}
		next := plan[0]
		plan = plan[1:]
		victim, err := next.victim(ctx)
		if err != nil {
			return "", err
		}
		if next.late < 0 {
			return "go", on.killNode(victim)
		}
		if err := s.answer("go"); err != nil {
			return "", err
		}
		time.Sleep(next.late)
		return "", on.killNode(victim)
	})
	if err != nil {
		return "", fmt.Errorf("after %d kills: %w", kills-len(plan), err)
	}
	if len(plan) > 0 {
		return "", fmt.Errorf("the input was done before the last %d kills", len(plan))
	}
	o, err := j.check(ctx)
	if err != nil {
		return "", err
	}
	if c.second && len(o.sessions) < j.commits {
		return "", fmt.Errorf("%d producer epochs for %d transactions of the second protocol", len(o.sessions), j.commits)
	}
	_, err = on.replicated(ctx)
	note := j.note(fmt.Sprintf("%d records once, %d times kill -9 of a leader or coordinator", len(o.committed), kills))
	if trouble := j.trouble(); len(trouble) > 0 {
		note += fmt.Sprintf(": %.200q", trouble)
	}
	return note, err
}

// words lets Kafka Streams count a steady stream of words while a leader and both kinds of coordinator are killed.
func (on *cluster) words(ctx context.Context, c *client) (string, error) {
	const in, out, application = "words-in", "words-out", "words"
	b := on.bench
	if err := errors.Join(on.CreateTopic(ctx, in, loopPartitions, nil),
		on.CreateTopic(ctx, out, loopPartitions, nil)); err != nil {
		return "", err
	}
	app, err := c.spawn(ctx, "words", b.ref.bootstrap, in, out, application, filepath.Join(b.dir, application))
	if err != nil {
		return "", err
	}
	defer app.kill()
	want, lines, stop, fed := map[string]int{}, 0, make(chan struct{}), make(chan error, 1)
	go func() {
		fed <- feed(ctx, b.ref.bootstrap, in, stop, func() *kgo.Record { lines++; return wordLine(lines, want) })
	}()
	victims := []role{on.writtenLeader(out), on.writerCoordinator(out), on.groupCoordinator(application)}
	err = on.advanceWords(ctx, out)
	for i := 0; err == nil && i < len(victims); i++ {
		if err = on.kill(ctx, victims[i]); err == nil {
			err = on.advanceWords(ctx, out)
		}
	}
	close(stop)
	if err := errors.Join(err, <-fed); err != nil {
		return "", fmt.Errorf("%w: %v", err, app.said())
	}
	if err := errors.Join(on.revive(ctx), b.counted(ctx, out, lines*3)); err != nil {
		return "", fmt.Errorf("%w: %v", err, app.said())
	}
	if _, err := app.end(); err != nil {
		return "", err
	}
	if _, err := on.replicated(ctx); err != nil {
		return "", err
	}
	total, err := b.checkCounts(ctx, out, want)
	return fmt.Sprintf("%d words counted once, %d times kill -9 of a leader or coordinator", total, len(victims)), err
}

// feed writes records at a steady pace until stop is closed.
func feed(ctx context.Context, bootstrap, topic string, stop <-chan struct{}, next func() *kgo.Record) error {
	cl, err := kgo.NewClient(library.Seeds(bootstrap), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		if err := cl.ProduceSync(ctx, next()).FirstErr(); err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-time.After(linePace):
		}
	}
}

// advanceWords waits for a committed count of a line that was written after the call began.
func (on *cluster) advanceWords(ctx context.Context, topic string) error {
	for began, fresh := time.Now(), false; !fresh; time.Sleep(quiet) {
		err := library.ReadAll(ctx, on.bench.ref.bootstrap, topic, kgo.ReadCommitted(), func(r *kgo.Record) {
			fresh = fresh || r.Timestamp.After(began)
		})
		if ctx.Err() != nil {
			return fmt.Errorf("no new count: %w", errors.Join(ctx.Err(), err))
		}
	}
	return nil
}

// connect runs Kafka Connect's exactly-once source, with the default replication factors of its topics, through the same
// kills.
func (on *cluster) connect(ctx context.Context, home string) (string, error) {
	b := on.bench
	p, err := connectSource(clusterConnect, b.ref.bootstrap, filepath.Dir(b.dir))
	if err != nil {
		return "", err
	}
	var faults []func() error
	for _, victim := range []role{on.writtenLeader(p.name), on.writerCoordinator(p.name), on.groupCoordinator("connect")} {
		faults = append(faults, func() error { return on.kill(ctx, victim) })
	}
	total, err := p.run(ctx, b.ref, home, filepath.Dir(b.dir), faults...)
	if err != nil {
		return "", err
	}
	topics, err := on.replicated(ctx)
	return fmt.Sprintf("%d records once and in order, %d topics of three replicas, %d times kill -9 of a leader or "+
		"coordinator", total, topics, len(faults)), err
}
