package broker

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/vfs"
)

const (
	produceT  = "POST /v1/topics/t/records"
	readT     = "GET /v1/topics/t/partitions/0/records"
	oneRecord = `{"records": [{"value": "v"}]}`
)

func startWeb(t *testing.T, settings ...string) (*node, *webClient) {
	n := start(t, func(c *Config) {
		withHTTP(c)
		securitySet(t, settings...)(c)
	})
	return n, n.webClient()
}

func (n *node) deleteTopic(name string) {
	n.t.Helper()
	if code := deleteOn(n, name); code != 0 {
		n.t.Fatalf("delete %s: code %d", name, code)
	}
}

func (n *node) awaitStreams(want int64) {
	n.t.Helper()
	eventually(n.t, fmt.Sprint(want, " streams"), func() bool { return n.web.api.Streams() == want })
}

func TestHTTPIsOffByDefault(t *testing.T) {
	c := Defaults()
	if len(c.HTTP.Listeners) > 0 {
		t.Fatal(c.HTTP.Listeners)
	}
	for value, want := range map[string]string{
		"127.0.0.1:1": "PLAINTEXT://127.0.0.1:1", "SSL://:1, [::1]:2": "SSL://:1,PLAINTEXT://[::1]:2", "none": "", "": "",
		"8080": "error", "://:1": "error", "SSL://host": "error",
	} {
		err := c.Set("sekali.http.listeners", value)
		if got := choice(err != nil, "error", c.Get("sekali.http.listeners")); got != want {
			t.Errorf("%q: %s, %v; want %s", value, got, err, want)
		}
	}
}

func TestHTTPProduceAndRead(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 2, hourWindow)
	w.want(200, `{"results":[{"partition":0,"offset":0,"duplicate":false},{"partition":0,"offset":1,"duplicate":false}]}`,
		produceT, `{"records": [{"id": "a", "key": "", "value": {"base64": "/w=="}, "partition": 0, "timestamp": 5,
		"headers": [{"name": "h", "value": {"json": [1, 2]}}]}, {"partition": 0, "timestamp": 0}]}`)
	first := `{"partition":0,"offset":0,"timestamp":5,"id":"a","key":"","value":{"base64":"/w=="},` +
		`"headers":[{"name":"h","value":"[1, 2]"}]}`
	w.want(200, first+`,{"partition":0,"offset":1,"timestamp":0,"key":null,"value":null,"headers":[]}],"next":2,"end":2}`,
		readT, "")
	w.want(200, `[`+first+`],"next":1,"end":2}`, readT+"?max_bytes=1", "")
	w.want(200, `{"records":[],"next":2,"end":2}`, readT+"?offset=latest&wait_ms=5", "")
	w.want(416, `"end":2,"start":0`, readT+"?offset=3", "")

	w.want(200, `[{"partition":0,"offset":0,"duplicate":true}]`, produceT,
		`{"records": [{"id": "a", "key": "", "value": {"base64": "/w=="}, "partition": 1}]}`)
	w.want(422, `"results":[{"partition":0,"offset":2,"duplicate":false},{"partition":1,"error":"conflict"}]`, produceT,
		`{"records": [{"partition": 0}, {"id": "a", "partition": 1}]}`)
	w.want(412, `"actual":3`, produceT, `{"records": [{}], "expect": {"partition": 0, "end": 2}}`)
	w.want(200, `"offset":3`, produceT, `{"records": [{}], "expect": {"partition": 0, "end": 3}}`)
	w.want(200, `"scope":"topic"},"partitions":[{"partition":0,"leader":1,"replicas":[1],"start":0,"stable":4,"end":4}`,
		"GET /v1/topics/t", "")

	w.want(404, `"not-found"`, "POST /v1/topics/other/records", oneRecord)
	w.want(404, `"not-found"`, produceT, `{"records": [{"partition": 2}]}`)
	w.want(404, `"not-found"`, "GET /v1/topics/t/partitions/2/records", "")
	w.want(404, `"unknown-route"`, "GET /v2", "")
	w.want(405, "takes GET", "DELETE /v1/topics/t", "")
	if all := w.want(200, `"name":"t"`, "GET /v1/topics", ""); strings.Contains(all.body, "other") {
		t.Errorf("a topic was created: %s", all.body)
	}
	for _, query := range []string{"offset=-2", "offset=", "ofset=1", "offset=1&offset=2", "isolation=x", "a=%zz"} {
		w.want(400, `"invalid"`, readT+"?"+query, "")
	}
	const counter = `sekali_http_requests_total{route="/v1/topics/{topic}/records",status="404"}`
	if got := scrape(t, n.metrics)[counter]; got != 2 {
		t.Errorf("%v requests counted", got)
	}
}

