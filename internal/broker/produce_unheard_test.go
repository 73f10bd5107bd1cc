package broker

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/cluster/peer"
	"sekali/internal/health/notice"
	"sekali/internal/testkit/rawclient"
)

// oneAhead returns 100 records, of which the 51st is dated two hours ahead.
func oneAhead() batch.View {
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	for i := range 100 {
		r := batch.Record{OffsetDelta: int32(i), Value: []byte("line")}
		if i == 50 {
			r.TimeDelta = (2 * time.Hour).Milliseconds()
		}
		b.Add(r)
	}
	return b.Done(0, -1, -1, -1)
}

// plainWrite returns a request with records that have neither a producer id nor message ids.
func plainWrite(topic string, acks int16, records int) *kmsg.ProduceRequest {
	req := rawclient.Produce(9, topic, 0, rawclient.Batch(0, -1, -1, -1, records, 10))
	req.Acks = acks
	return req
}

func (n *node) endOf(topic string) int64 {
	return n.store.Catalog().ByName[topic].Partitions[0].Offsets().End
}

// awaitNotice waits until the node's one notice of a kind counts so many records of a topic.
func (n *node) awaitNotice(kind notice.Kind, topic string, records int64, detail string) {
	n.t.Helper()
	eventually(n.t, fmt.Sprintf("a notice %s of %d records", kind, records), func() bool {
		for _, got := range n.noticesOf(kind) {
			if got.Topic == topic && got.Count == records && got.Client.ID != "" {
				return strings.Contains(got.Detail, detail)
			}
		}
		return false
	})
}

func TestNoticeOfRecordsThatAreRejectedForGood(t *testing.T) {
	n := start(t, nil)
	const setting = "message.timestamp.after.max.ms"
	for _, acks := range []int16{acksAll, acksNone} {
		topic := fmt.Sprint("strict", acks)
		n.topic(topic, 1, map[string]string{setting: "1000"})

		req := rawclient.Produce(9, topic, 0, oneAhead())
		req.Acks = acks
		begin(n, req)
		n.awaitNotice(notice.Rejected, topic, 100, "INVALID_TIMESTAMP")
		n.awaitNotice(notice.Rejected, topic, 100, setting)
	}
	rejectedWith(t, produced(t, n.dial(), rawclient.Produce(9, "strict0", 0, oneAhead())), kerr.InvalidTimestamp, setting)

	// A retriable error is the end only for a producer that does not hear of it.
	wantError(t, "no topic", produced(t, n.dial(), plainWrite("missing", acksAll, 3)).ErrorCode,
		kerr.UnknownTopicOrPartition)
	n.wantNotices("missing")
	begin(n, plainWrite("missing", acksNone, 3))
	n.awaitNotice(notice.Rejected, "missing", 3, "UNKNOWN_TOPIC_OR_PARTITION")
}

func TestRequestsThatWaitedOnAClosedConnection(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells that a connection with unread requests is closed")
	}
	n := start(t, nil)
	for _, topic := range []string{"idle", "plain", "unacknowledged", "idempotent"} {
		n.topic(topic, 1, nil)
	}

	// Behind a parked Fetch, the writes lie unread as they do in the socket of a paused node.
	stall := rawclient.Fetch(12, "idle", 0, 0)
	stall.MinBytes, stall.MaxWaitMillis = 1, int32((givenUpAfter + givenUpAfter/2).Milliseconds())
	idempotent := rawclient.Produce(9, "idempotent", 0, rawclient.Batch(0, 5, 0, 0, 20, 10))

	// A node that reaches the end of the connection may drop the requests that it has not begun. Two further ones keep
	// it from reading that far.
	more := kmsg.NewPtrApiVersionsRequest()

	c := n.dial()
	frontWant(t, "send", c.Send(stall, plainWrite("plain", acksAll, 10), plainWrite("plain", acksLeader, 10),
		plainWrite("unacknowledged", acksNone, 20), idempotent, more, more), nil)
	frontWant(t, "hang up", c.Conn.(*net.TCPConn).CloseWrite(), nil)

	n.awaitNotice(notice.GivenUp, "plain", 20, "")
	eventually(t, "the writes that no resend doubles", func() bool {
		return n.endOf("unacknowledged") == 20 && n.endOf("idempotent") == 20
	})
	storedAt(t, produced(t, n.dial(), plainWrite("plain", acksAll, 20)), 0)
}

// One goroutine may read the end of a connection, and close it, while another begins a request that has just been read.
func TestARequestIsGivenUpAlthoughItsSocketIsClosedAlready(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells for how long requests have lain unread")
	}
	n := start(t, nil)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	frontWant(t, "listen", err, nil)
	defer func() { frontWant(t, "close", listener.Close(), nil) }()

	client, err := net.Dial("tcp", listener.Addr().String())
	frontWant(t, "dial", err, nil)
	defer func() { frontWant(t, "close", client.Close(), nil) }()

	socket, err := listener.Accept()
	frontWant(t, "accept", err, nil)
	c := newConn(n.Server, n.listeners[0], socket, "127.0.0.1")

	time.Sleep(givenUpAfter + givenUpAfter/2)
	c.close(io.EOF)
	if !c.givenUp(n.clk.Mono()) {
		t.Error("the request would be stored, and its resend too")
	}
}

func TestAProducerThatClosesAtOnceLosesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := start(t, nil)
		n.topic("t", 1, nil)

		var want int64
		for range 50 {
			c := n.dial()
			for range 40 {
				frontWant(t, "send", c.Send(plainWrite("t", acksNone, 1)), nil)
				want++
			}
			frontWant(t, "close", c.Close(), nil)
		}

		frontWant(t, "close", begin(n, plainWrite("t", acksAll, 1)).Close(), nil)
		eventually(t, "all records", func() bool { return n.endOf("t") == want+1 })
	})
}

func TestNoticeOfStoredRecordsWithoutAnAcknowledgement(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, patientLeaders)
		n := c.node(1)
		shard := partitionIn(n.core.View(), "t1", 0)
		storedAt(t, produced(t, n.dial(), plainWrite("t1", acksAll, 1)), 0)

		// Writes wait until the follower has left the ISR.
		c.edit(func(_, to int32, m *peer.Replication) { _ = to == 2 && dropBatches(m, shard) })

		hasty := plainWrite("t1", acksAll, 3)
		hasty.TimeoutMillis = 100
		wantError(t, "a write", produced(t, n.dial(), hasty).ErrorCode, kerr.RequestTimedOut)
		n.awaitNotice(notice.Unacknowledged, "t1", 3, "REQUEST_TIMED_OUT")

		conn := begin(n, plainWrite("t1", acksAll, 4))
		eventually(t, "the append", func() bool { return n.endOf("t1") == 8 })
		frontWant(t, "close", conn.Close(), nil)
		n.awaitNotice(notice.Unacknowledged, "t1", 7, "the connection was closed")
	})
}
