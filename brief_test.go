package sekali_test

import (
	"fmt"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sekali"
	"sekali/internal/clock"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

// Each life counts for less time than any timer of the node needs, except its tick. Times below are in lives.
const (
	lives    = 1000
	lifeSpan = 10 * time.Second

	segmentLives   = 20
	recordLives    = 300 // more than the history of the clock has lines
	idLives        = 50
	producerLives  = 120
	offsetLives    = 180
	txnIDLives     = 240
	tombstoneLives = 40

	idGraceLives     = 30
	offsetGraceLives = 6
)

func livesInMs(n int) string { return strconv.FormatInt(int64(n)*lifeSpan.Milliseconds(), 10) }

// bootClock is the clock of a machine during one boot. Its timers do not notice the time that is skipped, so a life
// is over before they fire.
type bootClock struct {
	clock.Clock
	booted  int64
	skipped atomic.Int64
}

func (c *bootClock) Mono() time.Duration { return c.Clock.Mono() + time.Duration(c.skipped.Load()) }
func (c *bootClock) Wall() int64         { return c.booted + c.Mono().Milliseconds() }

// briefProgram runs once a day, on a machine that is off meanwhile.
type briefProgram struct {
	*bed
	disk  *vfs.Mem
	sizes map[string]int64 // of the files, after the last life
	clock *bootClock
}

func (p *briefProgram) start(day int) {
	p.clock = &bootClock{Clock: clock.Real(), booted: time.Date(2030, 1, day, 9, 0, 0, 0, time.UTC).UnixMilli()}
	config := configOn(p.disk)
	config.Clock = p.clock
	for name, value := range map[string]string{
		"producer.id.expiration.ms":            livesInMs(producerLives),
		"transactional.id.expiration.ms":       livesInMs(txnIDLives),
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
		"sekali.wal":                           "false", // it takes longer to create than a life has
	} {
		p.is(name, config.Set(name, value), nil)
	}

	p.serve(config)
}

func (p *briefProgram) stop() {
	p.clock.skipped.Store(int64(max(lifeSpan-p.clock.Mono(), 0)))
	p.is("close", p.Close(), nil)
	p.dateFiles("/data")
}

// dateFiles gives the files that have changed the present time, which a vfs.Mem does not do.
func (p *briefProgram) dateFiles(dir string) {
	names, err := p.disk.ReadDir(dir)
	p.is("list", err, nil)
	for _, name := range names {
		name = path.Join(dir, name)
		info, err := p.disk.Stat(name)
		p.is("stat", err, nil)

		if info.IsDir {
			p.dateFiles(name)
		} else if info.Changed == 0 || info.Size != p.sizes[name] {
			p.sizes[name] = info.Size
			p.is("date", p.disk.SetChanged(name, p.clock.Wall()), nil)
		}
	}
}

func (p *briefProgram) record(key, value, id string) sekali.Record {
	r := sekali.Record{Key: []byte(key), ID: id, Time: time.UnixMilli(p.clock.Wall())}
	if value != "" {
		r.Value = []byte(value)
	}
	return r
}

// firstLife writes what has to expire.
func (p *briefProgram) firstLife() {
	p.topic("daily", 1, map[string]string{"retention.ms": livesInMs(recordLives),
		"segment.ms": strconv.FormatInt((segmentLives * 24 * time.Hour).Milliseconds(), 10)}) // timestamps span the nights
	p.topic("once", 1, map[string]string{"retention.ms": livesInMs(recordLives)})
	p.topic("ids", 1, map[string]string{"sekali.dedup.window.ms": livesInMs(idLives)})
	p.topic("state", 1, map[string]string{"cleanup.policy": "compact", "segment.ms": livesInMs(segmentLives)})
	p.topic("deleted", 1, map[string]string{"cleanup.policy": "compact", "segment.ms": livesInMs(segmentLives),
		"delete.retention.ms": livesInMs(tombstoneLives)})

	p.put("once", p.record("k", "v", ""))
	p.put("ids", p.record("k", "v", "id"))
	p.put("deleted", p.record("k", "v", ""), p.record("k", "", ""), p.record("stays", "v", ""))

	_, err := p.Writer(p.ctx, "writer")
	p.is("writer", err, nil)

	// Only old versions of the request can give an offset its own retention.
	client := p.client(kgo.MaxVersions(kversion.V2_0_0()))
	defer client.Close()
	commit := &kmsg.OffsetCommitRequest{Group: "group", Generation: -1,
		RetentionTimeMillis: offsetLives * lifeSpan.Milliseconds(), Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "once", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}}
	resp, err := commit.RequestWith(p.ctx, client)
	p.is("commit", err, nil)
	p.is("commit", kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode), nil)
}

