package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	library "sekali/compat/client"
	"sekali/compat/corpus"
	"sekali/compat/record"
)

const (
	idsTopic      = "payments"
	idsAmount     = 1200
	idsRun        = 100 // duplicates in a row at the start of the second pass, and at its end
	idsPace       = "20"
	idsFetchBytes = "150" // two batches without records, and less than any other
	idsTail       = 10    // batches without records behind which the readers wait
	lastPartition = corpus.Partitions - 1

	idleTime    = 500 * time.Millisecond
	idleFetches = 10 // of one reader in idleTime; one that waits as it should sends five at most
	idleTries   = 10
)

// payments are records with ids, ten to a partition in turn.
func payments() []record.Record {
	all := make([]record.Record, idsAmount)
	for i := range all {
		id := fmt.Append(nil, "payment-", i)
		all[i] = record.Record{Partition: int32(i / 10 % corpus.Partitions), Time: 1_760_000_000_000 + int64(i), Key: id,
			Value: bytes.Repeat(id, 12), Headers: []record.Header{{Key: "message-id", Value: id}}}
	}
	return all
}

// resent is all records again, for the library to partition by key, and shuffled, so that batches mix duplicates with
// new records. The first and the last batches hold only duplicates.
func resent(all []record.Record) []record.Record {
	again := slices.Concat(all[:idsRun], all[2*idsRun:], all[idsRun:2*idsRun])
	middle := again[idsRun : len(again)-idsRun]
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(middle), func(i, j int) { middle[i], middle[j] = middle[j], middle[i] })
	for i := range again {
		again[i].Partition = record.ByKey
	}
	return again
}

