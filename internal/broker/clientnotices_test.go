package broker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/engine"
	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/health/notice"
	"sekali/internal/share"
	"sekali/internal/testkit/rawclient"
)

// withHeaders begins a batch with one record, whose headers are given as name=value.
func withHeaders(headers ...string) *batch.Builder {
	r := batch.Record{Value: []byte("17")}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, batch.Header{Key: name, Value: []byte(value)})
	}

	b := &batch.Builder{BaseTime: time.Now().UnixMilli()}
	b.Add(r)
	return b
}

// wantNotices compares the kinds, in alphabetical order, that a node has for a topic.
func (n *node) wantNotices(topic string, want ...notice.Kind) {
	n.t.Helper()
	var got []notice.Kind
	for _, posted := range n.notices.List() {
		if posted.Topic == topic {
			got = append(got, posted.Kind)
		}
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		n.t.Errorf("notices of %s: %v, want %v", topic, got, want)
	}
}

func TestNoticeOfIDsOnANodeWithoutWindows(t *testing.T) {
	logged := loggedRun(t, nil, func(n *node) {
		n.topic("t", 1, nil)
		for range 2 {
			sendIDs(t, n.dial(), 0, -1, -1, "p1")
			n.wantNotices("t", notice.NoWindow)
		}
		n.page("producers").has("the topic has no window", "topic t", "was stored twice")
		n.page("").has("the topic has no window See producers")
	})
	wantOnce(t, logged, `level=WARN msg="message ids are ignored, because the topic has no window" client=`)
}

func TestNoticesOfHeaders(t *testing.T) {
	n := start(t, nil)
	window := dedupFor(100)
	otherHeader := map[string]string{"sekali.dedup.window.ms": "1h", "sekali.dedup.header": "ce_id"}

	type kinds = []notice.Kind
	for _, c := range []struct {
		topic   string
		set     map[string]string
		batches string // the headers of each
		want    kinds
	}{
		{"right", window, "message-id=a Message-Id=mail, other=b", nil},
		{"case", window, "Message-Id=a", kinds{notice.WrongHeader}},
		{"separator", window, "X-Message_ID=a", kinds{notice.WrongHeader}},
		{"default", otherHeader, "message-id=a", kinds{notice.WrongHeader}},
		{"ambiguous", window, "message-id=a message-id=b", kinds{notice.InvalidID}},
		{"mail", nil, "Message-Id=a, Message-Id=a", nil},
		{"doubled", nil, "message-id=a, message-id=a", kinds{notice.IDsPass, notice.NoWindow}},
		{"output", nil, "message-id=a, message-id=b", kinds{notice.IDsPass}},
		{"again", nil, "message-id=a attempt=1, message-id=a attempt=2", kinds{notice.IDsPass}},
		{"pay-retry-1000", nil, "message-id=a, message-id=a", nil},
		{"pay.DLT", nil, "message-id=a, message-id=a", nil},
		{"spring", nil, "message-id=a kafka_dlt-original-topic=t", nil},
		{"letters", nil, "message-id=a __dlq.errors.topic=t", nil},
	} {
		n.topic(c.topic, 1, c.set)
		for headers := range strings.SplitSeq(c.batches, ",") {
			v := withHeaders(strings.Fields(headers)...).Done(batch.Attrs(batch.Gzip), -1, -1, -1)
			produced(t, n.dial(), rawclient.Produce(9, c.topic, 0, v))
		}
		n.wantNotices(c.topic, c.want...)
	}
}

func TestNoticesOfDuplicatesAndConflicts(t *testing.T) {
	logged := loggedRun(t, nil, func(n *node) {
		n.topic("t", 1, dedupFor(100))
		c := n.dial()
		sendIDs(t, c, 0, -1, -1, "a", "b")
		sendIDs(t, c, 0, -1, -1, "a", "b", "c")
		n.page("producer?key="+string(n.clients.Summaries()[0].Key)).has("2 records, last", "partition 0 at offset 1")
		n.page("").has("!duplicates were dropped")

		sendIDs(t, c, 0, -1, -1, "d", "a=other")
		sendIDs(t, c, 0, -1, -1, "d", "a=other")
		n.page("producers").has("2 rejections", "sekali.dedup.on.conflict=drop")
	})
	wantOnce(t, logged, `level=INFO msg="duplicates were dropped`,
		`index 1 of a batch of 2: the message id is already stored with other content, in partition 0 at offset 0"`)
}

