package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/engine"
	"sekali/internal/front"
	"sekali/internal/health/notice"
	"sekali/internal/protect"
	"sekali/internal/testkit/rawclient"
)

var dropsConflicts = map[string]string{"sekali.dedup.window.ms": "1h", "sekali.dedup.on.conflict": "drop"}

// noticesOf returns a node's notices of one kind.
func (n *node) noticesOf(kind notice.Kind) []notice.Notice {
	return slices.DeleteFunc(n.notices.List(), func(posted notice.Notice) bool { return posted.Kind != kind })
}

// warns compares the warning of a response with a part of it, or with "" for none.
func (r webReply) warns(t *testing.T, want string) {
	t.Helper()
	if got := r.header.Get(webWarning); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("the warning is %q, want %q", got, want)
	}
}

func TestADroppedConflictIsNoDuplicate(t *testing.T) {
	logged := loggedRun(t, nil, func(n *node) {
		n.topic("t", 1, dropsConflicts)
		c := n.dial()
		sendIDs(t, c, 0, -1, -1, "a=1", "b=1", "c=1")
		sendIDs(t, c, 0, -1, -1, "a=2", "b=2")
		n.wantNotices("t", notice.ConflictDropped)

		sendIDs(t, c, 0, -1, -1, "c=1", "d=1", "d=2")
		metrics := scrape(t, n.metrics)
		for name, want := range map[string]float64{
			`sekali_duplicate_records_total{by="id",topic="t"}`: 1,
			`sekali_dedup_conflicts_dropped_total{topic="t"}`:   3,
		} {
			if metrics[name] != want {
				t.Errorf("%s is %v, want %v", name, metrics[name], want)
			}
		}

		n.clients.Gather()
		n.page("").has("records were dropped although they differ")
		n.page("producers").has("Different records dropped 3 records not stored")
		n.page("producer?key="+string(n.clients.Summaries()[0].Key)).
			has("Duplicates dropped by message id 1", "with other content 3", "partition 0 at offset 6")
	})
	wantOnce(t, logged, `level=WARN msg="records were dropped although they differ`, `offset 1" records=2`,
		`level=INFO msg="duplicates were dropped`, `offset 2" records=1`)
}

func TestHTTPWarnsOfDroppedConflicts(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, dropsConflicts)
	const original, changed = `"records": [{"id": "a", "value": "1"}]`, `"records": [{"id": "b"}, {"id": "a"}]`

	w.want(200, `"duplicate":false`, produceT, "{"+original+"}").warns(t, "")
	w.want(200, `"duplicate":true`, produceT, "{"+original+"}").warns(t, "")
	w.want(200, "", produceT, "{"+changed+"}").warns(t, "dropped 1 of the records, first record 1")
	w.want(200, "", postWrites, writesTo("t", original), keyed("k")).warns(t, "")
	w.want(200, "", postWrites, writesTo("t", changed), keyed("l")).warns(t, "dropped 1 of the records, first record 1")

	// A key that comes back with another body is rejected, and never passes for a replay.
	const first, second = `{"records": [{"value": "1"}]}`, `{"records": [{"value": "2"}]}`
	w.want(200, "", produceT, first, keyed("m"))
	w.want(422, "conflict", produceT, second, keyed("m"))
	w.want(200, "", proxyT, first, proxyAsJSON, keyed("n"))
	w.want(422, "", proxyT, second, proxyAsJSON, keyed("n"))
}

func TestHTTPWarnsOfAWriteWithoutAnID(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, hourWindow)
	n.topic("plain", 1, nil)
	const one, noID = "POST /v1/topics/t/record", "other HTTP headers are not stored"

	w.want(200, "", "POST /v1/topics/plain/records", oneRecord).warns(t, "")
	w.want(200, "", one+"?id=e1", "{}").warns(t, "")
	w.want(200, "", one, "{}", keyed("k")).warns(t, "")
	w.want(200, "", produceT, `{"records": [{"headers": [{"name": "message-id", "value": "e2"}]}]}`).warns(t, "")
	w.want(200, "", proxyT, oneRecord, proxyAsJSON, keyed("l")).warns(t, "")
	w.want(200, "", postWrites, writesTo("t", `"records": [{}]`), keyed("m")).warns(t, "")
	n.wantNotices("t")

	w.want(200, "", one, "{}", "ce-id: e3").warns(t, noID)
	w.want(200, "", produceT, `{"records": [{"id": "e4"}, {}]}`).warns(t, noID)
	w.want(200, "", proxyT, oneRecord, proxyAsJSON).warns(t, noID)
	if got := n.noticesOf(notice.NoID); len(got) != 1 || got[0].Count != 3 || got[0].Client.ID != front.ClientID {
		t.Errorf("notices: %+v", got)
	}
}

