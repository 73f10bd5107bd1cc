package queueclients

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/localcluster"
)

// fillLarge gives an ordered queue one batch of each codec, and returns the values. All records have the same key, so
// each delivery is an excerpt with one record, however many the client asks for.
func (s site) fillLarge() (values []string) {
	s.ok(s.CreateTopic(s.ctx, input, 1, nil))
	s.ok(s.connect().EnsureQueueWith(s.ctx, group, input, sekali.QueueOptions{Ordered: true}))

	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(),
		kgo.Lz4Compression(), kgo.ZstdCompression()} {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.DefaultProduceTopic(input), kgo.ManualFlushing(),
			kgo.ProducerBatchCompression(codec))
		s.ok(err)

		first := kgo.AbortingFirstErrPromise(client)
		for range 8 {
			value := strings.Repeat(rand.Text(), 3)
			values = append(values, value)
			client.Produce(s.ctx, kgo.KeyStringRecord("k", value), first.Promise())
		}
		s.ok(client.Flush(s.ctx))
		s.ok(first.Err())
		client.Close()
	}
	return values
}

func TestStockClientsReadExcerpts(t *testing.T) {
	for name, reads := range map[string]func(site, []string){
		"Java":       func(s site, values []string) { s.consumes(strings.Join(values, " ")) },
		"librdkafka": site.librdkafkaReads,
		"franz-go":   site.franzGoReads,
	} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			s := start(t, 1, localcluster.Sekali(*binary))
			reads(s, s.fillLarge())
			s.awaitLag(0)
		})
	}
}

func (s site) librdkafkaReads(values []string) {
	cmd := s.command("python3", "testdata/consumer.py", s.bootstrap(), fmt.Sprint(len(values)))
	cmd.Env = append(cmd.Env, "PYTHONPATH="+*python)
	s.shows(s.run(cmd), "^"+strings.Join(values, ":1 ")+":1$")
}

func (s site) franzGoReads(values []string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.ShareGroup(group), kgo.ConsumeTopics(input),
		kgo.FetchMaxWait(lock/100))
	s.ok(err)
	defer client.Close()

	var got []string
	for len(got) < len(values) {
		fetched := client.PollFetches(s.ctx)
		s.ok(fetched.Err())
		for _, r := range fetched.Records() {
			got = append(got, string(r.Value))
			r.Ack(kgo.AckAccept)
		}
		s.ok(client.FlushAcks(s.ctx))
	}

	if !slices.Equal(got, values) {
		s.Errorf("got %q, want %q", got, values)
	}
}
