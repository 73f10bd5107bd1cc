package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// readAll returns the committed records of the round's topics.
func (r *round) readAll(ctx context.Context, s *site) (stored map[string][]*kgo.Record, err error) {
	stored = map[string][]*kgo.Record{}
	for _, topic := range r.topics() {
		if stored[topic], err = s.read(ctx, topic); err != nil {
			return nil, err
		}
	}
	return stored, nil
}

// compareSides checks that a switch has left the same records and group offsets on both sides.
func (r *round) compareSides(ctx context.Context) error {
	source, sourceErr := r.readAll(ctx, r.from)
	target, err := r.readAll(ctx, r.to)
	if err := errors.Join(sourceErr, err); err != nil {
		return err
	}
	for topic := range source {
		if !slices.EqualFunc(source[topic], target[topic], func(a, b *kgo.Record) bool {
			return describe(a) == describe(b) && a.Timestamp.Equal(b.Timestamp) && a.ProducerID == b.ProducerID
		}) {
			return fmt.Errorf("the source's %d records of %s differ from the target's %d",
				len(source[topic]), topic, len(target[topic]))
		}
	}
	for _, sub := range append(r.subscriptions(), subscription{audit, payments}) {
		want, sourceErr := r.from.committed(ctx, sub)
		if got, err := r.to.committed(ctx, sub); got != want || err != nil || sourceErr != nil {
			return errors.Join(fmt.Errorf("group %s is at %v of %s, not %v", sub.group, got, sub.topic, want), sourceErr, err)
		}
	}
	return nil
}

// checkCopy examines the target after the takeover, before any client has written to it.
func (r *round) checkCopy(ctx context.Context) error {
	stored, err := r.readAll(ctx, r.to)
	if err != nil {
		return err
	}
	for _, topic := range []string{orders, payments, ledger} {
		lost, err := survivors(r.sent.of(topic), stored[topic])
		if err != nil {
			return err
		}
		r.counts[colCopied] += len(stored[topic])
		r.counts[colLost] += lost
	}
	if len(stored[debits]) == 0 {
		return errors.New("the target has none of the outputs that the source had before the cut")
	}
	r.counts[colResumed] = len(stored[orders]) - len(stored[debits])
	r.sent.replace(orders, stored[orders])

	audited, auditErr := r.to.committed(ctx, subscription{audit, payments})
	booked, err := r.to.committed(ctx, subscription{booking, invoices})
	if err := errors.Join(auditErr, err); err != nil {
		return err
	}
	if ends := after(stored[payments]); !audited.reach(r.sent.safeAt) || !ends.reach(audited) {
		return fmt.Errorf("group %s is at %v, not between %v and %v", audit, audited, r.sent.safeAt, ends)
	}
	consumed := slices.DeleteFunc(stored[invoices], func(i *kgo.Record) bool { return i.Offset >= booked[i.Partition] })
	if err := errors.Join(oneEach(consumed, stored[debits]), oneEach(consumed, stored[credits])); err != nil {
		return fmt.Errorf("the offsets %v of group %s do not match its outputs: %w", booked, booking, err)
	}
	return r.checkSettings(ctx)
}

func (r *round) checkSettings(ctx context.Context) error {
	topics, err := r.to.admin.DescribeTopicConfigs(ctx, r.topics()...)
	for _, topic := range topics {
		if !slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
			return c.Key == "retention.ms" && c.MaybeValue() == retention
		}) {
			return errors.Join(fmt.Errorf("%s lacks the source's retention.ms", topic.Name), topic.Err)
		}
	}
	return err
}

// checkOutputs examines the target after the pipeline has finished there.
func (r *round) checkOutputs(ctx context.Context) error {
	stored, err := r.readAll(ctx, r.to)
	if err != nil {
		return err
	}
	r.sent.demand()
	if _, err := survivors(r.sent.of(orders), stored[orders]); err != nil {
		return err
	}
	for _, topic := range []string{invoices, debits, credits} {
		if err := oneEach(stored[orders], stored[topic]); err != nil {
			return fmt.Errorf("%s: %w", topic, err)
		}
		r.counts[colOutputs] += len(stored[topic])
	}
	if r.kafka {
		return numbered(stored[invoices])
	}
	return nil
}

// checkFiles shuts the target down, and runs `sekali check` on each node's data.
func (r *round) checkFiles(ctx context.Context) error {
	var all []action
	for _, n := range r.to.Nodes {
		all = append(all, func(ctx context.Context) error {
			if err := n.Stop(ctx); err != nil {
				return err
			}
			_, err := r.command(ctx, "check", n.Dir)
			return err
		})
	}
	return errors.Join(r.from.KillAll(), together(all...)(ctx))
}