func TestAnIDGivenTwiceIsStoredOnce(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, dedupFor(100))

	// The first is new, the second its retry, and the third a repeat.
	twice := withHeaders("message-id=a", "other=x", "message-id=a")
	for _, sequence := range []int32{0, 0, 1} {
		b := *twice
		got := produced(t, n.dial(), rawclient.Produce(9, "t", 0, b.Done(batch.Attrs(batch.Zstd), 5, 0, sequence)))
		if got.ErrorCode != 0 || got.BaseOffset != 0 {
			t.Fatalf("sequence %d: %+v", sequence, got)
		}
	}

	own := []front.Record{{ID: "b", Headers: []front.Header{{Name: "message-id", Value: []byte("b")}}}}
	_, err := n.front.As(front.Owner).Append(t.Context(), "t", own, front.AppendOptions{})
	frontWant(t, "append", err, nil)

	var stored []string
	for rest := fetched(t, n.dial(), rawclient.Fetch(12, "t", 0, 0)).RecordBatches; len(rest) > 0; {
		var v batch.View
		v, rest, err = batch.Next(rest)
		frontWant(t, "batch", err, nil)
		frontWant(t, "records", v.Records(func(r batch.Record) error {
			stored = append(stored, fmt.Sprintf("%s", r.Headers))
			return nil
		}), nil)
	}
	if want := []string{"[{message-id a} {other x}]", "[{message-id b}]"}; !slices.Equal(stored, want) {
		t.Errorf("stored %q, want %q", stored, want)
	}
}

func TestNoticesOfAborts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		begin := func(id, topic string) *trioProducer {
			x := c.producer(txnProtocols[0], c.idOn(engine.TxnTopic, 3, id))
			x.shortenTimeout()
			x.write("v", topic)
			return x
		}

		begin("restarts", "t1")
		begin("restarts", "t1").finish(false)
		c.node(3).wantNotices("t1")

		x := begin("slow", "t1")
		eventually(t, "the abort", func() bool { return len(c.node(3).notices.List()) > 0 })
		c.node(1).page("producers").has("a transaction timed out", "its committed offsets", "!unknown client",
			"transactional id "+x.id+" · topic t1", "its timeout is 1.5s")

		x = begin("stuck", "t2")
		req, conn := x.initRequest(), c.node(3).dial()
		fronttag.AttachStart(&req.UnknownTags, describeTxn(t, conn, x.id).StartTimestamp)
		call[*kmsg.InitProducerIDResponse](t, conn, req)
		c.node(3).wantNotices("t2", notice.Terminated)

		x = begin("forced", "t3")
		frontWant(t, "send", conn.SendRaw(rawclient.Frame(1, "adminclient-1", x.initRequest())), nil)
		_, _, err := conn.ReceiveFrame(time.Minute)
		frontWant(t, "receive", err, nil)
		c.node(2).page("producers").has("aborted by an operator", "by the client adminclient-1", "!unknown client")
	})
}