// ids has the client send half of the records and die with the leader, then send all of them again while the next
// leader is killed. Every client must read each id once.
func (on *cluster) ids(ctx context.Context, c *client) (string, error) {
	settings := map[string]string{"sekali.dedup.window.ms": "3600000", "retention.ms": "-1"}
	if err := on.CreateTopic(ctx, idsTopic, corpus.Partitions, settings); err != nil {
		return "", err
	}
	all := payments()
	firstCodec := codecs[(slices.Index(codecs, c.resends)+1)%len(codecs)]
	first, err := on.sendIDs(ctx, c, firstCodec, all, true)
	if err != nil {
		return "", fmt.Errorf("first pass: %w", err)
	}
	second, err := on.sendIDs(ctx, c, c.resends, resent(all), false)
	if err != nil {
		return "", fmt.Errorf("second pass: %w", err)
	}
	if len(first) == len(all) || len(second) != len(all) {
		return "", fmt.Errorf("%d and %d acknowledgements for %d records", len(first), len(second), len(all))
	}
	cl, err := kgo.NewClient(library.Seeds(on.bench.ref.bootstrap), kgo.DefaultProduceTopic(idsTopic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return "", err
	}
	defer cl.Close()
	stored, err := on.storedIDs(ctx, cl, c.resends)
	if err != nil {
		return "", err
	}
	if err := errors.Join(eachOnce(all, stored), acknowledgedAt(all, stored, first), spread(all, stored)); err != nil {
		return "", err
	}
	readers, err := on.readIDs(ctx, cl, all[0], stored)
	return fmt.Sprintf("%d ids once for %d readers; %d acknowledged in %s, then all in %s; 2 leaders killed",
		len(all), readers, len(first), firstCodec, c.resends), err
}

// sendIDs kills the leader when half of the records are acknowledged, and the client too if it dies.
func (on *cluster) sendIDs(
	ctx context.Context, c *client, codec string, records []record.Record, dies bool,
) ([]record.Ack, error) {
	in, acked := on.bench.file(codec, "in"), on.bench.file(codec, "acks")
	if err := record.Write(in, records); err != nil {
		return nil, err
	}
	leader, err := on.Leader(ctx, idsTopic, 0)
	if err != nil {
		return nil, err
	}
	life, end := context.WithCancel(ctx)
	defer end()
	writer := c.start(life, "produce", on.Nodes[0].Addr, idsTopic, codec, in, acked, idsPace)
	if err := writer.waitLines(acked, len(records)/2); err != nil {
		return nil, err
	}
	if err := on.killNode(leader); err != nil {
		return nil, err
	}
	if dies {
		end()
	}
	if err := writer.wait(); err != nil && !dies {
		return nil, err
	}
	acks, err := record.Read[record.Ack](acked)
	for _, a := range acks {
		if a.Error != "" {
			return nil, fmt.Errorf("record %d failed: %s", a.Index, a.Error)
		}
	}
	return acks, errors.Join(err, on.revive(ctx))
}

// storedIDs ends each partition with a record without an id, and reads up to these. Some records must have the codec.
func (on *cluster) storedIDs(ctx context.Context, cl *kgo.Client, codec string) (stored []record.Record, err error) {
	for p := range int32(corpus.Partitions) {
		if err := cl.ProduceSync(ctx, &kgo.Record{Partition: p, Value: []byte("end")}).FirstErr(); err != nil {
			return nil, err
		}
	}
	coded := false
	err = library.ReadAll(ctx, on.bench.ref.bootstrap, idsTopic, kgo.ReadCommitted(), func(r *kgo.Record) {
		stored = append(stored, library.FromFranz(r))
		coded = coded || len(r.Headers) > 0 && codecs[r.Attrs.CompressionType()] == codec
	})
	if err == nil && !coded {
		err = fmt.Errorf("no record is stored with codec %s", codec)
	}
	return stored, err
}

// eachOnce checks that each record of want is stored once, unchanged. Records without a key do not count.
func eachOnce(want, stored []record.Record) error {
	copies := map[string][]record.Record{}
	for _, r := range stored {
		copies[string(r.Key)] = append(copies[string(r.Key)], r)
	}
	for _, w := range want {
		got := copies[string(w.Key)]
		if len(got) != 1 {
			return fmt.Errorf("%s is stored %d times", w.Key, len(got))
		}
		if err := compare(w, got[0]); err != nil {
			return fmt.Errorf("%s: %w", w.Key, err)
		}
	}
	return nil
}

// acknowledgedAt checks that the originals are where their acknowledgements said.
func acknowledgedAt(written, stored []record.Record, acks []record.Ack) error {
	at := map[string]place{}
	for _, r := range stored {
		at[string(r.Key)] = place{r.Partition, r.Offset}
	}
	for _, a := range acks {
		w := written[a.Index]
		if want := (place{w.Partition, a.Offset}); at[string(w.Key)] != want {
			return fmt.Errorf("%s was acknowledged at %v and is at %v", w.Key, want, at[string(w.Key)])
		}
	}
	return nil
}

// spread checks that the library did partition the second pass: every partition has a record that the first pass would
// have sent to another.
func spread(first, stored []record.Record) error {
	named, reached := map[string]int32{}, map[int32]bool{}
	for _, r := range first {
		named[string(r.Key)] = r.Partition
	}
	for _, r := range stored {
		if p, ok := named[string(r.Key)]; ok && p != r.Partition {
			reached[r.Partition] = true
		}
	}
	if len(reached) != corpus.Partitions {
		return fmt.Errorf("the library's partitioner reached %d of %d partitions", len(reached), corpus.Partitions)
	}
	return nil
}

// readIDs lets every client read what is stored, wait quietly behind batches of duplicates, and get the record that
// follows them. It gives the number of readers.
func (on *cluster) readIDs(ctx context.Context, cl *kgo.Client, known record.Record, stored []record.Record) (int, error) {
	for range idsTail {
		duplicate := &kgo.Record{Partition: lastPartition, Key: known.Key, Value: known.Value,
			Headers: []kgo.RecordHeader{{Key: "message-id", Value: known.Key}}}
		if err := cl.ProduceSync(ctx, duplicate).FirstErr(); err != nil {
			return 0, err
		}
	}
	counts := contents{ends: make([]int64, corpus.Partitions)}
	counts.ends[lastPartition]++
	for _, r := range stored {
		counts.ends[r.Partition]++
	}
	readers := map[string]*run{}
	for _, c := range on.bench.clients {
		if !c.onlyLoops {
			c.env = []string{library.FetchBytes + "=" + idsFetchBytes}
			readers[c.name] = c.start(ctx, "consume", on.Nodes[0].Addr, idsTopic, counts.endsText(), on.bench.file(c.name, "read"))
		}
	}
	for name, r := range readers {
		if err := r.waitLines(on.bench.file(name, "read"), len(stored)); err != nil {
			return 0, fmt.Errorf("read by %s: %w", name, err)
		}
	}
	if err := on.idle(ctx, len(readers)); err != nil {
		return 0, err
	}
	last := &kgo.Record{Partition: lastPartition, Value: []byte("after the duplicates")}
	if err := cl.ProduceSync(ctx, last).FirstErr(); err != nil {
		return 0, err
	}
	want := byPartition(append(stored, library.FromFranz(last)))
	for name, r := range readers {
		if err := on.compareRead(name, r, want); err != nil {
			return 0, fmt.Errorf("read by %s: %w", name, err)
		}
	}
	return len(readers), nil
}

// compareRead waits for a reader's end, and compares its records and their offsets with want, by partition.
func (on *cluster) compareRead(name string, reader *run, want [][]record.Record) error {
	if err := reader.wait(); err != nil {
		return err
	}
	read, err := record.Read[record.Record](on.bench.file(name, "read"))
	if err != nil {
		return err
	}
	for p, got := range byPartition(read) {
		if err := (&sparseTopic{left: want[p]}).compare(got); err != nil {
			return fmt.Errorf("partition %d: %w", p, err)
		}
	}
	return nil
}

// idle waits for a period in which the readers together fetch no more than waiting ones do.
func (on *cluster) idle(ctx context.Context, readers int) error {
	before, err := on.fetches(ctx)
	for try := 1; err == nil; try++ {
		time.Sleep(idleTime)
		var now int
		if now, err = on.fetches(ctx); err != nil || now-before <= readers*idleFetches {
			break
		}
		if try == idleTries {
			return fmt.Errorf("a reader spins: %d fetches in %v", now-before, idleTime)
		}
		before = now
	}
	return err
}

var fetchCount = regexp.MustCompile(`(?m)^sekali_requests_total\{api="Fetch"\} (\d+)$`)

// fetches is the number of Fetch requests that the topic's leader has served.
func (on *cluster) fetches(ctx context.Context) (int, error) {
	leader, err := on.Leader(ctx, idsTopic, lastPartition)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+on.admins[leader.ID-1]+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	text, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return 0, err
	}
	found := fetchCount.FindSubmatch(text)
	if found == nil {
		return 0, fmt.Errorf("node %d does not count Fetch requests", leader.ID)
	}
	return strconv.Atoi(string(found[1]))
}
