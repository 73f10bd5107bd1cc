package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/feature"
	"sekali/internal/front"
	"sekali/internal/group"
	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
	"sekali/meta"
)

// quotaEntry reads an entity as "user=alice client-id", where a type without a name is its default. 0 removes.
func quotaEntry(entity string, k quota.Kind, value float64) kmsg.AlterClientQuotasRequestEntry {
	e := kmsg.AlterClientQuotasRequestEntry{
		Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: k.String(), Value: value, Remove: value == 0}}}
	for word := range strings.FieldsSeq(entity) {
		entityType, name, named := strings.Cut(word, "=")
		if e.Entity = append(e.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: entityType}); named {
			e.Entity[len(e.Entity)-1].Name = &name
		}
	}
	return e
}

// asOwner sends a request that no quota applies to.
func (n *node) asOwner(req kmsg.Request) kmsg.Response {
	n.t.Helper()
	resp, err := n.Front().As(front.Owner).Request(n.t.Context(), req)
	if err != nil {
		n.t.Fatal(err)
	}
	return resp
}

func (n *node) alterQuotas(dry bool, entries ...kmsg.AlterClientQuotasRequestEntry) (codes []int16) {
	n.t.Helper()
	resp := n.asOwner(&kmsg.AlterClientQuotasRequest{Entries: entries, ValidateOnly: dry})
	for _, e := range resp.(*kmsg.AlterClientQuotasResponse).Entries {
		codes = append(codes, e.ErrorCode)
	}
	return codes
}

func (n *node) setQuota(entity string, k quota.Kind, value float64) {
	n.t.Helper()
	if codes := n.alterQuotas(false, quotaEntry(entity, k, value)); codes[0] != 0 {
		n.t.Fatalf("%s of %s: code %d", k, entity, codes[0])
	}
}

func (n *node) wantQuotas(want string) {
	n.t.Helper()
	var got []string
	for _, e := range n.asOwner(&kmsg.DescribeClientQuotasRequest{}).(*kmsg.DescribeClientQuotasResponse).Entries {
		for _, p := range e.Entity {
			got = append(got, p.Type+"="+api.OrEmpty(p.Name))
		}
		for _, v := range e.Values {
			got = append(got, fmt.Sprint(v.Key, "=", v.Value))
		}
	}
	if strings.Join(got, " ") != want {
		n.t.Errorf("quotas %q, want %q", got, want)
	}
}

func listsQuotas(t *testing.T, fs vfs.FS) bool {
	t.Helper()
	names, err := store.Features(fs, "/data")
	if err != nil {
		t.Fatal(err)
	}
	return slices.Contains(names, feature.Quotas)
}

// frozenNode has a topic t and a clock that stands still.
func frozenNode(t *testing.T, change func(*Config)) (*node, *clock.Sim) {
	clk := clock.NewSim(time.Now().UnixMilli())
	n := start(t, func(c *Config) {
		if c.Clock = clk; change != nil {
			change(c)
		}
	})
	n.topic("t", 1, nil)
	return n, clk
}

// produceOf is a Produce to topic t of exactly size bytes with the client id raw.
func produceOf(version int16, size int) *kmsg.ProduceRequest {
	of := func(n int) *kmsg.ProduceRequest {
		return rawclient.Produce(version, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, n))
	}
	return of(2*size - (len(rawclient.Frame(0, "raw", of(size))) - 4))
}

func mustSend(t *testing.T, c *rawclient.Client, reqs ...kmsg.Request) {
	t.Helper()
	if err := c.Send(reqs...); err != nil {
		t.Fatal(err)
	}
}

// passTime advances the clock once a wait of that length has begun.
func passTime(t *testing.T, clk *clock.Sim, d time.Duration, waiting *rawclient.Client) {
	t.Helper()
	if !silent(waiting, 30*time.Millisecond) {
		t.Fatal("a throttled connection was served")
	}
	clk.Advance(d)
}

