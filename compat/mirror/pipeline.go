package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The pipeline has two stages. The group billing writes an invoice for each order, and the group booking a debit and a
// credit for each invoice. A record's value begins with the name of its input.
const (
	orders      = "orders"
	repartition = "billing-accounts-repartition"
	changelog   = "billing-latest-changelog"
	invoices    = "invoices"
	debits      = "debits"
	credits     = "credits"
	payments    = "payments" // without transactions; on sekali with message ids
	ledger      = "ledger"   // prepared transactions

	billing = "billing"
	booking = "booking"
	audit   = "audit" // commits offsets of payments without transactions

	partitions = 3
	retention  = "987654321" // no broker's default
)

func (r *round) topics() []string {
	if r.kafka {
		return []string{orders, invoices, debits, credits, payments}
	}
	return []string{orders, invoices, debits, credits, payments, ledger}
}

type subscription struct{ group, topic string }

// subscriptions are in the order in which a record passes them.
func (r *round) subscriptions() []subscription {
	if r.kafka {
		return []subscription{{billing, orders}, {billing, repartition}, {booking, invoices}}
	}
	return []subscription{{billing, orders}, {booking, invoices}}
}

func (r *round) createTopics(ctx context.Context) error {
	var all []action
	for _, topic := range r.topics() {
		settings := map[string]string{"retention.ms": retention}
		if topic == payments && !r.kafka {
			settings["sekali.dedup.window.ms"] = "3600000"
		}
		all = append(all, func(ctx context.Context) error { return r.createTopic(ctx, topic, settings) })
	}
	return together(all...)(ctx)
}

func (r *round) createTopic(ctx context.Context, topic string, settings map[string]string) error {
	return await(ctx, func() error {
		// An attempt that an election interrupted may have created the topic.
		if err := r.from.CreateTopic(ctx, topic, partitions, settings); !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	})
}

func (r *round) startClients(ctx context.Context, s *site) {
	r.startWriters(ctx, s)
	commands := map[string][]string{
		billing: {os.Args[0], "-loop", "franz-go", s.bootstrap()},
		booking: {os.Args[0], "-loop", "librdkafka", s.bootstrap()},
	}
	if r.kafka {
		commands[billing] = r.streams(s)
	}
	stages, ctx, running := r.newClients(ctx)
	for group, args := range commands {
		stages.Go(func() { r.supervise(ctx, running, s.name+"/"+group, args) })
	}
	s.stages = stages
}

// startPipeline starts the clients on the source, and waits for the first inputs.
func (r *round) startPipeline(ctx context.Context) error {
	r.startClients(ctx, r.from)
	return r.sent.awaitMore(ctx)
}

// stopClients stops the stages before the writers, which leaves work for the target.
func (s *site) stopClients() {
	s.stages.stop()
	s.writers.stop()
}

func (s *site) killClients() {
	s.stages.kill()
	s.writers.kill()
}

// awaitProgress returns when the writers, and every stage in every partition, have committed more on the source.
func (r *round) awaitProgress(ctx context.Context) error {
	all := []action{r.sent.awaitMore}
	for _, sub := range r.subscriptions() {
		all = append(all, func(ctx context.Context) error {
			next, err := r.from.committed(ctx, sub)
			if err != nil {
				return err
			}
			for p := range next {
				next[p]++
			}
			return r.from.awaitCommitted(ctx, sub, next)
		})
	}
	return together(all...)(ctx)
}

// finishPipeline restarts all clients on the target, adds inputs, and waits until the stages have read everything.
func (r *round) finishPipeline(ctx context.Context) error {
	r.startClients(ctx, r.to)
	if err := r.sent.awaitMore(ctx); err != nil {
		return err
	}
	r.to.writers.stop()
	for _, sub := range r.subscriptions() {
		records, err := r.to.read(ctx, sub.topic)
		if err != nil {
			return err
		}
		if err := r.to.awaitCommitted(ctx, sub, after(records)); err != nil {
			return err
		}
	}
	r.to.stages.stop()
	return nil
}

func (s *site) awaitCommitted(ctx context.Context, sub subscription, least offsets) error {
	return await(ctx, func() error {
		at, err := s.committed(ctx, sub)
		if err == nil && !at.reach(least) {
			return fmt.Errorf("group %s is at %v of %s, not yet at %v", sub.group, at, sub.topic, least)
		}
		return err
	})
}