func TestHTTPProxyProduce(t *testing.T) {
	const (
		asJSON   = "Content-Type: application/vnd.kafka.json.v2+json"
		asBinary = "Content-Type: application/vnd.kafka.binary.v2+json"
	)
	n, w := startWeb(t)
	n.topic("t", 2, map[string]string{"cleanup.policy": "compact"})
	w.want(200, `{"offsets":[{"partition":1,"offset":0,"error_code":null,"error":null}],"key_schema_id":null`,
		"POST /topics/t", `{"records": [{"key": "k", "value": {"a": [1.0, 2]}, "partition": 1}]}`, asJSON)
	w.want(200, `{"partition":null,"offset":null,"error_code":50002`, "POST /topics/t",
		`{"records": [{"key": "aw==", "value": "dg==", "partition": 1}, {"partition": 0}]}`, asBinary)
	w.want(404, `"error_code":40401`, "POST /topics/other", oneRecord, asJSON)
	w.want(400, "base64", "POST /topics/t", oneRecord, asBinary)
	w.want(415, "", "POST /topics/t", oneRecord, "Content-Type: application/vnd.kafka.avro.v2+json")
	n.wantValues("t", true, `{"a":[1.0,2]}`, "v")
}

func TestHTTPLimits(t *testing.T) {
	n, w := startWeb(t, "sekali.http.request.max.bytes=1KiB", "sekali.http.records.max=3", "sekali.http.partitions.max=2",
		"sekali.http.streams.max=1", "sekali.http.wait.max.ms=1s", "sekali.http.read.max.bytes=2KiB")
	n.topic("t", 3, nil)
	padded := func(size int) string { return oneRecord + strings.Repeat(" ", size-len(oneRecord)) }
	w.want(413, "request.max.bytes", produceT, padded(1025))
	resp, err := w.open(produceT, io.MultiReader(strings.NewReader(padded(1025)))) // chunked
	w.must(err)
	if w.must(resp.Body.Close()); resp.StatusCode != 413 {
		t.Errorf("a body of unknown length: %s", resp.Status)
	}
	w.want(413, "records.max", produceT, `{"records": [{}, {}, {}, {}]}`)
	w.want(413, "records.max", "POST /v1/writes", `{"writes": [{"topic": "t", "records": [{}, {}]},
		{"topic": "t", "records": [{}, {}]}]}`, "Idempotency-Key: k")
	w.want(400, "3 partitions", produceT, `{"records": [{"partition": 0}, {"partition": 1}, {"partition": 2}]}`)
	w.want(400, "partitions.max", "POST /v1/writes", `{"writes": [{"topic": "t", "records": [{"partition": 0}]},
		{"topic": "t", "records": [{"partition": 1}, {"partition": 2}]}]}`, "Idempotency-Key: k")
	w.want(400, "partitions.max", "GET /v1/topics/t/events", "")
	w.want(400, "0 to 1000", readT+"?wait_ms=1001", "")
	w.want(400, "1 to 2048", readT+"?max_bytes=2049", "")
	w.want(200, "", produceT, padded(1024))
	n.wantValues("t", false, "v")

	_, stop := w.eventStream("/v1/topics/t/events?partitions=0")
	w.want(429, "too-many-streams", "GET /v1/topics/t/events?partitions=1", "")
	w.want(429, "too-many-streams", readT+"?offset=latest&wait_ms=1", "")
	w.want(200, "", readT, "")
	stop()
	n.awaitStreams(0)
}