func TestQuotasAreValidatedAndStored(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, func(c *Config) { c.Store.FS = fs })
	n.settings.SetResolver(func(context.Context, string, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("192.0.2.7")}, nil
	})
	good, twice := quotaEntry("user=alice client-id", quota.Produce, 1024), quotaEntry("user=bob", quota.Fetch, 1)
	bad := []kmsg.AlterClientQuotasRequestEntry{twice, twice, quotaEntry("user", quota.Fetch, -1),
		quotaEntry("ip=1::2::3", quota.Connections, 1), quotaEntry("user=carol", quota.Fetch, 0)}
	if codes := append(n.alterQuotas(true, good), n.alterQuotas(false, bad...)...); !slices.Equal(codes,
		[]int16{0, 42, 42, 42, 0}) || listsQuotas(t, fs) {
		t.Errorf("codes %v, or the directory's format has changed", codes)
	}
	n.wantQuotas("")
	n.alterQuotas(false, append(bad, good, quotaEntry("ip=db.example", quota.Connections, 1))...)
	n.stop()

	n = start(t, func(c *Config) { c.Store.FS = fs })
	n.wantQuotas("ip=db.example connection_creation_rate=1 user=alice client-id= producer_byte_rate=1024")
	if n.limiter.Connect("192.0.2.7"); !listsQuotas(t, fs) || len(n.limiter.Usages()) != 1 {
		t.Errorf("the feature is not listed, or the host's address has no quota: %v", n.limiter.Usages())
	}
}

func TestThrottledProducerIsMuted(t *testing.T) {
	for _, version := range []int16{3, 12} {
		n, clk := frozenNode(t, func(c *Config) { c.IdleMax = 2 * time.Second })
		n.setQuota("client-id=raw", quota.Produce, 1000)
		c, req := n.dial(), produceOf(version, 6000)
		if ms := call[*kmsg.ProduceResponse](t, c, req).ThrottleMillis; ms != 5000 {
			t.Fatalf("version %d: throttled for %d ms", version, ms)
		}
		mustSend(t, c, req, req)
		free := n.dial()
		free.ID = "free"
		passTime(t, clk, 0, c)
		if held := n.pool.Usage().InFlight; held != 0 {
			t.Errorf("a muted connection holds %d bytes", held)
		}
		if resp := call[*kmsg.ProduceResponse](t, free, req); resp.ThrottleMillis != 0 {
			t.Errorf("another client is throttled: %+v", resp)
		}
		for i, wait := range []time.Duration{5 * time.Second, 6 * time.Second} {
			passTime(t, clk, wait-time.Millisecond, c) // which is longer than a connection may be idle
			passTime(t, clk, time.Millisecond, c)
			if resp := receive[*kmsg.ProduceResponse](t, c, req); resp.ThrottleMillis < 6000 ||
				resp.Topics[0].Partitions[0].BaseOffset != int64(2+i) {
				t.Errorf("pipelined request %d: %+v", i, resp)
			}
		}
		mustSend(t, c, req)
		passTime(t, clk, 0, c)
		n.stop() // the clock stands still
	}
}

func TestMutedConnectionOfAVanishedClientIsClosed(t *testing.T) {
	n, clk := frozenNode(t, func(c *Config) { c.IdleMax = 2 * time.Second })
	n.setQuota("user", quota.Produce, 1000)
	c, req := n.dial(), produceOf(9, 900_000)
	produced(t, c, req)
	mustSend(t, c, produceOf(9, 500))
	passTime(t, clk, 0, c)
	if err := errors.Join(c.Conn.(*net.TCPConn).SetLinger(0), c.Close()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "no connection", func() bool { clk.Advance(100 * time.Millisecond); return n.door.count() == 0 })
	if got := high(t, n.dial(), "t"); got != 1 {
		t.Errorf("%d batches are stored", got)
	}
}