// The group, the transaction and the output are each on a node of their own.
func TestNoticeOfOffsetsWithoutAGeneration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, func(cfg *Config) { cfg.OffsetsPartitions = 3 })
		c.coordinator("any")

		for _, k := range []struct {
			output, header, txnID string
			set                   map[string]string
			members               int
			want                  string
		}{
			{"plain", "other=a", "", nil, 2, "the output topic has no window"},
			{"only-ids", "message-id=a", "", nil, 2, "the output topic has no window"},
			{"only-window", "other=a", "", dedupFor(100), 2, "the outputs have no message ids"},
			{"remedied", "message-id=a", "", dedupFor(100), 2, "!without a generation"},
			{"alone", "other=a", "", nil, 1, "!without a generation"},
			{"pay-dlt", "message-id=a", "", nil, 2, "!without a generation"},
			{"id-per-partition", "other=a", "app-t1-0", nil, 2, "!without a generation"},
		} {
			c.createWith(k.output, 1, k.set, 1, 2, 3)
			c.awaitISR(k.output, 3)
			group := c.idOn(engine.OffsetsTopic, 2, k.output)
			for i := range k.members {
				join := consumerJoin(group, fmt.Sprint("member-", i), "t1")
				eventually(t, "a member", func() bool {
					return call[*kmsg.ConsumerGroupHeartbeatResponse](t, c.coordinator(group).dial(), join).ErrorCode == 0
				})
			}

			x := c.producer(txnProtocols[0], cmp.Or(k.txnID, c.idOn(engine.TxnTopic, 3, k.output)))
			x.add(k.output)
			req := x.produceRequest(k.output, "")
			req.Topics[0].Partitions[0].Records = withHeaders(k.header).Done(batch.AttrTransactional, x.pid, x.epoch, 0)
			x.insist("Produce", func() int16 { return produced(t, c.node(1).dial(), req).ErrorCode })
			x.stage(group, 1)
			x.finish(true)

			c.node(1).page("group?id="+group).has("status 200", k.want)
		}
		c.node(3).page("groups").has("without a generation", "topic plain")
	})
}

func TestNoticeOfExpiringLocks(t *testing.T) {
	const pastLock = 31 * time.Second

	// take locks the records of t1 for a member of a queue, as Java's share consumer does.
	take := func(c *trio) {
		join := &kmsg.ShareGroupHeartbeatRequest{
			Version: 1, GroupID: "q", MemberID: "m", SubscribedTopicNames: []string{"t1"},
		}
		fetch := &kmsg.ShareFetchRequest{
			Version: 2, GroupID: new("q"), MemberID: new("m"), MaxWaitMillis: 100, MaxBytes: 1 << 20, MaxRecords: 10,
			Topics: []kmsg.ShareFetchRequestTopic{{
				TopicID: c.node(1).store.Catalog().ByName["t1"].ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
			}},
		}
		eventually(c.t, "records", func() bool {
			call[*kmsg.ShareGroupHeartbeatResponse](c.t, c.coordinator("q").dial(), join)
			got := call[*kmsg.ShareFetchResponse](c.t, c.node(1).dial(), fetch).Topics
			return len(got) > 0 && len(got[0].Partitions[0].AcquiredRecords) > 0
		})
	}

	claim := func(c *trio) {
		x := c.producer(txnProtocols[1], "worker")
		raw := rawProducer{t: c.t, c: c.coordinator("q").dial(), id: x.id, pid: x.pid, epoch: x.epoch}
		req := raw.stage(x.offsets, "q", [16]byte{}, 0)
		req.MemberID, req.Generation = share.ClaimMember, 1
		req.Topics[0].Partitions[0].Metadata = new("1:1")
		if code := raw.code(req); code != kerr.IllegalGeneration.Code {
			c.t.Fatalf("a late claim: code %d", code)
		}
	}

	for name, goOn := range map[string]func(*trio){"it takes again": take, "it claims late": claim} {
		runInBubble(t, name, func(t *testing.T) {
			c := startTxnTrio(t, func(cfg *Config) { cfg.OffsetsPartitions = 3 })
			c.coordinator("q").asOwner(&kmsg.IncrementalAlterConfigsRequest{
				Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q",
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
						{Name: "share.auto.offset.reset", Value: new("earliest")},
						{Name: "share.isolation.level", Value: new("read_committed")},
					},
				}},
			})
			put(t, c.node(1).dial(), "t1", 3, 10)

			take(c)
			time.Sleep(2 * pastLock)
			goOn(c)
			time.Sleep(pastLock)
			c.node(2).page("queues").has("!keep expiring")

			goOn(c)
			time.Sleep(pastLock)
			c.node(2).page("queues").has("a worker's locks keep expiring", "!unknown client", "group q · topic t1")
			c.node(3).page("queue?id=q").has("share.acquire.mode=record_limit", "a lock lasts 30s")
		})
	}
}