func TestHTTPWarnsOfAnOldKeyAfterAReset(t *testing.T) {
	n, w := startWeb(t)
	n.topic("out", 2, nil)
	w.want(200, "", "POST /v1/topics/out/records", `{"records": [{"partition": 0, "value": "input"}]}`)
	reset := func() {
		w.want(200, "", "PUT /v1/groups/g/offsets", `{"offsets": [{"topic": "out", "partition": 0, "offset": 0}]}`)
	}

	reset()
	w.want(200, "", postWrites, booking(1, 0), keyed("k")).warns(t, "")
	w.want(200, "", postWrites, booking(1, 0), keyed("k")).warns(t, "")

	reset()
	w.want(200, "", postWrites, booking(1, 0), keyed("k")).warns(t, `group "g" is at offset 0 of out-0 again`)
	w.want(200, "", postWrites, booking(1, 0), keyed("second-run-k")).warns(t, "")
	n.wantValues("out", false, "input", "a1", "b1", "a1", "b1")
}

func TestNoticeOfWeakAcks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, nil)
		all := []int32{1, 2, 3}
		for _, k := range []struct {
			topic    string
			set      map[string]string
			replicas []int32
			acks     int16
			want     []notice.Kind
		}{
			{"window", hourWindow, all, acksNone, []notice.Kind{notice.WeakAcks}},
			{"protected", map[string]string{protect.Setting: "true"}, all, acksNone, []notice.Kind{notice.WeakAcks}},
			{"waits", hourWindow, all, acksAll, nil},
			{"waits-too", hourWindow, all, acksLeader, nil},
			{"logs", nil, all, acksNone, nil},
			{"one-replica", hourWindow, all[:1], acksNone, nil},
		} {
			c.createWith(k.topic, 1, k.set, k.replicas...)
			req := rawclient.Produce(9, k.topic, 0, withHeaders().Done(0, -1, -1, -1))
			req.Acks = k.acks
			c.node(1).awaitAppend(req)
			c.node(1).wantNotices(k.topic, k.want...)
		}
		c.node(2).page("producers").has("does not wait for the replicas", "topic window", "acks=0", "!unknown client")
	})
}

func TestNoticeOfTakeovers(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, nil)
		for _, k := range []struct {
			name string
			life func(x, former *trioProducer)
			want string
		}{
			{"idle", func(_, _ *trioProducer) {}, ""},
			{"commits", func(x, _ *trioProducer) { x.write("v", "t1"); x.finish(true) }, ""},
			{"crashes", func(x, _ *trioProducer) { x.write("v", "t1") }, "whose last transaction was aborted"},
			{"twins", func(_, former *trioProducer) {
				call[*kmsg.EndTxnResponse](t, former.coordinator().dial(), former.endRequest(true))
			}, "which still ran and was fenced"},
		} {
			id := c.idOn(engine.TxnTopic, 3, k.name)
			former := c.producer(p, id)
			for range 7 {
				x := c.producer(p, id)
				k.life(x, former)
				former = x
			}

			got := ""
			for _, n := range c.node(3).noticesOf(notice.TakenOver) {
				if n.TxnID == id {
					_, got, _ = strings.Cut(n.Detail, ", ")
					c.node(1).page("producers").has(fmt.Sprint("transactional id ", id), "!unknown client")
				}
			}
			if got != k.want {
				t.Errorf("%s: the notice says %q, want %q", k.name, got, k.want)
			}
		}
	})
}