func TestQuotaHoldsWithoutAcksAndAcrossConnections(t *testing.T) {
	n, clk := frozenNode(t, nil)
	n.setQuota("user", quota.Produce, 1000)
	first, second, reader, req := n.dial(), n.dial(), n.dial(), produceOf(9, 3000)
	req.Acks = 0
	mustSend(t, first, req, req)
	eventually(t, "the first batch", func() bool { return high(t, reader, "t") == 1 })
	req.Acks = -1
	mustSend(t, second, req)
	passTime(t, clk, time.Second, second)
	if got := high(t, reader, "t"); got != 1 {
		t.Fatalf("%d batches passed", got)
	}
	n.setQuota("user", quota.Produce, 0)
	receive[*kmsg.ProduceResponse](t, second, req)
	eventually(t, "all batches, once the quota is deleted", func() bool { return high(t, reader, "t") == 3 })
}

func TestThrottledFetchIsEmptyAndKeepsItsSession(t *testing.T) {
	n, clk := frozenNode(t, nil)
	c := n.dial()
	for range 4 {
		put(t, c, "t", 1, 3000)
	}
	n.setQuota("user=ANONYMOUS client-id", quota.Fetch, 1000)
	req := rawclient.Fetch(12, "t", 0, 0)
	req.SessionEpoch = 0
	resp := call[*kmsg.FetchResponse](t, c, req)
	if resp.ThrottleMillis != 0 || len(batches(t, resp.Topics[0].Partitions[0].RecordBatches)) != 1 {
		t.Fatalf("the first Fetch: %+v", resp)
	}
	req.SessionID, req.SessionEpoch, req.Topics[0].Partitions[0].FetchOffset = resp.SessionID, 1, 1
	resp = call[*kmsg.FetchResponse](t, c, req)
	if ms := resp.ThrottleMillis; ms < 2000 || ms > 2100 || len(resp.Topics) > 0 || resp.SessionID != req.SessionID {
		t.Fatalf("the second Fetch: %+v", resp)
	}
	req.SessionEpoch, req.Topics = 2, nil
	mustSend(t, c, req)
	passTime(t, clk, time.Duration(resp.ThrottleMillis)*time.Millisecond, c)
	resp = receive[*kmsg.FetchResponse](t, c, req)
	if got := batches(t, resp.Topics[0].Partitions[0].RecordBatches); len(got) != 1 || got[0].BaseOffset() != 1 {
		t.Fatalf("the third Fetch: %+v", resp)
	}
}

func TestRequestTimeIsLimited(t *testing.T) {
	n := start(t, nil)
	n.setQuota("user", quota.Request, 1e-9)
	c, req := n.dial(), &kmsg.MetadataRequest{Version: 12}
	if ms := call[*kmsg.MetadataResponse](t, c, req).ThrottleMillis; ms != 1000 {
		t.Errorf("throttled for %d ms", ms)
	}
	if ms := n.asOwner(req).(*kmsg.MetadataResponse).ThrottleMillis; ms != 0 {
		t.Errorf("the node's own request is throttled for %d ms", ms)
	}
}

func TestMutationQuota(t *testing.T) {
	n, clk := frozenNode(t, nil)
	n.setQuota("user", quota.Mutation, 1)
	create := func(version int16, dry bool, names ...string) string {
		req := &kmsg.CreateTopicsRequest{Version: version, ValidateOnly: dry}
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 13, ReplicationFactor: 1})
		}
		resp := call[*kmsg.CreateTopicsResponse](t, n.dial(), req)
		return fmt.Sprint(resp.ThrottleMillis, resp.Topics[0].ErrorCode, resp.Topics[len(names)-1].ErrorCode)
	}
	if dry, strict, old := create(7, true, "a", "b"), create(7, false, "a", "b"), create(5, false, "b"); dry != "0 0 0" ||
		strict != "2000 0 89" || old != "15000 0 0" {
		t.Errorf("validated: %s; strict: %s; permissive: %s", dry, strict, old)
	}
	grow := &kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 3}}}
	drop := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"a"}}
	wantError(t, "growing", call[*kmsg.CreatePartitionsResponse](t, n.dial(), grow).Topics[0].ErrorCode,
		kerr.ThrottlingQuotaExceeded)
	wantError(t, "deleting", call[*kmsg.DeleteTopicsResponse](t, n.dial(), drop).Topics[0].ErrorCode,
		kerr.ThrottlingQuotaExceeded)
	call[*kmsg.MetadataResponse](t, n.dial(), &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true,
		Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}})
	if all := n.store.Catalog().ByName; len(all) != 3 || len(all["t"].Partitions) != 1 {
		t.Errorf("topics: %v", all)
	}
	clk.Advance(15 * time.Second)
	if code := call[*kmsg.DeleteTopicsResponse](t, n.dial(), drop).Topics[0].ErrorCode; code != 0 {
		t.Errorf("deleting later: code %d", code)
	}
}