// Bodies and the Produce requests that they become share one budget, and must not wait for each other.
func TestHTTPBodiesShareTheRequestBudget(t *testing.T) {
	n, w := startWeb(t, "queued.max.request.bytes=1MiB")
	n.topic("t", 1, nil)
	large := `{"records": [{"value": "` + strings.Repeat("v", 400<<10) + `"}]}`
	body, sender := io.Pipe()
	var slow sync.WaitGroup
	slow.Go(func() {
		if resp, err := w.open(produceT, body); err != nil || resp.Body.Close() != nil || resp.StatusCode != 200 {
			t.Errorf("the slow request: %v, %v", resp, err)
		}
	})
	_, err := io.WriteString(sender, large)
	w.must(err)
	eventually(t, "the charge", func() bool { return n.pool.Usage().InFlight == int64(len(large)) })
	w.want(429, `"busy"`, produceT, large[:100]+large[200<<10:])
	w.want(200, "", produceT, oneRecord)
	w.must(sender.Close())
	slow.Wait()
	eventually(t, "an empty budget", func() bool { return n.pool.Usage().InFlight == 0 })
	w.want(200, "", produceT, large+strings.Repeat(" ", 2<<20)) // alone it may be larger than the budget
}

func TestHTTPConnectionsCountAgainstTheLimit(t *testing.T) {
	n, w := startWeb(t, "max.connections=1")
	w.want(200, "", "GET /v1/topics", "")
	second, err := net.Dial("tcp", strings.TrimPrefix(w.url, "http://"))
	w.must(err)
	defer func() { _ = second.Close() }()
	if _, err := second.Read(make([]byte, 1)); err == nil || n.door.count() != 1 {
		t.Errorf("%v, with %d connections", err, n.door.count())
	}
}

func TestHTTPFullDisk(t *testing.T) {
	fs := vfs.NewMem()
	n := startNodeOn(t, fs, withHTTP)
	n.topic("t", 1, nil)
	w := n.webClient()
	w.want(200, "", produceT, oneRecord)
	fs.SetCapacity(fs.Used())
	w.want(507, `"storage"`, produceT, `{"records": [{"value": "`+strings.Repeat("v", 900<<10)+`"}]}`)
	fs.SetCapacity(1 << 40)
}

func TestHTTPLongPollAndStop(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, nil)
	replies := make(chan webReply)
	poll := func() {
		go func() { replies <- w.do(readT+"?offset=latest&wait_ms=30000", "") }()
		n.awaitStreams(1)
	}
	poll()
	w.want(200, "", produceT, `{"records": [{}, {}]}`)
	if got := <-replies; !strings.Contains(got.body, `"next":2`) || strings.Count(got.body, "offset") != 2 {
		t.Errorf("the poll got %s", got.body)
	}
	poll()
	next, _ := w.eventStream("/v1/topics/t/events")
	n.stop()
	if _, data := next(); data != "" || (<-replies).status != http.StatusServiceUnavailable {
		t.Errorf("the stop ends neither stream nor poll: %s", data)
	}
}

func TestHTTPEvents(t *testing.T) {
	const path = "/v1/topics/t/events"
	n, w := startWeb(t)
	n.topic("t", 3, nil)
	send := func(partition int, value string) {
		w.want(200, "", produceT, fmt.Sprintf(`{"records": [{"partition": %d, "value": %q}]}`, partition, value))
	}
	expect := func(next func() (string, string), text string) (id string) {
		t.Helper()
		id, data := next()
		if !strings.Contains(data, text) {
			t.Fatalf("event %s; want %s", data, text)
		}
		return id
	}
	send(0, "before")
	next, stop := w.eventStream(path + "?partitions=2,0")
	send(1, "elsewhere")
	err := n.Front().As(front.Owner).Transact(t.Context(), func(tx *front.Tx) error {
		_, err := tx.Append(t.Context(), "t", []front.Record{{Value: []byte("aborted"), Partition: new(int32(2))}},
			front.AppendOptions{})
		w.must(err)
		return io.EOF
	})
	if err == nil {
		t.Fatal("committed")
	}
	send(2, "a\n\ndata: b")
	id := expect(next, `"value":"a\n\ndata: b"`)
	stop()

	send(0, "missed")
	next, _ = w.eventStream(path+"?from=earliest", "Last-Event-ID: "+id)
	expect(next, "missed")
	send(2, "later")
	expect(next, "later")
	again, _ := w.eventStream(path + "?from=" + id)
	expect(again, "missed")

	w.want(400, `"invalid"`, "GET "+path, "", "Last-Event-ID: 7")
	w.want(404, `"not-found"`, "GET "+path+"?partitions=3", "")
	w.want(416, `"out-of-range"`, "GET "+path+"?from=99", "")
	n.deleteTopic("t")
	expect(next, `"code":"not-found"`)
	n.topic("t", 3, nil)
	w.want(410, `"recreated"`, "GET "+path+"?from="+id, "")
}

