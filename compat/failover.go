package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"sekali/compat/corpus"
	"sekali/compat/record"
	"sekali/internal/localcluster"
)

const (
	failoverKills  = 4   // leaders and the coordinator in turn
	failoverEvery  = 600 // acknowledgements
	failoverAmount = (failoverKills + 1) * failoverEvery
	failoverPace   = 20 // ms between groups of ten records
	clusterLimit   = 2 * time.Minute
)

// onCluster runs a scenario on three nodes of its own, which have the topic.
func (b *bench) onCluster(
	ctx context.Context, topic string, scenario func(context.Context, *localcluster.Cluster) (string, error),
) (string, error) {
	return b.withCluster(ctx, func(ctx context.Context, on *cluster) (string, error) {
		if err := on.CreateTopic(ctx, topic, corpus.Partitions, map[string]string{"retention.ms": "-1"}); err != nil {
			return "", err
		}
		return scenario(ctx, on.Cluster)
	})
}

// failover has the client write idempotently and read in a group while leaders and the group's coordinator are killed.
func (b *bench) failover(ctx context.Context, c *client) (string, error) {
	topic := strings.Join([]string{b.topics, b.run, c.name, "failover"}, "-")
	written, want := c.able(corpus.Numbered(failoverAmount)), contents{ends: make([]int64, corpus.Partitions)}
	for i := range written {
		// Ten records are one send of kafkajs. Its retry skips the brokers that have responded, even if they have
		// meanwhile taken over another partition of that send.
		written[i].Partition = int32(i / 10 % (corpus.Partitions - 1))
		want.ends[written[i].Partition]++
	}
	in, acked, got := b.file(topic, "in"), b.file(topic, "acks"), b.file(topic, "read")
	defer b.clean(topic)
	if err := record.Write(in, written); err != nil {
		return "", err
	}
	return b.onCluster(ctx, topic, func(ctx context.Context, nodes *localcluster.Cluster) (string, error) {
		bootstrap := nodes.Nodes[0].Addr
		reader := c.start(ctx, "group", bootstrap, topic, want.endsText(), got)
		writer := c.start(ctx, "produce", bootstrap, topic, "none", in, acked, fmt.Sprint(failoverPace))
		if err := reader.waitLines(got, 1); err != nil {
			return "", fmt.Errorf("read: %w", errors.Join(err, writer.wait()))
		}
		for kill := range failoverKills {
			if err := failOver(ctx, nodes, topic, kill, writer, acked); err != nil {
				return "", fmt.Errorf("kill %d: %w", kill+1, err)
			}
		}
		if err := writer.wait(); err != nil {
			return "", fmt.Errorf("write: %w", err)
		}
		if err := reader.wait(); err != nil {
			return "", fmt.Errorf("read: %w", err)
		}
		ref, err := newReference(bootstrap)
		if err != nil {
			return "", err
		}
		defer ref.close()
		stored, err := (&bench{ref: ref}).check(ctx, topic, written, acked)
		if err != nil {
			return "", err
		}
		if err := errors.Join(stored.check("none", true), committed(ctx, ref, topic, want.ends)); err != nil {
			return "", err
		}
		repeated, err := c.readInGroup(written, got)
		return fmt.Sprintf("%d records, %d times kill -9 on three nodes, %d read again",
			len(written), failoverKills, repeated), err
	})
}