func TestConnectionQuota(t *testing.T) {
	n, clk := frozenNode(t, nil)
	n.setQuota("ip=127.0.0.1", quota.Connections, 1)
	req := &kmsg.ApiVersionsRequest{}
	call[*kmsg.ApiVersionsResponse](t, n.dial(), req)
	call[*kmsg.ApiVersionsResponse](t, n.dial(), req)
	var late []*rawclient.Client
	for i := range int64(2) {
		timers := clk.Pending()
		late = append(late, n.dial())
		mustSend(t, late[i], req)
		eventually(t, "a held connection", func() bool {
			held, _ := n.limiter.Totals(quota.Connections)
			return held == i+1 && clk.Pending() > timers
		})
	}
	passTime(t, clk, time.Second, late[0])
	receive[*kmsg.ApiVersionsResponse](t, late[0], req)
	if !late[1].Closed(rawclient.Wait) {
		t.Error("a connection beyond the quota was served")
	}
}

func TestQuotasOnACluster(t *testing.T) {
	t.Parallel()
	onRealClock(t, "the admin port is always a socket")
	c := startTrio(t, watched)
	c.create("t", 1, 1, 2, 3)
	c.stop(3)
	c.node(2).setQuota("user", quota.Produce, 1000)
	c.node(2).setQuota("user", quota.Fetch, 1) // which replication does not meet
	c.start(3)
	c.awaitISR("t", 3)
	for _, n := range c.connected() {
		n.wantQuotas("user= consumer_byte_rate=1 producer_byte_rate=1000")
		if !listsQuotas(t, c.disks[n.nodeID]) {
			t.Errorf("node %d does not list the feature", n.nodeID)
		}
	}
	leader, req := c.node(c.leader("t", 0)), produceOf(9, 601_000)
	conn := leader.dial()
	if resp := call[*kmsg.ProduceResponse](t, conn, req); resp.ThrottleMillis < 500_000 ||
		resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v", resp)
	}
	awaitPage(leader, "/metrics", `sekali_quota_throttles_total{quota="producer_byte_rate"} 1`,
		`sekali_quota_limit{client_id="",ip="",quota="producer_byte_rate",user="ANONYMOUS"} 1000`)
	mustSend(t, conn, req)
	c.node(3).setQuota("user", quota.Produce, 0)
	receive[*kmsg.ProduceResponse](t, conn, req)
}

func TestImportQuotas(t *testing.T) {
	fs := vfs.NewMem()
	onDisk := func(c *Config) { c.Store.FS = fs }
	n := start(t, onDisk)
	id := n.topic("orders", 1, nil)
	n.stop()
	if err := errors.Join(fs.Remove("/data/"+store.FormatFile), fs.Remove("/data/"+meta.LogName)); err != nil {
		t.Fatal(err)
	}
	user := slices.Concat(kt.Text("user"), kt.Text("alice"), []byte{0})
	client := slices.Concat(kt.Text("client-id"), []byte{0, 0})
	record := func(key string, value float64, remove byte, entity ...[]byte) []byte {
		return kt.Record(14, []byte{byte(len(entity) + 1)}, slices.Concat(entity...), kt.Text(key),
			binary.BigEndian.AppendUint64(nil, math.Float64bits(value)), []byte{remove})
	}
	kt.Log(t, fs, "/data", "00000000000000000000.log", 0, kt.Record(2, kt.Text("orders"), id[:]),
		record("producer_byte_rate", 1, 0, user, client), record("producer_byte_rate", 2048, 0, client, user),
		record("request_percentage", 5, 0, user), record("request_percentage", 0, 1, user),
		record("request_percentage", math.NaN(), 0, client))
	wantOnce(t, loggedRun(t, onDisk, func(*node) {}), `what="a quota" entity="client-id=<default>"`)
	if !listsQuotas(t, fs) {
		t.Error("the feature is not listed")
	}
	start(t, onDisk).wantQuotas("user=alice client-id= producer_byte_rate=2048")
}

