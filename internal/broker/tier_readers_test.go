package broker

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/testkit/rawclient"
)

func TestTieredFetchFindsDivergenceInTheBucket(t *testing.T) {
	inBubble(t, testTieredFetchFindsDivergenceInTheBucket)
}

func testTieredFetchFindsDivergenceInTheBucket(t *testing.T) {
	c := startTrio(t, tiersTo(t, newBucket()))
	c.createWith("t", 1, tieredTopic(), 1, 2)
	p := c.tieredLeader(1)
	p.write(0, 10)
	first := p.local().Epoch()
	c.leadWith(2)
	p = c.tieredLeader(2)
	p.write(10, 20)
	p.awaitMoved(20)
	for _, x := range []struct{ offset, end int64 }{{15, 10}, {20, 10}, {25, 10}, {10, -1}, {5, -1}} {
		req := rawclient.Fetch(12, "t", 0, x.offset)
		req.Topics[0].Partitions[0].LastFetchedEpoch = first
		got := fetched(t, p.c, req)
		if got.ErrorCode != 0 || got.DivergingEpoch.EndOffset != x.end || (len(got.RecordBatches) > 0) != (x.end < 0) {
			t.Errorf("at offset %d after the first epoch: %+v", x.offset, got)
		}
	}
}

// feedError is what a worker gets for the first offset.
func (p tieredPart) feedError() error {
	feed := p.Front().As(front.Owner).Feed(p.t.Context(), "t")
	defer feed.Close()
	pieces, err := feed.Ask(p.store.Catalog().ByName["t"].ID, []front.Position{{Topic: "t"}})
	if err != nil {
		return err
	}
	eventually(p.t, "a response", func() bool { pieces = append(pieces, feed.Collect()...); return len(pieces) > 0 })
	return pieces[0].Err
}

func TestTieredReadersWaitForASlowBucket(t *testing.T) {
	t.Parallel()
	b, release := newBucket(), make(chan struct{})
	p, fs := startTiered(t, b)
	p.stop()
	b.held.Store(&release)
	p = tieredAt(startNodeOn(t, fs, tiersTo(t, b), withHTTP).node)
	const crowd = 1 << 40 // with no room to park, each Fetch responds as it would after downloadWait
	p.parkings.parts.Add(crowd)
	defer p.parkings.parts.Add(-crowd)
	marked := rawclient.Fetch(12, "t", 0, 0)
	fronttag.Mark(&marked.UnknownTags)
	if stock, own := p.fetchAt(0), fetched(t, p.c, marked); stock.ErrorCode != kerr.KafkaStorageError.Code ||
		own.ErrorCode != fronttag.Downloading {
		t.Errorf("codes %d and %d", stock.ErrorCode, own.ErrorCode)
	}
	if err := p.feedError(); !errors.Is(err, front.ErrUnavailable) {
		t.Errorf("a worker gets %v", err)
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	defer close(release)
	readers.Go(func() { p.webClient().want(200, `"complete":true`, searchT, "") })
	readers.Go(func() { p.webClient().want(200, `"offset":0`, readT+"?offset=0", "") })
	readers.Go(func() {
		page, err := p.Front().As(front.Owner).Read(t.Context(), front.Position{Topic: "t"}, front.ReadOptions{})
		if err != nil || len(page.Records) == 0 {
			t.Errorf("Read gets %+v, %v", page, err)
		}
	})
	eventually(t, "repeated fetches", func() bool { return scrape(t, p.metrics)["sekali_fetch_seconds_count"] > 15 })
}

func TestTieredReadersTellAnOutageFromDamage(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, _ := startTiered(t, b)
	b.down.Store(true)
	if err := p.feedError(); !errors.Is(err, front.ErrUnavailable) || !strings.Contains(err.Error(), "bucket") {
		t.Errorf("during an outage: %v", err)
	}
	objects, err := b.List(t.Context(), "segments/")
	for _, o := range objects {
		if strings.HasSuffix(o.Name, ".log") {
			err = errors.Join(err, b.Delete(t.Context(), o.Name))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	b.down.Store(false)
	_, err = p.Front().As(front.Owner).Read(t.Context(), front.Position{Topic: "t", Offset: 4}, front.ReadOptions{})
	if !errors.Is(err, front.ErrStorage) || !strings.Contains(err.Error(), "offset 4 of partition 0 is damaged") {
		t.Errorf("without the object: %v", err)
	}
}

func TestTieredRackConsumerReadsFromTheBeginning(t *testing.T) {
	inBubble(t, testTieredRackConsumerReadsFromTheBeginning)
}

func testTieredRackConsumerReadsFromTheBeginning(t *testing.T) {
	tiers := tiersTo(t, newBucket())
	c := startTrio(t, func(c *Config) { tiers(c); inRacks(t, 1, 2, 3)(c) })
	c.createWith("t", 1, tieredTopic(), 1, 2, 3)
	p := c.tieredLeader(1)
	p.write(0, 20)
	p.awaitMoved(20)
	p.alter("local.retention.bytes", "-2")
	var source lastSource
	consumer := c.client(kgo.ConsumeTopics("t"), kgo.Rack("rack3"), kgo.WithHooks(&source))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for next, end := int64(0), int64(20); source.Load() != 3 || next < 20; end++ {
		p.write(end, end+1)
		got := consumer.PollFetches(ctx)
		if err := got.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range got.Records() {
			if next++; r.Offset != next-1 {
				t.Fatalf("offset %d in place of %d", r.Offset, next-1)
			}
		}
	}
}
