package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// killsWithin is short enough for the three kills of a round to overlap.
const killsWithin = time.Second

func (r *round) killSourceLeader(ctx context.Context) error {
	topic := []string{orders, "__transaction_state", "__consumer_offsets"}[rand.N(3)]
	return r.killLeader(ctx, r.from, topic, rand.Int32N(partitions))
}

func (r *round) killTargetLeader(ctx context.Context) error {
	return r.killLeader(ctx, r.to, []string{orders, "__mirror." + mirrorName}[rand.N(2)], 0)
}

// killLeader kills the leader of a partition, and starts it again when another node leads, if there is one.
func (r *round) killLeader(ctx context.Context, s *site, topic string, partition int32) error {
	pause(ctx, killsWithin)
	if err := s.AwaitInSync(ctx); err != nil {
		return err
	}
	n, err := s.Leader(ctx, topic, partition)
	if err != nil {
		return err
	}
	r.noteKill("node %d of the %s, the leader of %s-%d", n.ID, s.name, topic, partition)
	if err = n.Kill(); err == nil && len(s.Nodes) > 1 {
		_, err = s.Leader(ctx, topic, partition)
	}
	if err != nil {
		return err
	}
	r.log.Printf("start node %d of the %s", n.ID, s.name)
	if err := n.Start(); err != nil || s == r.from {
		return err // the round goes on while a node of the source returns
	}
	return s.AwaitInSync(ctx)
}

func (r *round) killMirror(ctx context.Context) error {
	pause(ctx, 3*killsWithin)
	r.noteKill("the mirror")
	r.mirror.kill()
	return r.startMirror(ctx)
}

// destroySource kills the source under load, and then its clients. Its files stay for the diagnosis of a failure.
func (r *round) destroySource(ctx context.Context) (err error) {
	pause(ctx, 2*time.Second)
	if r.loss == oneFirst {
		n := r.from.Nodes[rand.N(len(r.from.Nodes))]
		r.noteKill("node %d of the source", n.ID)
		err = n.Kill()
		pause(ctx, 2*time.Second)
	}
	if r.loss == withMirror {
		r.noteKill("the mirror")
		r.mirror.kill()
		r.mirror = nil
	}
	r.noteKill("the whole source")
	defer r.from.killClients()
	return errors.Join(err, r.from.KillAll())
}

func (r *round) noteKill(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[colKills]++
	r.log.Printf("kill "+format, args...)
}
