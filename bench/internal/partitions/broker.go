package partitions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/internal/suite"
	"sekali/bench/shape"
	"sekali/internal/localcluster"
)

// broker is the nodes of one program in a setup.
type broker struct {
	*suite.Brokers
	program string
}

func startBroker(ctx context.Context, s setup, name string) (b *broker, err error) {
	program := localcluster.Sekali(opt.Sekali)
	switch {
	case name == ours && s.setting != "":
		program = localcluster.Sekali(opt.Sekali, s.setting)
	case name == written:
		program = localcluster.Sekali(opt.Sekali, "sekali.durability=written")
	case name == baseline && *before != "":
		program = localcluster.Sekali(*before)
	case name == baseline:
		program = localcluster.Sekali(opt.Sekali, "sekali.wal=false")
	case name == apache:
		if program, err = localcluster.Kafka(ctx, opt.Kafka); err != nil {
			return nil, err
		}
	}
	if s.traced {
		program = suite.Traced(program, s.slow)
	}
	if *cpus != "" {
		program = program.Under(func(*localcluster.Node) []string { return []string{"taskset", "-c", *cpus} })
	}
	nodes, err := opt.Start(ctx, s.nodes, program)
	return &broker{nodes, name}, err
}

// warmUp creates the rows' topics and writes to them. Kafka then gets their loads for -warm, so that its JIT compiler
// has seen each. A lone client sends too few requests for that, so there are always 16.
func (b *broker) warmUp(ctx context.Context, rows []row) error {
	for _, r := range rows {
		if err := b.CreateTopic(ctx, r.name, r.shape.Partitions, nil); err != nil {
			return err
		}
		if _, err := r.shape.Run(ctx, b.Cluster, r.name, shape.LeadIn); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	if b.program != apache {
		return nil
	}
	each := opt.Warm * time.Duration(min(len(b.Nodes), 2)) / time.Duration(len(rows))
	for _, r := range slices.Backward(rows) {
		r.shape.Clients = writers.Clients
		if _, err := r.shape.Run(ctx, b.Cluster, r.name, each); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return nil
}

// measure takes a row's figures once, by unit.
func (b *broker) measure(ctx context.Context, r row, side string) (values map[string]float64, err error) {
	syscall.Sync() // nobody pays for what the one before has left in the page cache
	if side != apacheFlushed {
		return r.measure(ctx, b, r)
	}
	if err := b.flushInterval(ctx, kadm.AlterConfig{Op: kadm.SetConfig, Value: new("1")}); err != nil {
		return nil, err
	}
	values, err = r.measure(ctx, b, r)
	return values, errors.Join(err, b.flushInterval(ctx, kadm.AlterConfig{Op: kadm.DeleteConfig}))
}

// flushInterval changes Kafka's log.flush.interval.messages while it runs, which keeps its JVMs warm, and waits until
// every node has the change.
func (b *broker) flushInterval(ctx context.Context, change kadm.AlterConfig) error {
	change.Name = "log.flush.interval.messages"
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs()...))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
	for _, a := range altered {
		err = errors.Join(err, a.Err)
	}
	if err != nil {
		return fmt.Errorf("change %s: %w", change.Name, err)
	}
	return b.Await(ctx, func() error {
		for _, n := range b.Nodes {
			described, err := admin.DescribeBrokerConfigs(ctx, n.ID)
			if err != nil {
				return err
			}
			flushes := slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
				return c.Key == change.Name && c.MaybeValue() == "1"
			})
			if flushes != (change.Op == kadm.SetConfig) {
				return fmt.Errorf("node %d has not changed %s", n.ID, change.Name)
			}
		}
		return nil
	})
}
