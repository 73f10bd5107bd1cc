//go:build linux

package bench

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

const (
	agesTopics, agesPartitions = 100, 30 // the partitions of each topic
	agesGroups                 = 2000    // each reads one topic, from an offset of its own
	agesCommitted              = 27      // in the other partitions a group has no offset
	agesScrapeEvery            = 15 * time.Second
)

// BenchmarkGroupAges measures the CPU time of an idle daemon with 3,000 partitions, which is scraped every 15 s: first
// without groups, and then with 2,000 that are behind at 54,000 different places. "added-%core" is the difference,
// which has the lags too, and must not exceed 2. The scrapes that it covers must read no record. Three further
// loads have no target: no scraper, offsets that have all moved since the last scrape, and groups that are caught up.
func BenchmarkGroupAges(b *testing.B) {
	const addedMax = 2
	admin := freeAddress(b)
	d := startDaemon(b, "admin="+admin)
	c := d.dial()
	awaitGroupCoordinator(c)

	records := rawclient.BatchAt(time.Now().Add(-time.Hour).UnixMilli(), 0, -1, -1, -1, agesGroups/agesTopics, 100)
	for i := range agesTopics {
		fillTopic(d, c, fmt.Sprint("t", i), records)
	}
	without, _ := idleShare(d, admin, 4)

	commitGroups(c, func(place int64) int64 { return place })
	joinAndLeave(c)
	for fetchCount(b, admin) < agesGroups*agesCommitted { // each place is read once
		time.Sleep(100 * time.Millisecond)
	}

	var with float64
	for b.Loop() {
		share, fetches := idleShare(d, admin, 4)
		if fetches > 0 {
			b.Errorf("the scrapes have made %d fetches", fetches)
		}
		with += share
	}

	with /= float64(b.N)
	b.ReportMetric(without, "without-%core")
	b.ReportMetric(with-without, "added-%core")
	reportOtherLoads(d, c, admin, records, without)
	if with-without > addedMax {
		b.Errorf("the groups add %.2f %% of a core, more than %d %%", with-without, addedMax)
	}
}

// reportOtherLoads reports the daemon's whole share without a scraper, and otherwise what the groups add to without.
func reportOtherLoads(d *daemon, c *client, admin string, records []byte, without float64) {
	const places = agesGroups / agesTopics

	time.Sleep(20 * time.Second) // for so long a scrape spares the node its own look
	d.b.ReportMetric(shareDuring(d, func() { time.Sleep(30 * time.Second) }), "unscraped-%core")

	for i := range agesTopics {
		produceToAll(d, c, fmt.Sprint("t", i), records)
	}
	fetchCount(d.b, admin)
	commitGroups(c, func(place int64) int64 { return places + place })
	d.b.ReportMetric(shareDuring(d, func() {
		fetchCount(d.b, admin)
		time.Sleep(agesScrapeEvery)
	})-without, "moved-%core")

	commitGroups(c, func(int64) int64 { return 2 * places })
	caughtUp, _ := idleShare(d, admin, 2)
	d.b.ReportMetric(caughtUp-without, "caughtup-%core")
}

// commitGroups commits for every group. Its place is its number among the groups of its topic.
func commitGroups(c *client, offsetOf func(place int64) int64) {
	for i := range agesGroups {
		commitAll(c, fmt.Sprint("g", i), fmt.Sprint("t", i%agesTopics), offsetOf(int64(i/agesTopics)))
	}
}

// joinAndLeave gives every group a member for a moment. Only such a group owes the partitions without an offset.
func joinAndLeave(c *client) {
	for i := range agesGroups {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Version, req.Group, req.MemberID = 1, fmt.Sprint("g", i), "m"
		req.RebalanceTimeoutMillis = 60_000
		req.SubscribedTopicNames = []string{fmt.Sprint("t", i%agesTopics)}
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}

		for _, req.MemberEpoch = range []int32{0, -1} {
			must(c.b, kerr.ErrorForCode(call[*kmsg.ConsumerGroupHeartbeatResponse](c, req).ErrorCode))
		}
	}
}

func freeAddress(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(b, err)
	must(b, l.Close())
	return l.Addr().String()
}

// fillTopic creates a topic and writes a batch to each partition.
func fillTopic(d *daemon, c *client, topic string, records []byte) {
	_, err := c.CreateTopic(topic, agesPartitions, nil)
	must(d.b, err)
	produceToAll(d, c, topic, records)
}

func produceToAll(d *daemon, c *client, topic string, records []byte) {
	req := rawclient.Produce(9, topic, 0, records)
	for p := int32(1); p < agesPartitions; p++ {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
	}
	for _, p := range call[*kmsg.ProduceResponse](c, req).Topics[0].Partitions {
		must(d.b, kerr.ErrorForCode(p.ErrorCode))
	}
}

// commitAll commits one offset for the first partitions of a topic.
func commitAll(c *client, group, topic string, offset int64) {
	t := kmsg.OffsetCommitRequestTopic{Topic: topic}
	for p := range int32(agesCommitted) {
		at := kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: -1}
		t.Partitions = append(t.Partitions, at)
	}

	req := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{t}}
	for _, p := range call[*kmsg.OffsetCommitResponse](c, req).Topics[0].Partitions {
		must(c.b, kerr.ErrorForCode(p.ErrorCode))
	}
}

// idleShare returns the percentage of a core that the daemon takes over some scrapes, and the fetches that it serves.
// One interval passes first, for what the daemon has left to do.
func idleShare(d *daemon, admin string, scrapes int) (percent float64, fetches int) {
	time.Sleep(agesScrapeEvery)
	first := fetchCount(d.b, admin)

	percent = shareDuring(d, func() {
		for range scrapes {
			time.Sleep(agesScrapeEvery)
			fetches = fetchCount(d.b, admin) - first
		}
	})
	return percent, fetches
}

// shareDuring returns the percentage of a core that the daemon takes while run runs.
func shareDuring(d *daemon, run func()) float64 {
	before, err := d.CPU()
	must(d.b, err)
	took := timed(run)

	after, err := d.CPU()
	must(d.b, err)
	return 100 * (after - before).Seconds() / took.Seconds()
}

// fetchCount scrapes the daemon, and returns how many fetches it has served.
func fetchCount(b *testing.B, admin string) (n int) {
	resp, err := http.Get("http://" + admin + "/metrics")
	must(b, err)
	page, err := io.ReadAll(resp.Body)
	must(b, err)
	must(b, resp.Body.Close())

	_, rest, _ := strings.Cut(string(page), "\nsekali_fetch_seconds_count ")
	_, err = fmt.Sscan(rest, &n)
	must(b, err)
	return n
}
