package broker

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/front"
)

func TestHTTPCreatesTopicsAndListsGroups(t *testing.T) {
	inBubble(t, testHTTPCreatesTopicsAndListsGroups)
}

func testHTTPCreatesTopicsAndListsGroups(t *testing.T) {
	_, nodes := startWebTrio(t)
	w := nodes[0]
	w.want(200, `{"name":"n"}`, "PUT /v1/topics/n",
		`{"partitions": 2, "replicas": 2, "settings": {"sekali.dedup.window.ms": "60000"}}`)
	nodes[1].want(409, `"exists"`, "PUT /v1/topics/n", `{"settings": {"sekali.dedup.window.ms": "0"}}`)
	w.want(200, `"window_ms":60000`, "GET /v1/topics/n", "")
	w.want(400, "invalid", "PUT /v1/topics/a%20b", "")
	w.want(400, "is internal", "PUT /v1/topics/__sekali_writes", "")
	for _, bad := range []string{`{"partitions": 0}`, `{"replicas": 4}`, `{"settings": {"a": "b"}}`, `{"a": 1}`} {
		w.want(400, "invalid", "PUT /v1/topics/bad", bad)
	}
	var want []string
	for _, group := range []string{"a", "b", "c"} {
		w.insist("PUT /v1/groups/"+group+"/offsets", `{"offsets": [{"topic": "t", "partition": 1, "offset": 0}]}`)
		want = append(want, `{"name":"`+group+`","state":"Empty"}`)
	}
	nodes[1].want(200, strings.Join(want, ","), "GET /v1/groups", "")
}

func TestHTTPCreatesWithARightOnTheCluster(t *testing.T) {
	t.Parallel()
	s := startSecureWeb(t)
	s.grant("*", need{auth.Create, auth.Cluster, "kafka-cluster"})
	s.webAs("alice").want(200, "", "PUT /v1/topics/n", "")
}

func TestHTTPCreatesWithinAQuota(t *testing.T) {
	t.Parallel()
	n, w := startWeb(t)
	n.setQuota("user=ANONYMOUS", quota.Mutation, 0.001)
	w.want(200, "", "PUT /v1/topics/a", `{"partitions": 2}`)
	if got := w.want(429, "controller_mutation_rate", "PUT /v1/topics/b", ""); got.header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	w.want(404, "", "GET /v1/topics/b", "")
}

func TestHTTPWhereAReadStartsAndEnds(t *testing.T) {
	t.Parallel()
	n, w := startWeb(t)
	n.topic("t", 1, map[string]string{"retention.ms": "-1"})
	w.want(200, `"records":[]`, readT+"?last=3", "")
	aborted := errors.New("aborted")
	for i, v := range []string{"a", "b", "c", "d"} { // 52 offsets each
		w.want(200, "", produceT, fmt.Sprintf(`{"records": [{"value": %q, "timestamp": %d}]}`, v, 1000*(i+1)))
		err := n.Front().As(front.Owner).Transact(t.Context(), func(tx *front.Tx) error {
			_, err := tx.Append(t.Context(), "t", make([]front.Record, 50), front.AppendOptions{})
			w.must(err)
			return aborted
		})
		if !errors.Is(err, aborted) {
			t.Fatal(err)
		}
		n.valuesOf("t", false) // waits for the marker
	}
	value := regexp.MustCompile(`"value":"(.)"`)
	for query, want := range map[string]string{
		"offset=-1": "abcd", "offset=start&limit=2": "ab", "offset=end": "", "last=1": "d", "last=3": "bcd",
		"last=9": "abcd", "last=3&limit=1": "b", "last=3&max_bytes=18": "cd", "last=3&max_bytes=1": "d",
		"last=51&isolation=uncommitted": "d", "since=1000": "abcd", "since=1970-01-01T00:00:01.5Z": "bcd",
		"since=2999-01-01T00:00:00Z": "",
	} {
		got := ""
		for _, m := range value.FindAllStringSubmatch(w.want(200, "", readT+"?"+query, "").body, -1) {
			got += m[1]
		}
		if got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
	w.want(200, `"next":52,`, readT+"?limit=1", "")
	for _, bad := range []string{"last=0", "last=10001", "limit=0", "since=now", "since=-1", "since=1&last=1",
		"offset=0&last=1", "values=xml"} {
		w.want(400, "invalid", readT+"?"+bad, "")
	}
}

func TestHTTPFormsOfARecord(t *testing.T) {
	t.Parallel()
	n, w := startWeb(t)
	n.topic("t", 1, hourWindow)
	const one, binary = "POST /v1/topics/t/record", "Content-Type: application/octet-stream"
	w.want(200, `"duplicate":false`, one+"?key=k&id=i&partition=0", "{\"a\":\n1.50}")
	w.want(200, `"duplicate":true`, one+"?key=k&id=i", "{\"a\":\n1.50}", binary)
	w.want(200, `"id":"i","key":"k","value":"{\"a\":\n1.50}"`, readT, "")
	w.want(200, `"value":{"json":{"a": 1.50}}`, readT+"?values=json", "")
	next, _ := w.eventStream("/v1/topics/t/events?from=start&values=json")
	if _, data := next(); !strings.Contains(data, `{"json":{"a": 1.50}}`) {
		t.Error(data)
	}
	w.want(200, "", one+"?key=a", "", keyed(1))
	w.want(200, `"key":"a","value":""`, readT+"?last=1&values=json", "")
	w.want(422, "conflict", one+"?key=b", "", keyed(1))
	w.want(415, "octet-stream", one, "a", "Content-Type: text/plain")
	w.want(415, "", produceT, oneRecord, binary)

	w.want(200, "", produceT, `{"records": [{"topic":"x","partition":0,"offset":7,"timestamp":-1,"key_base64":"/w==",
		"headers":[{"key":"message-id","value":"j"},{"key":"?","key_base64":"/g==","value_base64":"/Q=="}]}]}`)
	w.want(200, `"id":"j","key":{"base64":"/w=="},"value":null,`+
		`"headers":[{"name":{"base64":"/g=="},"value":{"base64":"/Q=="}}]`, readT+"?last=1", "")
	w.want(200, "", produceT, `{"records": [{"transaction": "none"}, {"transaction": "committed"}]}`)
	w.want(400, "has not committed", produceT, `{"records": [{"transaction": "aborted"}]}`)
	w.want(400, "two names", produceT, `{"records": [{"value": "", "value_base64": ""}]}`)
}