// failOver kills a leader or the coordinator under the writer's load, and starts it again once the writer has gone on.
func failOver(
	ctx context.Context, nodes *localcluster.Cluster, topic string, kill int, writer *run, acked string,
) error {
	if err := writer.waitLines(acked, kill*failoverEvery+failoverEvery/2); err != nil {
		return err
	}
	victim, err := nodes.Leader(ctx, topic, int32(kill))
	if kill%2 == 1 {
		victim, err = nodes.Coordinator(ctx, topic)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(victim.Kill(), writer.waitLines(acked, (kill+1)*failoverEvery)); err != nil {
		return err
	}
	// The writer is held while the node returns, so that it has records left for every kill on a slow machine too.
	return errors.Join(writer.hold(), victim.Start(), nodes.AwaitInSync(ctx), writer.release())
}

func (r *run) hold() error    { return r.cmd.Process.Signal(syscall.SIGSTOP) }
func (r *run) release() error { return r.cmd.Process.Signal(syscall.SIGCONT) }

// committed checks that the group of the topic's name has committed the ends.
func committed(ctx context.Context, ref *reference, topic string, ends []int64) error {
	offsets, err := ref.admin.FetchOffsets(ctx, topic)
	if err != nil {
		return err
	}
	for p, end := range ends {
		if at, _ := offsets.Lookup(topic, int32(p)); end > 0 && at.At != end {
			return fmt.Errorf("the group has committed %d of partition %d, want %d", at.At, p, end)
		}
	}
	return nil
}

// readInGroup checks that the member got every record in order, and once unless its library rejoins.
func (c *client) readInGroup(written []record.Record, file string) (repeated int, err error) {
	read, err := record.Read[record.Record](file)
	if err != nil {
		return 0, err
	}
	first, repeated := firstOnly(read)
	if repeated > 0 && !c.rejoins {
		return repeated, fmt.Errorf("%s read %d records twice", c.name, repeated)
	}
	if err := compareAll(c.read(written), first); err != nil {
		return repeated, fmt.Errorf("as %s reads it: %w", c.name, err)
	}
	return repeated, nil
}

// describe compares what kafka-topics --describe prints with the cluster's metadata, whole and with a node killed.
func (b *bench) describe(ctx context.Context, c *client) (string, error) {
	const topic = "described"
	return b.onCluster(ctx, topic, func(ctx context.Context, nodes *localcluster.Cluster) (string, error) {
		if err := c.describes(ctx, nodes, topic, 3); err != nil {
			return "", err
		}
		if err := nodes.Nodes[2].Kill(); err != nil {
			return "", err
		}
		return "three replicas; an ISR of three, then of two", c.describes(ctx, nodes, topic, 2)
	})
}

// describes waits until the ISRs are nodes 1 to inSync, and runs the tool.
func (c *client) describes(ctx context.Context, nodes *localcluster.Cluster, topic string, inSync int) error {
	list := func(ids []int32) string { return strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ","), "[]") }
	var want []string
	if err := nodes.Await(ctx, func() error {
		m, err := nodes.Nodes[0].Metadata(ctx)
		if err != nil {
			return err
		}
		want = []string{fmt.Sprintf("PartitionCount: %d ReplicationFactor: 3", corpus.Partitions), "min.insync.replicas=2"}
		for _, p := range m.Topics[0].Partitions {
			if len(p.ISR) != inSync || int(slices.Max(p.ISR)) != inSync || !slices.Contains(p.ISR, p.Leader) {
				return fmt.Errorf("partition %d has leader %d and ISR %v", p.Partition, p.Leader, p.ISR)
			}
			want = append(want, fmt.Sprintf("Partition: %d Leader: %d Replicas: %s Isr: %s ",
				p.Partition, p.Leader, list(p.Replicas), list(p.ISR)))
		}
		return nil
	}); err != nil {
		return err
	}
	tool := c.start(ctx, "--bootstrap-server", nodes.Nodes[0].Addr, "--describe", "--topic", topic)
	if err := tool.wait(); err != nil {
		return err
	}
	printed := strings.Join(strings.Fields(tool.output.String()), " ") + " "
	for _, line := range want {
		if !strings.Contains(printed, line) {
			return fmt.Errorf("%q is missing in: %s", line, printed)
		}
	}
	return nil
}

// topicsCommand is kafka-topics.sh, with the libraries that kafka/libraries.sh fetches.
func topicsCommand(home string) []string {
	return []string{"java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
		filepath.Join(home, "kafka/target/lib/*"), "org.apache.kafka.tools.TopicCommand"}
}
