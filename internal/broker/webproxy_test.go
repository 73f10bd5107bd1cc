package broker

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sekali/internal/front"
)

const (
	proxyT      = "POST /topics/t"
	proxyAsJSON = "Content-Type: application/vnd.kafka.json.v2+json"
)

func scoped(scope string) map[string]string {
	return map[string]string{"sekali.dedup.window.ms": "3600000", "sekali.dedup.scope": scope}
}

// recordList is the member "records" with n elements, in which # stands for the index.
func recordList(n int, record string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.ReplaceAll(record, "#", fmt.Sprint(i))
	}
	return `"records": [` + strings.Join(all, ",") + "]"
}

func sizedRecords(n, bytes int) string {
	return recordList(n, `{"value": "# `+strings.Repeat("v", bytes)+`"}`)
}

// partitions counts the distinct ones in a response.
func (r webReply) partitions() int {
	all := regexp.MustCompile(`"partition":\d+`).FindAllString(r.body, -1)
	slices.Sort(all)
	return len(slices.Compact(all))
}

// wantSequence expects that a topic holds count records of sizedRecords, in one partition and in order.
func (n *node) wantSequence(topic string, count int) {
	n.t.Helper()
	n.valuesOf(topic, false)
	found := 0
	for p := range int32(len(n.store.Catalog().ByName[topic].Partitions)) {
		page, err := n.Front().As(front.Owner).Read(n.t.Context(), front.Position{Topic: topic, Partition: p},
			front.ReadOptions{MaxBytes: 16 << 20})
		if err != nil {
			n.t.Fatal(err)
		}
		for i, r := range page.Records {
			if found++; !strings.HasPrefix(strings.TrimPrefix(string(r.Value), `"`), fmt.Sprint(i, " ")) {
				n.t.Fatalf("record %d of partition %d is %.20s", i, p, r.Value)
			}
		}
	}
	if found != count {
		n.t.Fatalf("%s has %d records, want %d", topic, found, count)
	}
}

func TestHTTPProxyTakesABacklog(t *testing.T) {
	n, w := startWeb(t)
	for count, bytes := range map[int]int{4000: 300, 12_000: 50} {
		body, topic := "{"+sizedRecords(count, bytes)+"}", fmt.Sprint("t", count)
		n.topic(topic, 6, nil)
		w.want(200, fmt.Sprintf(`"offset":%d,`, count-1), "POST /topics/"+topic, body, proxyAsJSON)
		n.wantSequence(topic, count)
	}
	n.topic("t", 6, hourWindow)
	body := "{" + sizedRecords(10_001, 5) + "}"
	first := w.want(200, "", proxyT, body, proxyAsJSON, keyed("k"))
	if again := w.want(200, first.body, proxyT, body, proxyAsJSON, keyed("k")); first.replayed() || !again.replayed() {
		t.Errorf("%v, then %v", first.header, again.header)
	}
	w.want(422, "another request", proxyT, "{"+sizedRecords(10_002, 5)+"}", proxyAsJSON, keyed("k"))
	w.want(400, "goes on", proxyT, body+"x", proxyAsJSON)
	n.wantSequence("t", 10_001)
}

func TestHTTPProxyFailsOnlyTheLargeRecord(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, map[string]string{"max.message.bytes": "1000", "sekali.dedup.window.ms": "3600000"})
	body := `{"records": [{"value": 1}, {"value": "` + strings.Repeat("v", 950) + `"}, {"value": 2}]}`
	w.want(413, "max.message.bytes", proxyT, body, proxyAsJSON, keyed("k"))
	w.want(413, `"error_code":41301`, proxyT, "{"+sizedRecords(1, 950)+"}", proxyAsJSON)
	w.want(200, `raise that setting"},{"partition":0,"offset":1,`, proxyT, body, proxyAsJSON)
	n.wantValues("t", true, "1", "2")
}

func TestHTTPProxySpelling(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 12, nil)
	w.want(200, `{"partition":11,"offset":1,`, proxyT, `{"value_schema_id": 0, "records": [
		{"key": "José", "value": {"a": 1.50, "a": "\u0026"}}, {"key": "Jos\u00e9", "value": "\ud83d"}]}`, proxyAsJSON)
	w.want(200, `{"partition":3,"offset":0,"error_code":null,"error":null},{"partition":4,`, proxyT+"/partitions/3",
		`{"records": [{"value": "dg"}, {"value": "", "partition": "4"}]}`,
		"Content-Type: application/vnd.kafka.binary.v2+json")
	w.want(400, "twice", proxyT, `{"records": [{"value": 1, "value": 2}]}`, proxyAsJSON)
	w.want(400, "twice", proxyT, `{"records": [{}], "records": [{}]}`, proxyAsJSON)
	n.wantValues("t", true, `{"a":1.50,"a":"&"}`, `"\uD83D"`, "v", "")
}

func TestHTTPProxyMetadata(t *testing.T) {
	const partition = `{"partition":0,"leader":1,"replicas":[{"broker":1,"leader":true,"in_sync":true}]}`
	n, w := startWeb(t)
	w.want(200, "[]", "GET /topics", "")
	n.topic("t", 1, map[string]string{"retention.ms": "7777777"})
	w.want(200, "", proxyT, oneRecord, proxyAsJSON)
	for path, want := range map[string]string{
		"/": "{}", "/brokers": `{"brokers":[1]}`, "/topics?_=1": `["t"]`, "/topics/t": `"retention.ms":"7777777"`,
		"/topics/t/partitions": "[" + partition + "]", "/topics/t/partitions/0": partition,
		"/topics/t/partitions/0/offsets": `{"beginning_offset":0,"end_offset":1}`,
	} {
		w.want(200, want, "GET "+path, "")
	}
	w.want(404, `"error_code":40401`, "GET /topics/other", "")
	w.want(404, `"error_code":40402`, "GET /topics/t/partitions/1", "")
	w.want(404, `"error_code":40402`, proxyT+"/partitions/1", oneRecord, proxyAsJSON)
	w.wantStatus(200, "GET /topics/")
	if at := w.wantStatus(200, "GET /", "Accept: text/html").Path; !strings.HasPrefix(at, "/console") {
		t.Errorf("a browser ends at %s", at)
	}
}

func TestHTTPProbes(t *testing.T) {
	s := startSecureWeb(t)
	for _, listener := range []int{webPlain, webPassword} {
		for _, line := range []string{"GET /healthz", "HEAD /healthz", "GET /readyz", "GET /readyz?in-sync"} {
			s.webAt(listener, "", &http.Transport{}).wantStatus(200, line, "Host: balancer")
		}
	}
	w := s.webClient()
	w.want(200, "", postQueue+"take", `{"topic": "t"}`) // creates the queue
	for _, g := range webGuards {
		if path, ok := strings.CutPrefix(g.line, "GET "); ok {
			w.wantStatus(200, "HEAD "+path)
		}
	}
	w.wantStatus(404, "HEAD /v1/topics/other")
	w.wantStatus(405, "HEAD /v1/writes")
	s.awaitStreams(0)
}

// An attempt that 0.2.0 has stored and its repeat have to meet in one partition.
func TestHTTPProxyPlacesAKeyedRequestByItsEscapes(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 12, scoped("partition"))
	w.want(200, `"partition":2,`, proxyT, `{"records": [{"key": "Jos\u00e9", "value": 1}]}`, proxyAsJSON, keyed("k"))
}
