package tiering

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A transaction writes a quarter of a segment to each partition, so many of them span two objects.
const (
	txnRecords = 8 * partitions
	valueBytes = localBytes / 32
)

// history is the keys of the committed records, in the order of each partition. A key begins with its partition.
type history [partitions][]string

func (h *history) add(key string) { h[key[0]-'0'] = append(h[key[0]-'0'], key) }

func (h *history) size() int { return len(slices.Concat(h[:]...)) }

func (t *trial) same(who string, got, want history) {
	t.Helper()
	for p := range want {
		if !slices.Equal(got[p], want[p]) {
			t.Fatalf("%s, partition %d:\n got %v\nwant %v", who, p, got[p], want[p])
		}
	}
}

func valueOf(key []byte) []byte { return bytes.Repeat(key, valueBytes/len(key)) }

func (s site) options(more ...kgo.Opt) []kgo.Opt {
	const backoff = 100 * time.Millisecond
	return append(more, kgo.SeedBrokers(s.Addrs()...), kgo.WithContext(s.ctx), kgo.DisableClientMetrics(),
		kgo.AlwaysRetryEOF(), // a node may be killed before its first response on a connection
		kgo.MetadataMinAge(backoff), kgo.RetryBackoffFn(func(int) time.Duration { return backoff }),
		kgo.RequestRetries(int(*patience/backoff)), kgo.RetryTimeout(*patience), kgo.UnknownTopicRetries(-1),
		kgo.TransactionTimeout(*patience), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(4*valueBytes),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(2*backoff))
}

func (s site) client(more ...kgo.Opt) *kgo.Client {
	s.Helper()
	c, err := kgo.NewClient(s.options(more...)...)
	s.ok(err)
	s.Cleanup(c.Close)
	return c
}

// write adds so many MiB to each partition of "in", aborts every third transaction, and returns the longer history.
func (s site) write(h history, label string, mib int) history {
	s.Helper()
	for p := range h {
		h[p] = slices.Clone(h[p])
	}
	c := s.client(kgo.TransactionalID("writer"))
	defer c.Close()
	for n := range 4 * mib {
		commit := n%3 != 1
		var records []*kgo.Record
		for i := range int32(txnRecords) {
			key := fmt.Appendf(nil, "%d/%s/%d/%d", i%partitions, label, n, i)
			records = append(records, &kgo.Record{Topic: "in", Partition: i % partitions, Key: key, Value: valueOf(key)})
			if commit {
				h.add(string(key))
			}
		}
		s.ok(errors.Join(c.BeginTransaction(), c.ProduceSync(s.ctx, records...).FirstErr(),
			c.EndTransaction(s.ctx, kgo.TransactionEndTry(commit))))
	}
	return h
}

// reader is a consumer that fails rather than resets its position.
type reader struct {
	site
	client *kgo.Client
	got    history
}

func (s site) reader(topic string) *reader {
	from := map[int32]kgo.Offset{}
	for p := range int32(partitions) {
		from[p] = kgo.NewOffset().At(0)
	}
	return &reader{site: s, client: s.client(kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}))}
}

// readTo polls until the reader has at least so many records.
func (r *reader) readTo(records int) {
	r.Helper()
	for r.got.size() < records {
		fetches := r.client.PollFetches(r.ctx)
		if err := fetches.Err(); err != nil {
			r.Fatalf("after %d of %d records: %v", r.got.size(), records, err)
		}
		for record := range fetches.RecordsAll() {
			if r.got.add(string(record.Key)); !bytes.Equal(record.Value, valueOf(record.Key)) {
				r.Fatalf("%s has another value", record.Key)
			}
		}
	}
}

func (r *reader) finish(want history) {
	r.Helper()
	r.readTo(want.size())
	r.client.Close()
	r.same("franz-go", r.got, want)
}

// startOthers reads "in" with librdkafka and Java. The function that it returns waits for them and compares.
func (s site) startOthers(want history) (finish func()) {
	s.Helper()
	count := fmt.Sprint(want.size())
	commands := map[string]*exec.Cmd{
		"librdkafka": exec.CommandContext(s.ctx, "kcat", "-C", "-E", "-b", s.bootstrap(), "-t", "in", "-o", "beginning",
			"-c", count, "-f", `%k\n`, "-X", "isolation.level=read_committed", "-X", "auto.offset.reset=error"),
		"Java": exec.CommandContext(s.ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", "../../../compat/tier/target/lib/*",
			"org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", s.bootstrap(), "--topic", "in",
			"--from-beginning", "--isolation-level", "read_committed", "--max-messages", count,
			"--formatter-property", "print.key=true", "--formatter-property", "print.value=false"),
	}
	for _, cmd := range commands {
		cmd.Stdout, cmd.Stderr = new(strings.Builder), new(strings.Builder)
		s.ok(cmd.Start())
	}
	return func() {
		s.Helper()
		for name, cmd := range commands {
			if err := cmd.Wait(); err != nil {
				s.Fatalf("%s: %v\n%s", name, err, cmd.Stderr)
			}
			var got history
			for line := range strings.Lines(fmt.Sprint(cmd.Stdout)) {
				if strings.Index(line, "/") == 1 {
					got.add(strings.TrimSpace(line))
				}
			}
			s.same(name, got, want)
		}
	}
}

// copier is a read-process-write loop from "in" to "out". Its only state is what the cluster stores for it.
type copier struct {
	site
	session *kgo.GroupTransactSession
}

func (s site) copier() copier {
	s.Helper()
	session, err := kgo.NewGroupTransactSession(s.options(kgo.TransactionalID("copier"), kgo.ConsumerGroup("copier"),
		kgo.InstanceID("copier"), kgo.ConsumeTopics("in"))...)
	s.ok(err)
	s.Cleanup(session.Close)
	_, _, err = session.Client().ProducerID(s.ctx) // aborts what an earlier copier left open
	s.ok(err)
	return copier{s, session}
}

// begin copies at most so many records in a transaction that stays open, and returns their number.
func (c copier) begin(most int) int {
	c.Helper()
	fetches := c.session.PollRecords(c.ctx, most)
	c.ok(errors.Join(fetches.Err(), c.session.Begin()))
	var out []*kgo.Record
	for r := range fetches.RecordsAll() {
		out = append(out, &kgo.Record{Topic: "out", Partition: r.Partition, Key: r.Key, Value: r.Value})
	}
	c.ok(c.session.ProduceSync(c.ctx, out...).FirstErr())
	return len(out)
}

// commit reports false if a rebalance made the session abort and rewind.
func (c copier) commit() bool {
	c.Helper()
	committed, err := c.session.End(c.ctx, kgo.TryCommit)
	c.ok(err)
	return committed
}

// copy commits exactly so many more records.
func (c copier) copy(records int) {
	c.Helper()
	for records > 0 {
		if n := c.begin(records); c.commit() {
			records -= n
		}
	}
}
