package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/redis/go-redis/v9"
)

func (b *bench) startRedis(ctx context.Context) error {
	dir, port, err := b.place(ctx)
	if err != nil {
		return err
	}

	db := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, PoolSize: 300, Protocol: 2, DisableIdentity: true})
	server := exec.CommandContext(ctx, "redis-server", "--bind", "127.0.0.1", "--port", port, "--appendonly", "yes",
		"--appendfsync", "always", "--save", "", "--auto-aof-rewrite-percentage", "0")
	if err := b.serve(ctx, server, dir, func() error { return db.Ping(ctx).Err() }); err != nil {
		return fmt.Errorf("the server of Debian's package redis-server: %w", err)
	}

	b.closers = append(b.closers, db.Close)
	b.sides = append(b.sides, side{"Redis", peer, func(ctx context.Context, l load) (*queue, error) {
		return stream{db, l}.fill(ctx)
	}})
	return nil
}

// stream is a queue in Redis.
type stream struct {
	db *redis.Client
	load
}

const jobStream, resultStream, workers, field = "job", "result", "workers", "p"

func (s stream) fill(ctx context.Context) (*queue, error) {
	size := s.peerBacklog()
	_, err := s.db.Pipelined(ctx, func(p redis.Pipeliner) error {
		for n := range size {
			p.XAdd(ctx, &redis.XAddArgs{Stream: jobStream, Values: []any{field, payload(n)}})
		}
		return p.XGroupCreate(ctx, jobStream, workers, "0").Err()
	})

	finish := func(jobs int64) error {
		pending, err := s.db.XPending(ctx, jobStream, workers).Result()
		if err != nil {
			return err
		}

		outputs, err := s.db.XLen(ctx, resultStream).Result()
		emptied := s.db.Del(ctx, jobStream, resultStream).Err()
		return errors.Join(err, s.checkCounts(jobs, jobs-pending.Count, outputs), emptied)
	}
	return &queue{size: size, work: workOn(s, s.jobs), finish: finish}, err
}

func (s stream) take(ctx context.Context, most int) (all []delivery, _ error) {
	args := &redis.XReadGroupArgs{Streams: []string{jobStream, ">"}, Group: workers, Consumer: "w", Count: int64(most),
		Block: -1}
	read, err := s.db.XReadGroup(ctx, args).Result()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	for _, m := range read[0].Messages {
		all = append(all, delivery{m.ID, []byte(m.Values[field].(string))})
	}
	return all, nil
}

func (s stream) confirm(ctx context.Context, d delivery) error {
	if !s.hasOutput {
		return s.db.XAck(ctx, jobStream, workers, d.id).Err()
	}

	_, err := s.db.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.XAdd(ctx, &redis.XAddArgs{Stream: resultStream, Values: []any{field, d.payload}})
		return p.XAck(ctx, jobStream, workers, d.id).Err()
	})
	return err
}