func TestHTTPEventsFollowLeaders(t *testing.T) {
	inBubble(t, testHTTPEventsFollowLeaders)
}

func testHTTPEventsFollowLeaders(t *testing.T) {
	c := startTrio(t, withHTTP)
	c.create("t", 3)
	c.awaitISR("t", 3)
	w := c.node(1).webClient()
	next, _ := w.eventStream("/v1/topics/t/events")
	for round := range 2 {
		w.want(200, "", produceT, `{"records": [{"partition": 0}, {"partition": 1}, {"partition": 2}]}`)
		seen := map[string]bool{}
		for range 3 {
			_, data := next()
			place, _, _ := strings.Cut(data, `,"timestamp"`)
			seen[place] = strings.HasSuffix(place, fmt.Sprint(`"offset":`, round))
			if !seen[place] {
				t.Fatalf("round %d: %s", round, data)
			}
		}
		if len(seen) != 3 {
			t.Fatalf("round %d: %v", round, seen)
		}
		if round == 0 {
			c.stop(2)
		}
	}
}

func TestHTTPGroupOffsets(t *testing.T) {
	const offsets = `{"offsets":[{"topic":"t","partition":1,"offset":1}]}`
	n, w := startWeb(t)
	n.topic("t", 2, nil)
	w.want(200, "", produceT, `{"records": [{"partition": 1, "value": "a"}]}`)
	w.want(200, offsets, "PUT /v1/groups/a%2Fb/offsets", offsets)
	w.want(200, offsets, "GET /v1/groups/a%2Fb/offsets", "")
	w.want(200, `"partition":0,"offset":-1`, "GET /v1/groups/a%2Fb/offsets?topic=t", "")
	w.want(200, `{"offsets":[]}`, "GET /v1/groups/other/offsets", "")
	w.want(400, "UTF-8", "GET /v1/groups/%ff/offsets", "")
	w.want(404, "", "PUT /v1/groups/g/offsets", strings.Replace(offsets, `"t"`, `"other"`, 1))
	stable(t, n.dial(), "busy")
	w.want(409, "group-active", "PUT /v1/groups/busy/offsets", offsets)
	w.want(409, "group-active", "POST /v1/writes",
		`{"offsets": [{"group": "busy", "topic": "t", "partition": 0, "from": -1, "to": 1}]}`, "Idempotency-Key: k")
}

func TestHTTPPreparedTransactions(t *testing.T) {
	const route = "POST /v1/transactions/x/"
	n, w := startWeb(t, "transaction.two.phase.commit.enable=true")
	n.topic("t", 1, nil)
	claim := fmt.Sprintf(`{"claim": %q}`, w.want(200, `"token":null`, route+"recover", "").field("claim"))
	producer := franz(t, n, kgo.TransactionalID("x"), kgo.RetryBackoffFn(func(int) time.Duration { return 0 }))
	w.must(producer.BeginTransaction())
	w.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr())
	token := w.want(200, "", route+"prepare", claim).field("token")
	w.want(200, `"records":[]`, readT, "")
	w.want(200, `"value":"v"`, readT+"?isolation=uncommitted", "")

	w.want(200, token, route+"recover", "{}")
	w.want(409, `"fenced"`, route+"prepare", claim)
	w.want(400, `"commit\" is missing`, route+"complete", fmt.Sprintf(`{"token": %q}`, token))
	w.want(200, `{"committed":true}`, route+"complete", fmt.Sprintf(`{"token": %q, "commit": true}`, token))
	w.want(409, "transaction-state", route+"complete", fmt.Sprintf(`{"token": %q, "commit": false}`, token))
	n.wantValues("t", false, "v")

	w.want(403, `"denied"`, "POST /v1/transactions/"+front.ReservedIDs+"1.0/recover", "")
	req := &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: new(front.ReservedIDs + "1.0"),
		TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}
	if code := call[*kmsg.InitProducerIDResponse](t, n.dial(),
		req).ErrorCode; code != kerr.TransactionalIDAuthorizationFailed.Code {
		t.Errorf("a client gets code %d for an id of the node", code)
	}
}
