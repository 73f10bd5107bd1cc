package queue

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// promptAssignment shortens the joining, since Kafka assigns partitions only at a later heartbeat.
var promptAssignment = []string{"group.share.heartbeat.interval.ms=500", "group.share.min.heartbeat.interval.ms=500"}

type load struct {
	name      string
	consumers int
	singly    bool
	target    float64
}

var loads = []load{
	{"1 consumer", 1, false, 1.5},
	{"8 consumers", 8, false, 1.5},
	{"1 consumer, one record a fetch", 1, true, 2},
	{"8 consumers, one record a fetch", 8, true, 2},
}

func (b *bench) consumers(ctx context.Context, ours *suite.Brokers) (err error) {
	program, err := localcluster.Kafka(ctx, b.Kafka, promptAssignment...)
	if err != nil {
		return err
	}
	kafka, err := b.Start(ctx, 1, program)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, kafka.Close()) }()
	if err := errors.Join(fill(ctx, ours, input, b.backlog), fill(ctx, kafka, input, b.backlog)); err != nil {
		return err
	}
	java := exec.CommandContext(ctx, "java", "-cp", filepath.Join(b.Kafka, "target", "lib", "*"),
		"bench/internal/queue/Consumers.java")
	java.Stderr = os.Stderr
	turns, inErr := java.StdinPipe()
	rates, outErr := java.StdoutPipe()
	if err := errors.Join(inErr, outErr, java.Start()); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, turns.Close(), java.Wait()) }()
	turn := func(node *suite.Brokers, l load) (rate float64, err error) {
		// A turn ends before partitions run dry.
		_, err = fmt.Fprintln(turns, node.Addrs()[0], l.consumers, l.singly, b.Turn.Milliseconds(), b.backlog*3/4)
		if err == nil {
			_, err = fmt.Fscanln(rates, &rate)
		}
		return rate, err
	}
	for i, began := 0, time.Now(); time.Since(began) < b.Warm; i++ {
		if _, err := turn(kafka, loads[i%len(loads)]); err != nil {
			return err
		}
	}
	for _, l := range loads {
		if err := b.compare(l.name, [2]string{"sekali", "Kafka"}, l.target, func(side int) (float64, error) {
			return turn([]*suite.Brokers{ours, kafka}[side], l)
		}); err != nil {
			return err
		}
	}
	return nil
}
