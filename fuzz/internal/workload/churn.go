package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

// remover describes a topic by what takes its records away.
type remover struct {
	topic    string
	settings map[string]string // beside those of compaction and tiering

	trimmed, compacted, tiered bool
}

// All topics but the last have one remover, so that what is gone from them can be put down to it.
var (
	// quickRemovers need no bucket, and are at work within seconds under a slow load.
	quickRemovers = []remover{
		{topic: "retention-by-time", settings: map[string]string{"retention.ms": "1000"}},
		{topic: "trims", trimmed: true},
		{topic: "compaction", compacted: true, settings: map[string]string{"cleanup.policy": "compact"}},
	}
	allRemovers = slices.Concat(quickRemovers, []remover{
		{topic: "retention-by-size", settings: map[string]string{"retention.bytes": "16384"}},
		{topic: "uploads", tiered: true, settings: map[string]string{"retention.bytes": "262144"}},
		{topic: "mixed", trimmed: true, compacted: true, settings: map[string]string{"retention.bytes": "16384"}},
	})
)

// Churn is transactions on topics with tiny segments, which are removed as fast as they are written. A third of the
// transactions abort. Readers keep fetching from the log start, where the removers work, and each response is judged.
type Churn struct {
	w      *Workload
	topics []*churned
}

// StartChurn runs nothing else, with so many writers and so many readers of each topic. The nodes need tiering. ctx
// bounds only the start.
func StartChurn(ctx context.Context, cluster *localcluster.Cluster, clients int, pace time.Duration) (*Churn, error) {
	w := newWorkload(cluster, Config{Pace: pace})
	c, err := newChurn(ctx, w, 4096, allRemovers)
	if err != nil {
		return nil, err
	}

	w.begin(cluster.Addrs())
	if err := c.start(clients); err != nil {
		w.Close()
		return nil, err
	}
	return c, nil
}

func newChurn(ctx context.Context, w *Workload, segmentBytes int, removers []remover) (*Churn, error) {
	c := &Churn{w: w}
	for _, r := range removers {
		settings := map[string]string{"internal.segment.bytes": fmt.Sprint(segmentBytes), "retention.ms": "-1"}
		if r.compacted {
			settings["cleanup.policy"] = "compact,delete"
			settings["min.cleanable.dirty.ratio"] = "0.01"
			settings["delete.retention.ms"] = "1000"
		}
		if r.tiered {
			settings["remote.storage.enable"] = "true"
			settings["local.retention.bytes"] = "16384"
		}
		maps.Copy(settings, r.settings)

		if err := w.cluster.CreateTopic(ctx, r.topic, 1, settings); err != nil {
			return nil, err
		}
		c.topics = append(c.topics, newChurned(r, w.history))
	}
	return c, nil
}

func (c *Churn) start(clients int) error {
	for i := range clients {
		writer := &churnWriter{Churn: c, id: fmt.Sprint("churn-", i)}
		c.w.loop("the producer "+writer.id, writer.transact)

		for _, t := range c.topics {
			client, err := c.w.newClient(c.w.alive)
			if err != nil {
				return err
			}
			reader := &churnReader{churned: t, client: client}
			c.w.loop(fmt.Sprint("reader ", i, " of ", t.topic), func(n int) error { return reader.step(c.w.alive, n) })
		}
	}
	return nil
}

// Progress is Workload.Progress.
func (c *Churn) Progress() func() error { return c.w.Progress() }

// Err returns the violations that have been seen so far.
func (c *Churn) Err() error { return c.w.Err() }

// Close ends the clients.
func (c *Churn) Close() { c.w.Close() }

// Raced returns an error for each topic whose readers have not yet met both its removers and aborted records.
func (c *Churn) Raced() (err error) {
	for _, t := range c.topics {
		err = errors.Join(err, t.raced())
	}
	return err
}

// String has a line for each topic.
func (c *Churn) String() (lines string) {
	for _, t := range c.topics {
		lines += fmt.Sprintln(t)
	}
	return lines
}

// churnWriter writes two records to every topic in each transaction. After an error it goes on with a new client.
type churnWriter struct {
	*Churn
	id     string
	client *kgo.Client
	end    context.CancelFunc
}

func (p *churnWriter) transact(n int) (err error) {
	if p.client == nil {
		var ctx context.Context
		ctx, p.end = context.WithCancel(p.w.alive)
		p.client, err = p.w.newClient(ctx, kgo.TransactionalID(p.id))
	}
	if err == nil {
		err = p.write(p.w.alive, n)
	}

	if err != nil {
		p.end()
		p.client = nil
	}
	return err
}

func (p *churnWriter) write(ctx context.Context, n int) error {
	if err := p.client.BeginTransaction(); err != nil {
		return err
	}

	var records []*kgo.Record
	for _, t := range p.topics {
		records = append(records, t.record(p.id, 2*n), t.record(p.id, 2*n+1))
	}
	if err := p.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	if n%3 == 2 {
		return endTransaction(ctx, p.client, kgo.TryAbort)
	}

	for i, r := range records {
		p.topics[i/2].committing(r)
	}
	if err := endTransaction(ctx, p.client, kgo.TryCommit); err != nil {
		return err
	}
	for i, r := range records {
		p.topics[i/2].committed(r)
	}
	return nil
}

// trimEvery is how often a reader of a trimmed topic deletes half of it.
const trimEvery = 3 * time.Second

// churnReader fetches one topic from its log start. It also trims it, where that is the remover.
type churnReader struct {
	*churned
	client   *kgo.Client
	leader   *kgo.Broker // nil after an error
	id       [16]byte
	lastTrim time.Time
}

func (r *churnReader) step(ctx context.Context, n int) error {
	if r.leader == nil {
		listed, err := kadm.NewClient(r.client).ListTopics(ctx, r.topic)
		if err := cmp.Or(err, listed.Error()); err != nil {
			return err
		}
		r.leader = r.client.Broker(int(listed[r.topic].Partitions[0].Leader))
		r.id = listed[r.topic].ID
	}

	start := int64(earliest)
	if r.tiered && n%4 != 0 {
		start = earliestLocal
	}
	err := r.read(ctx, start)
	if err != nil {
		r.leader = nil
	}
	return err
}

func (r *churnReader) read(ctx context.Context, start int64) error {
	p := partition{r.topic, 0}
	from, err := listOffset(ctx, r.leader, p, start)
	if err != nil {
		return err
	}

	fetched, err := fetchCommitted(ctx, r.leader, p, r.id, from)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		r.overtaken()
		return nil
	}
	if err != nil {
		return err
	}
	r.judge(from, fetched)

	if !r.trimmed || time.Since(r.lastTrim) < trimEvery {
		return nil
	}
	r.lastTrim = time.Now()

	var to kadm.Offsets
	to.AddOffset(r.topic, 0, (from+fetched.LastStableOffset)/2, -1)
	trimmed, err := kadm.NewClient(r.client).DeleteRecords(ctx, to)
	return cmp.Or(err, trimmed.Error())
}
