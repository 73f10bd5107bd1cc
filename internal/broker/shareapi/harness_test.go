package shareapi_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit"
	"sekali/internal/testkit/rawclient"
	"sekali/sekalitest"
)

const (
	accept, release, reject, renew = 1, 2, 3, 4

	longWait = 20_000 // ms, of a fetch that is to get records
)

// site is a node or a cluster with the topic t, and the group g, which starts at its beginning.
type site struct {
	*sekalitest.Broker
	t       testing.TB
	addrs   []string
	connect dialer
	id      [16]byte
	leader  int32 // of partition 0; an index of addrs plus one
}

type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

func start(t *testing.T, o ...sekalitest.Option) *site {
	b := sekalitest.Start(t, o...)
	s := attach(t, b.Addrs(), b.DialContext)
	s.Broker = b
	return s
}

// attach creates the topic. On a cluster, its leader is not the group's coordinator.
func attach(t testing.TB, addrs []string, connect dialer) *site {
	s := &site{t: t, addrs: addrs, connect: connect, leader: 1}
	s.configure("share.auto.offset.reset", "earliest")
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1, ReplicationFactor: -1}
	if c := s.coordinator(); len(addrs) > 1 {
		s.leader, topic.NumPartitions = c%3+1, -1
		topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
			{Replicas: []int32{s.leader, s.leader%3 + 1, c}}}
	}
	made := call[*kmsg.CreateTopicsResponse](s, s.dial(s.leader),
		&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: longWait, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	s.id = made.Topics[0].TopicID
	s.must(kerr.ErrorForCode(made.Topics[0].ErrorCode))
	return s
}

func (s *site) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) expect(got, want string) {
	if s.t.Helper(); got != want {
		s.t.Fatalf("got %q, want %q", got, want)
	}
}

// await repeats try until it returns want. It looks seldom, since a look costs CPU time and a pause costs none.
func (s *site) await(want string, try func() string) {
	s.t.Helper()
	began := time.Now()
	for got := try(); got != want; got = try() {
		if time.Since(began) > time.Minute {
			s.t.Fatalf("got %q for a minute, want %q", got, want)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (s *site) dial(node int32) *rawclient.Client {
	conn, err := s.connect(s.t.Context(), "tcp", s.addrs[node-1])
	s.must(err)
	c := rawclient.New(conn)
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

func call[R kmsg.Response](s *site, c *rawclient.Client, req kmsg.Request) R {
	s.t.Helper()
	resp, err := c.Call(req)
	s.must(err)
	return resp.(R)
}

// ask sends a request on a connection of its own.
func ask[R kmsg.Response](s *site, node int32, req kmsg.Request) R {
	s.t.Helper()
	c := s.dial(node)
	defer func() { _ = c.Close() }()
	return call[R](s, c, req)
}

func (s *site) client(o ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(o, kgo.SeedBrokers(s.addrs...), kgo.Dialer(s.connect),
		kgo.DisableClientMetrics(), kgo.ProducerLinger(0))...)
	s.must(err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *site) admin() *kadm.Client { return kadm.NewClient(s.client()) }

func (s *site) coordinator() (node int32) {
	testkit.Eventually(s.t, "a coordinator", func() bool {
		found := ask[*kmsg.FindCoordinatorResponse](s, s.leader, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		node = max(found.NodeID, 1)
		return found.ErrorCode == 0
	})
	return node
}

// configure sets a setting of the group, at its coordinator so that it holds at once.
func (s *site) configure(name, value string) {
	s.alterGroup(kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
}

func (s *site) alterGroup(changes ...kmsg.IncrementalAlterConfigsRequestResourceConfig) {
	resp := ask[*kmsg.IncrementalAlterConfigsResponse](s, s.coordinator(), &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g", Configs: changes}}})
	s.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// put appends batches of so many records of 100 bytes to a partition.
func (s *site) put(partition int32, batches ...int) {
	c := s.dial(s.leader)
	for _, n := range batches {
		s.await("", func() string {
			req := rawclient.Produce(9, "t", partition, rawclient.Batch(0, -1, -1, -1, n, 100))
			return name(call[*kmsg.ProduceResponse](s, c, req).Topics[0].Partitions[0].ErrorCode)
		})
	}
}

func name(code int16) string {
	if code == 0 {
		return ""
	}
	return kerr.TypedErrorForCode(code).Message
}

// progress describes the group's partitions.
func (s *site) progress() string {
	g := ask[*kmsg.DescribeShareGroupOffsetsResponse](s, s.coordinator(), &kmsg.DescribeShareGroupOffsetsRequest{
		Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}).Groups[0]
	text := name(g.ErrorCode)
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			text += fmt.Sprintf(" start %d lag %d", p.StartOffset, p.Lag)
		}
	}
	return strings.TrimSpace(text)
}

func (s *site) heartbeat(member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatResponse {
	return ask[*kmsg.ShareGroupHeartbeatResponse](s, s.coordinator(), &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: topics})
}

// worker is a share session on one partition.
type worker struct {
	*site
	conn             *rawclient.Client
	member           string
	epoch, partition int32
	last             *kmsg.ShareFetchResponse
}

func (s *site) worker(member string) *worker {
	return &worker{site: s, conn: s.dial(s.leader), member: member}
}

type acks = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func span(first, last int64, types ...int8) acks {
	return acks{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// request is the session's next fetch, for exactly so many records.
func (w *worker) request(records, waitMs int32, a ...acks) *kmsg.ShareFetchRequest {
	w.epoch++
	return &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: &w.member, ShareSessionEpoch: w.epoch - 1,
		MaxWaitMillis: waitMs, MaxBytes: 1 << 20, MaxRecords: records, ShareAcquireMode: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: w.id,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: w.partition, AcknowledgementBatches: a}}}}}
}

// begin sends a fetch. The result waits for the response, and returns its errors and its receipts.
func (w *worker) begin(req *kmsg.ShareFetchRequest) func() string {
	w.must(w.conn.Send(req))
	return func() string {
		resp, err := w.conn.Receive(req)
		w.must(err)
		w.last = resp.(*kmsg.ShareFetchResponse)
		text := name(w.last.ErrorCode)
		for _, t := range w.last.Topics {
			for _, p := range t.Partitions {
				text += " " + name(p.ErrorCode) + " " + name(p.AcknowledgeErrorCode)
				for _, r := range p.AcquiredRecords {
					text += fmt.Sprintf(" %d-%d:%d", r.FirstOffset, r.LastOffset, r.DeliveryCount)
				}
			}
		}
		return strings.Join(strings.Fields(text), " ")
	}
}

func (w *worker) fetch(records int32, a ...acks) string {
	return w.begin(w.request(records, longWait, a...))()
}

// poll is a fetch that does not wait.
func (w *worker) poll(a ...acks) string { return w.begin(w.request(1000, 0, a...))() }

func (w *worker) ack(a acks) string {
	resp := call[*kmsg.ShareAcknowledgeResponse](w.site, w.conn, &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: new("g"), MemberID: &w.member, ShareSessionEpoch: w.epoch, IsRenewAck: true,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: w.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(a)}}}}}})
	if resp.ErrorCode != 0 {
		return name(resp.ErrorCode)
	}
	w.epoch++
	return name(resp.Topics[0].Partitions[0].ErrorCode)
}
