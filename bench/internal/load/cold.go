package load

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"sekali/internal/loadgen"
)

const (
	coldBytes = 2e9
	// A virtual machine may stall its disk while it returns freed pages to its host, which is no part of any load.
	afterEviction = 7 * time.Second
)

// besideColdRead repeats a cold read until the reads add up to the run's length, and pools the latencies beside them.
func (r run) besideColdRead(ctx context.Context) error {
	bytes := r.scale() * coldBytes
	cold, err := r.newTopic(ctx, 4)
	if err != nil {
		return err
	}
	if r.topic, err = r.newTopic(ctx, r.partitions); err != nil {
		return err
	}
	if err := r.fill(ctx, cold, 4, coldBytes); err != nil {
		return err
	}
	var passes []*loadgen.Result
	seconds := 0.0
	for seconds < r.length.Seconds() {
		if err := r.evict(ctx, cold); err != nil {
			return err
		}
		before := r.usage()
		got, err := r.streamWhileReading(ctx, cold)
		after := r.usage()
		if err := errors.Join(err, before.err, after.err); err != nil {
			return err
		}
		if share := float64(after.read-before.read) / bytes; share < 0.8 {
			return fmt.Errorf("only %.0f %% of the cold read came from a device; -dir must be on a disk", 100*share)
		}
		passes, seconds = append(passes, got), seconds+got.Seconds
	}
	r.noteLatency(loadgen.Pooled(passes))
	r.note("MB/s of the cold read", float64(len(passes))*bytes/1e6/seconds)
	return nil
}

// evict drops a topic from the page cache. sekali is restarted first, because pages that it has mapped would stay.
// Kafka maps only indexes, and keeps its compiled code.
func (r run) evict(ctx context.Context, topic string) error {
	if !isKafka(r.side) {
		if err := r.restart(ctx); err != nil {
			return err
		}
	}
	syscall.Sync()
	for _, segment := range r.Files(topic + "-*/*.log") {
		if err := execute(ctx, "dd", "if="+segment, "iflag=nocache", "count=0"); err != nil {
			return err
		}
	}
	time.Sleep(r.scaled(afterEviction))
	return nil
}

// streamWhileReading measures the stream for as long as one read of a topic takes. The reader is a process of its own,
// so that its garbage collection does not delay the stream's client.
func (r run) streamWhileReading(ctx context.Context, topic string) (*loadgen.Result, error) {
	streaming, stop := context.WithCancel(ctx)
	defer stop()
	var reader sync.WaitGroup
	var readErr error
	r.begin = func() {
		reader.Go(func() {
			defer stop()
			readErr = execute(ctx, opt.Sekali, "bench", "consume", "--bootstrap", r.Nodes[0].Addr, "--topic", topic)
		})
	}
	note := r.note
	r.length, r.note = time.Hour, func(unit string, value float64) {
		if unit == bareFlush {
			note(unit, value)
		}
	}
	got, err := r.streamAfter(streaming, time.Second/2)
	reader.Wait()
	return got, errors.Join(err, readErr)
}

func execute(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w: %s", program, args, err, out)
	}
	return nil
}
