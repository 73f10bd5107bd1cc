package kafkastate

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

// Convert gives each group its progress from Topic. It leaves alone a partition in which the group has a state, so it
// may be repeated, also by several nodes at once. The caller keeps fetches away until it has succeeded. topicOf
// returns the name of a partition's topic, or "" if it was deleted.
func Convert(ctx context.Context, c front.Caller, topicOf func(share.TP) string, log *slog.Logger) error {
	state, err := read(ctx, c)
	if err != nil {
		return fmt.Errorf("read %s: %w", Topic, err)
	}

	for _, inKafka := range state.Queues() {
		q, err := place(ctx, c, inKafka, topicOf)
		if err == nil {
			err = store(ctx, c, q)
		}
		if err != nil {
			return fmt.Errorf("group %q: %w", q.Group, err)
		}

		log.Info("imported a share group from Kafka", "group", q.Group, "partitions", len(q.Partitions))
	}
	return nil
}

// place gives a group a position in every partition of its topics. Kafka stores none before the first acknowledgement,
// so any record of such a partition may be waiting, and the group starts at the first.
func place(ctx context.Context, c front.Caller, in share.Queue, topicOf func(share.TP) string) (share.Queue, error) {
	q, stored := share.Queue{Group: in.Group}, map[string]map[int]share.Progress{}
	for _, p := range in.Partitions {
		topic := topicOf(p.TP)
		if stored[topic] == nil {
			stored[topic] = map[int]share.Progress{}
		}
		stored[topic][int(p.Partition)] = p
	}
	delete(stored, "") // the partitions of deleted topics

	for _, topic := range slices.Sorted(maps.Keys(stored)) {
		bounds, err := c.Bounds(ctx, topic)
		if err != nil {
			return q, err
		}

		for n, b := range bounds {
			p, ok := stored[topic][n]
			p.Topic, p.Partition = topic, int32(n)
			if !ok || p.Start < 0 {
				p.Start = b.Start
			}
			q.Partitions = append(q.Partitions, p.Below(b.End))
		}
	}
	return q, nil
}

func read(ctx context.Context, c front.Caller) (state State, _ error) {
	bounds, err := c.Bounds(ctx, Topic)
	if err != nil {
		return state, err
	}

	for n, b := range bounds {
		for at := (front.Position{Topic: Topic, Partition: int32(n), Offset: b.Start}); at.Offset < b.End; {
			page, err := c.Read(ctx, at, front.ReadOptions{Uncommitted: true})
			if err != nil {
				return state, err
			}

			for _, r := range page.Records {
				if err := state.Add(r.Key, r.Value); err != nil {
					return state, fmt.Errorf("partition %d, offset %d: %w", n, r.At.Offset, err)
				}
			}
			at = page.Next
		}
	}
	return state, nil
}

func store(ctx context.Context, c front.Caller, q share.Queue) error {
	found, err := (&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: q.Group}).RequestWith(ctx, c)
	if err != nil {
		return err
	}
	if found.ErrorCode != 0 {
		return kerr.ErrorForCode(found.ErrorCode)
	}

	for _, req := range reset.Requests(q) {
		fronttag.Mark(&req.Topics[0].UnknownTags) // a partition that has a state keeps it
		resp, err := c.RequestAt(ctx, found.NodeID, req)
		if err != nil {
			return err
		}
		if err := reset.Err(resp); err != nil {
			return err
		}
	}
	return nil
}