func TestQuotaOfTheLongestClientID(t *testing.T) {
	n, _ := frozenNode(t, nil)
	long := strings.Repeat("c", math.MaxInt16-1)
	n.setQuota("client-id="+long+"a", quota.Produce, 1000)
	n.wantQuotas("client-id=" + long + "a producer_byte_rate=1000")
	c := n.dial()
	for _, last := range []string{"b", "b", "a"} {
		c.ID = long + last
		resp := call[*kmsg.ProduceResponse](t, c, produceOf(9, 100_000))
		if throttled := resp.ThrottleMillis > 0; throttled != (last == "a") || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Errorf("...%s: %+v", last, resp)
		}
	}
}

func TestWaitingForTheDiskIsNoRequestTime(t *testing.T) {
	var slow atomic.Bool
	clk := newFastClock()
	n, c := grouped(t, func(c *Config) {
		c.Clock = clk
		c.Store.FS = onFlushes(c.Store.FS, vfs.Rule{Do: func() {
			if slow.Load() {
				clk.skip(time.Second)
			}
		}})
	})
	n.topic("t", 1, nil)
	id := call[*kmsg.InitProducerIDResponse](t, c, &kmsg.InitProducerIDRequest{Version: 2, TransactionalID: new("x"),
		TransactionTimeoutMillis: 600_000})
	n.setQuota("user", quota.Request, 5)
	slow.Store(true)
	defer slow.Store(false)
	got := call[*kmsg.TxnOffsetCommitResponse](t, c, &kmsg.TxnOffsetCommitRequest{Version: 5, TransactionalID: "x",
		Group: "g", ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}})
	if code := got.Topics[0].Partitions[0].ErrorCode; code != 0 || got.ThrottleMillis != 0 {
		t.Errorf("code %d, throttled for %d ms", code, got.ThrottleMillis)
	}
}

func TestRequestTimeStopsBetweenPauseAndResume(t *testing.T) {
	n, clk := frozenNode(t, nil)
	n.setQuota("user", quota.Request, 10)
	q := n.limiter.NewSession(false)
	defer q.Close()
	q.Identify("alice", nil)
	q.Begin(time.Hour)
	q.Pause()
	clk.Advance(time.Second)
	paused := q.Throttle(false)
	q.Resume()
	clk.Advance(150 * time.Millisecond) // 50 ms above the quota of one second
	if resumed := q.Throttle(false); paused != 0 || resumed != 500 {
		t.Errorf("throttled for %d ms after the wait, and for %d ms after the work", paused, resumed)
	}
}

func TestWaitingForTheCoordinatorIsNoRequestTime(t *testing.T) {
	n, clk := frozenNode(t, nil)
	c, req := n.dial(), offsetFetchRequest("g")
	eventually(t, "a coordinator", func() bool {
		return findGroup(t, c, "g").ErrorCode == 0 && call[*kmsg.OffsetFetchResponse](t, c, req).Groups[0].ErrorCode == 0
	})
	n.setQuota("user", quota.Request, 5)
	held, release := context.WithCancel(t.Context())
	defer release()
	n.engine.Groups().Fetch(group.FetchIn{Member: group.Member{Group: "g", Generation: -1}},
		func(map[group.TP]group.Fetched, *kerr.Error) { <-held.Done() }) // on the coordinator's goroutine
	mustSend(t, c, req)
	passTime(t, clk, time.Second, c)
	release()
	if got := receive[*kmsg.OffsetFetchResponse](t, c, req); got.Groups[0].ErrorCode != 0 || got.ThrottleMillis != 0 {
		t.Errorf("%+v", got)
	}
}
