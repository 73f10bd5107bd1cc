package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/health/notice"
	"sekali/internal/testkit/rawclient"
)

// writeOne writes one record to partition 0 in a transaction of its own, which takes two offsets.
func (x *rawProducer) writeOne(topic string, commit bool) {
	x.t.Helper()
	if code := x.produce(12, topic, 0).ErrorCode; code != 0 {
		x.t.Fatalf("produce: code %d", code)
	}
	if code := x.end(5, commit).ErrorCode; code != 0 {
		x.t.Fatalf("end: code %d", code)
	}
	eventually(x.t, "the marker", func() bool {
		p := fetchAt(x.t, x.c, 12, 1, topic, 0)
		return p.LastStableOffset == p.HighWatermark
	})
}

func fetchAt(t *testing.T, c *rawclient.Client, version int16, level int8, topic string,
	from int64) kmsg.FetchResponseTopicPartition {
	t.Helper()
	r := rawclient.Fetch(version, topic, 0, from)
	r.IsolationLevel = level
	return fetched(t, c, r)
}

func TestAClientThatKnowsNoMarkersGetsOnlyRecords(t *testing.T) {
	n := start(t, nil)
	n.coordinate()
	n.topic("t", 1, nil)
	x := n.transact("x")
	for _, commit := range []bool{true, false, true, false} {
		x.writeOne("t", commit)
	}

	kafkaGo, sarama := n.dial(), n.dial()
	sarama.ID = "sarama"
	for _, c := range []struct {
		name       string
		client     *rawclient.Client
		version    int16
		level      int8
		from, high int64
		want       []int64
		aborted    int
	}{
		{"kafka-go", kafkaGo, 10, 1, 0, 8, []int64{0, 4}, 0},
		{"kafka-go before an abort", kafkaGo, 10, 1, 1, 8, []int64{4}, 0},
		{"kafka-go before the last abort", kafkaGo, 10, 1, 5, 5, nil, 0},
		{"kafka-go, uncommitted", kafkaGo, 10, 0, 0, 8, []int64{0, 2, 4, 6}, 0},
		{"kafka-go, uncommitted, before the last abort", kafkaGo, 10, 0, 5, 8, []int64{6}, 0},
		{"sarama", sarama, 10, 1, 4, 8, []int64{4, 5, 6, 7}, 1},
		{"a later version", kafkaGo, 11, 1, 4, 8, []int64{4, 5, 6, 7}, 1},
	} {
		p := fetchAt(t, c.client, c.version, c.level, "t", c.from)
		got := baseOffsets(t, p)
		if !slices.Equal(got, c.want) || p.HighWatermark != c.high || len(p.AbortedTransactions) != c.aborted {
			t.Errorf("%s: batches at %v, high watermark %d, aborted %v", c.name, got, p.HighWatermark, p.AbortedTransactions)
		}
	}
}

func TestNoticeOfAReaderOfAbortedRecords(t *testing.T) {
	logged := loggedRun(t, nil, func(n *node) {
		n.coordinate()
		x, reader := n.transact("x"), n.dial()
		reader.ID = "spark"
		for _, topic := range []string{"committed", "aborted", "followed"} {
			n.topic(topic, 1, nil)
		}
		x.writeOne("committed", true)
		x.writeOne("aborted", false)
		x.writeOne("aborted", true)

		fetchAt(t, reader, 12, 0, "committed", 0)
		n.wantNotices("committed")

		fetchAt(t, reader, 12, 1, "aborted", 0)
		fetchAt(t, reader, 12, 0, "aborted", 2)
		fetchAt(t, n.dialSoftware("sekali"), 12, 0, "aborted", 0)
		own, start := n.Front().As(front.Owner), front.Position{Topic: "aborted"}
		if _, err := own.Read(t.Context(), start, front.ReadOptions{Uncommitted: true}); err != nil {
			t.Fatal(err)
		}
		n.wantNotices("aborted")

		for range 2 {
			if p := fetchAt(t, reader, 12, 0, "aborted", 0); len(baseOffsets(t, p)) != 4 || p.AbortedTransactions != nil {
				t.Errorf("the notice has changed the response: %+v", p)
			}
		}
		n.wantNotices("aborted", notice.ReadsAborted)
		n.page("groups").has("a consumer reads aborted records", "topic aborted")

		// A reader that keeps up gets the record before its transaction is aborted.
		x.produce(12, "followed", 0)
		fetchAt(t, reader, 12, 0, "followed", 0)
		n.wantNotices("followed")
		x.end(5, false)
		eventually(t, "the marker", func() bool { return len(fetchAt(t, reader, 12, 0, "followed", 1).RecordBatches) > 0 })
		n.wantNotices("followed", notice.ReadsAborted)
	})

	wantOnce(t, logged, "topic=aborted detail=\"the transaction began at offset 0 of partition 0\"")
	if got := strings.Count(logged, `level=WARN msg="a consumer reads aborted records" client=spark`); got != 2 {
		t.Errorf("%d warnings, want one for each topic:\n%s", got, logged)
	}
}

func TestHTTPBehindAnOpenTransaction(t *testing.T) {
	n, w := startWeb(t)
	n.coordinate()
	n.topic("t", 1, nil)
	x := n.transact("transfers")
	put(t, x.c, "t", 1, 9)
	x.produce(12, "t", 0)
	put(t, x.c, "t", 1, 9)

	for _, query := range []string{"", "?offset=1", "?last=1", "?offset=latest&wait_ms=5"} {
		w.want(200, `"next":1,"end":1,"held_back":true}`, readT+query, "")
	}
	w.want(200, `"next":3,"end":3}`, readT+"?isolation=uncommitted", "")

	const expecting = `{"records": [{}], "expect": {"partition": 0, "end": 1}}`
	if got := w.want(409, `the open transaction \"transfers\"`, produceT, expecting); got.field("code") != "pending" {
		t.Errorf("a conditional write: %s", got.body)
	}

	x.end(5, false)
	w.want(200, `"next":4,"end":4}`, readT+"?offset=1&wait_ms=10000", "")
	w.want(412, `"actual":4`, produceT, expecting)
}
