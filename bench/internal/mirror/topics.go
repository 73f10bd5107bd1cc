package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/localcluster"
)

// listedTopics is how many topics one request creates, and another deletes.
const listedTopics = 300

func creationOn(nodes int) string { return fmt.Sprint("creation of topics, nodes: ", nodes) }
func deletionOn(nodes int) string { return fmt.Sprint("deletion of topics, nodes: ", nodes) }

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func (s *side) createAll(ctx context.Context, topics []string, partitions int32) error {
	s.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	created, err := s.admin.CreateTopics(ctx, partitions, int16(len(s.Nodes)), nil, topics...)
	return errors.Join(err, created.Error())
}

func (b *bench) deletion(ctx context.Context) error {
	for range b.Rounds {
		for _, nodes := range []int{1, localcluster.Size} {
			if err := b.onTarget(ctx, nodes, func(s *side) error { return b.createAndDelete(ctx, s) }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) createAndDelete(ctx context.Context, s *side) error {
	// Once the coordinators of groups exist, each must forget a topic before its name is free.
	if err := s.admin.FindGroupCoordinators(ctx, "g").Error(); err != nil {
		return err
	}
	topics, began := numbered("listed", listedTopics), time.Now()
	if err := s.createAll(ctx, topics, 1); err != nil {
		return err
	}
	b.figures.Add(creationOn(len(s.Nodes)), "s", ours, time.Since(began).Seconds())
	if err := s.AwaitInSync(ctx); err != nil {
		return err
	}
	began = time.Now()
	deleted, err := s.admin.DeleteTopics(ctx, topics...)
	b.figures.Add(deletionOn(len(s.Nodes)), "s", ours, time.Since(began).Seconds())
	return errors.Join(err, deleted.Error(), s.createAll(ctx, topics, 1)) // which proves that the names are free
}
