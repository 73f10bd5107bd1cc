package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

// promptGroups shortens the start of a turn, which is not timed.
const promptGroups = "group.initial.rebalance.delay.ms=0"

// patience ends a step that hangs.
const patience = 5 * time.Minute

// site is the nodes of sekali or of Apache Kafka.
type site struct {
	*suite.Brokers
	admin *kadm.Client
	db    *sekali.DB // nil on Kafka
}

func (b *bench) startSekali(ctx context.Context, nodes int) (*site, error) {
	s, err := b.startSite(ctx, nodes, localcluster.Sekali(b.Sekali, promptGroups))
	if err != nil {
		return nil, err
	}

	s.db, err = sekali.Connect(ctx, s.Addrs(), sekali.ConnectOptions{})
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (b *bench) startKafka(ctx context.Context, nodes int) (*site, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	program, err := localcluster.Kafka(ctx, b.Kafka, append([]string{promptGroups}, suite.PromptDeletion...)...)
	if err != nil {
		return nil, err
	}
	return b.startSite(ctx, nodes, program)
}

func (b *bench) startSite(ctx context.Context, nodes int, program localcluster.Program) (*site, error) {
	brokers, err := b.Start(ctx, nodes, program)
	if err != nil {
		return nil, err
	}

	s := &site{Brokers: brokers}
	client, err := s.client()
	if err != nil {
		return nil, errors.Join(err, brokers.Close())
	}
	s.admin = kadm.NewClient(client)
	return s, nil
}

func (s *site) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(s.Addrs()...), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(10*time.Millisecond))...)
}

// close does nothing for nil.
func (s *site) close() (err error) {
	if s == nil {
		return nil
	}

	s.admin.Close()
	if s.db != nil {
		err = s.db.Close()
	}
	return errors.Join(err, s.Close())
}

// awaitCommitted returns when the offsets of a group add up to so many records.
func (s *site) awaitCommitted(ctx context.Context, group string, records int) error {
	for ; ; time.Sleep(2 * time.Millisecond) {
		offsets, err := s.admin.FetchOffsets(ctx, group)
		if ctx.Err() != nil {
			return fmt.Errorf("wait for the offsets of %s: %w", group, errors.Join(context.Cause(ctx), err))
		}

		done := int64(0)
		offsets.Each(func(o kadm.OffsetResponse) { done += max(o.At, 0) })
		if done >= int64(records) {
			return nil
		}
	}
}

// deleteState lifts the protection of a state's topic, and deletes it. Its compaction would slow later turns.
func (s *site) deleteState(ctx context.Context, topic string) error {
	_, err := s.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "sekali.protected", Value: new("false")}}, topic)
	if err != nil {
		return err
	}
	return s.Await(ctx, func() error { return s.DeleteTopics(ctx, topic) }) // until each node knows the change
}
