package broker

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"sekali/internal/front"
)

const webWarning = "Sekali-Warning"

// wantStatus is for responses that the OpenAPI file does not describe. It returns where redirects have led.
func (w *webClient) wantStatus(status int, line string, headers ...string) *url.URL {
	w.t.Helper()
	resp, err := w.open(line, nil, headers...)
	w.must(err)
	if w.must(resp.Body.Close()); resp.StatusCode != status {
		w.t.Errorf("%s: %s; want %d", line, resp.Status, status)
	}
	return resp.Request.URL
}

func writesTo(topic, records string) string {
	return fmt.Sprintf(`{"writes": [{"topic": %q, %s}]}`, topic, records)
}

func TestHTTPKeyKeepsRecordsTogether(t *testing.T) {
	n, w := startWeb(t)
	for _, scope := range []string{"topic", "partition"} {
		n.topic(scope, 4, scoped(scope))
		for _, duplicate := range []string{"false", "true"} {
			w.want(200, duplicate, "POST /v1/topics/"+scope+"/records", "{"+sizedRecords(6, 1)+"}", keyed("k"))
		}
		n.wantSequence(scope, 6)
	}
	large := "{" + sizedRecords(100, 11_000) + "}"
	w.want(413, "max.message.bytes", "POST /v1/topics/partition/records", large, keyed("l"))
	w.want(422, "needs a key", "POST /v1/topics/partition/records", `{"records": [{"id": "i"}]}`)
	got := w.want(200, "", "POST /v1/topics/topic/records", large, keyed("l"))
	if got.partitions() != 4 || !strings.Contains(got.header.Get(webWarning), "lose their order") {
		t.Errorf("%d partitions, %v", got.partitions(), got.header)
	}
}

func TestHTTPKeysMayLeadToAnyNumberOfPartitions(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 100, nil)
	records := recordList(200, `{"key": "#"}`)
	for _, got := range []webReply{
		w.want(200, "", proxyT, "{"+records+"}", proxyAsJSON), w.want(200, "", produceT, "{"+records+"}"),
		w.want(200, "", postWrites, writesTo("t", records), keyed("k")),
	} {
		if got.partitions() <= 64 || strings.Contains(got.body, `"offset":null`) {
			t.Error(got.body)
		}
	}
}

func TestHTTPLargeWritesAndPages(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, nil)
	records := sizedRecords(2500, 1000)
	w.want(413, "max.message.bytes", produceT, "{"+records+"}")
	w.want(404, `"write":1`, postWrites, `{"writes": [{"topic": "t", `+records+`}, {"topic": "x", "records": [{}]}]}`,
		keyed("k"))
	w.want(200, "", postWrites, writesTo("t", records), keyed("k"))
	n.wantSequence("t", 2500)
	for _, most := range []int{1<<20 + 1, 1_500_000, 8 << 20} {
		page, err := n.Front().As(front.Owner).Read(t.Context(), front.Position{Topic: "t"},
			front.ReadOptions{MaxBytes: most})
		w.must(err)
		got := w.want(200, "", fmt.Sprint(readT, "?max_bytes=", most), "")
		count := strings.Count(got.body, `"offset"`)
		rest := w.want(200, "", readT+"?max_bytes=1&offset="+got.number("next"), "")
		if count < len(page.Records) || count*1000 > most ||
			count < 2500 && !strings.Contains(rest.body, fmt.Sprintf(`"value":"%d `, count)) {
			t.Errorf("max_bytes=%d gives %d records, and then %.200s", most, count, rest.body)
		}
	}
}

func (r webReply) number(name string) string {
	_, rest, _ := strings.Cut(r.body, `"`+name+`":`)
	return rest[:strings.IndexAny(rest, ",}")]
}

func TestTransactionTakesAWholePage(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, nil)
	n.topic("out", 1, nil)
	w.want(200, "", proxyT, "{"+sizedRecords(10_000, 93)+"}", proxyAsJSON)
	owner := n.Front().As(front.Owner)
	page, err := owner.Read(t.Context(), front.Position{Topic: "t"}, front.ReadOptions{})
	w.must(err)
	var records []front.Record
	for _, r := range page.Records {
		r.Key = []byte("more bytes")
		records = append(records, r.Record)
	}
	w.must(owner.Transact(t.Context(), func(tx *front.Tx) error {
		_, err := tx.Append(t.Context(), "out", records, front.AppendOptions{})
		return err
	}))
	n.wantSequence("out", len(records))
}

func TestHTTPDecodingStopsAtTheRecordLimit(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, map[string]string{"max.message.bytes": "1000"})
	w.want(413, "max.message.bytes", produceT, `{"records": [{"headers": [`+strings.Repeat(`{"name":""},`, 20_000))
}

func TestHTTPWarnsOfAnExpiredTimestamp(t *testing.T) {
	n, w := startWeb(t)
	for topic, settings := range map[string]map[string]string{
		"week": {"retention.ms": "7d"}, "kept": nil, "compacted": {"retention.ms": "7d", "cleanup.policy": "compact"},
		"stamped": {"retention.ms": "7d", "message.timestamp.type": "LogAppendTime"},
	} {
		n.topic(topic, 1, settings)
		now := time.UnixMilli(n.clk.Wall())
		for _, stamp := range []int64{now.Unix(), now.Add(-time.Hour).UnixMilli()} {
			records := fmt.Sprintf(`"records": [{"key": "a", "value": ""}, {"key": "b", "value": "", "timestamp": %d}]`, stamp)
			for _, got := range []webReply{
				w.want(200, "", "POST /v1/topics/"+topic+"/records", "{"+records+"}"),
				w.want(200, "", postWrites, writesTo(topic, records), keyed(fmt.Sprint(topic, stamp))),
			} {
				if strings.HasPrefix(got.header.Get(webWarning), "record 1 ") != (topic == "week" && stamp == now.Unix()) {
					t.Errorf("topic %s, timestamp %d: %v", topic, stamp, got.header)
				}
			}
		}
	}
}