func (p *briefProgram) count(topic string) (n int) {
	for _, err := range p.ReadTopic(p.ctx, topic) {
		p.is("read", err, nil)
		n++
	}
	return n
}

func (p *briefProgram) producers(topic string) int {
	client := p.client()
	defer client.Close()
	described, err := kadm.NewClient(client).DescribeProducers(p.ctx, kadm.TopicsSet{topic: {0: {}}})
	p.is("describe", err, nil)
	return len(described.SortedProducers())
}

func TestAThousandBriefLivesDoWhatIsDue(t *testing.T) {
	slow.Sweep(t)
	p := &briefProgram{bed: &bed{t: t, ctx: t.Context()}, disk: vfs.NewMem(), sizes: map[string]int64{}}
	p.start(0)
	p.firstLife()
	p.stop()

	things := []struct {
		what           string
		earliest, late int // the lives after which it may go, and how many more it may stay
		there          func() bool
	}{
		{"the record", recordLives, recordLives / 10, func() bool { return p.count("once") == 1 }},
		{"the message id", idLives + idGraceLives, 6, func() bool {
			return p.put("ids", p.record("k", "v", "id"))[0].Duplicate
		}},
		{"the producer", producerLives, producerLives / 10, func() bool { return p.producers("once") == 1 }},
		{"the offset", offsetLives + offsetGraceLives, offsetLives / 10, func() bool {
			positions, err := p.Committed(p.ctx, "group", "once")
			p.is("committed", err, nil)
			return len(positions) == 1 && positions[0].Offset == 1
		}},
		{"the transactional id", txnIDLives, txnIDLives / 10, func() bool {
			client := p.client()
			defer client.Close()
			listed, err := kadm.NewClient(client).ListTransactions(p.ctx, nil, nil)
			p.is("list", err, nil)
			return len(listed) == 1
		}},
		{"the deleted value", segmentLives, 3, func() bool { return p.count("deleted") == 3 }},
		{"the tombstone", segmentLives + tombstoneLives, tombstoneLives, func() bool { return p.count("deleted") > 1 }},
	}

	for day := 1; day < lives; day++ {
		p.start(day)
		for _, thing := range things {
			early := day == thing.earliest-thing.earliest/50-2 // the stops take real time, which counts too
			late := day == thing.earliest+thing.late
			if (early || late) && thing.there() != early {
				t.Errorf("%s after %d lives: there is %v", thing.what, day, !early)
			}
		}
		if day%100 == 0 {
			p.checkSizes(day)
		}

		p.put("daily", p.record("k", "v", ""))
		p.put("state", p.record(fmt.Sprint(day%5), "v", ""))
		p.stop()
	}
}

// checkSizes looks at the topics that get a record in every life.
func (p *briefProgram) checkSizes(day int) {
	least := min(day-1, recordLives-1)
	if n := p.count("daily"); n < least || n > least+segmentLives+recordLives/10 {
		p.t.Errorf("after %d lives, retention has left %d records", day, n)
	}
	// The compacted part keeps a header for each producer, and the dirty part may grow as large.
	if n := p.count("state"); n < 5 || n > 5+producerLives {
		p.t.Errorf("after %d lives, compaction has left %d records of 5 keys", day, n)
	}

	names, err := p.disk.ReadDir("/data/daily-0")
	p.is("list", err, nil)
	listing := strings.Join(names, " ")
	if n := strings.Count(listing, ".snapshot"); n > strings.Count(listing, ".log")+4 {
		p.t.Errorf("after %d lives, there are %d producer snapshots", day, n)
	}

	if n := p.producers("daily"); n < min(day-1, producerLives-1) || n > producerLives+producerLives/10 {
		p.t.Errorf("after %d lives, there are %d producers", day, n)
	}
}
