package broker

import (
	"encoding/binary"
	"html"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/access/auth"
	"sekali/internal/cluster"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/web/console"
	webgate "sekali/internal/web/gate"
	"sekali/internal/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var markup = regexp.MustCompile(`(<[^>]*>|\s)+`)

// consolePage is a page as its status and words.
type consolePage struct {
	t    *testing.T
	text string
}

func pageOf(t *testing.T, resp *http.Response) consolePage {
	t.Helper()
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	words := html.UnescapeString(markup.ReplaceAllString(string(body), " "))
	return consolePage{t, "status " + strconv.Itoa(resp.StatusCode) + words}
}

func browse(t *testing.T, url string, change func(*http.Request)) consolePage {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if r.Close = true; change != nil {
		change(r)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	return pageOf(t, resp)
}

// page is what a caller of an HTTP listener gets.
func (n *node) page(target string) consolePage {
	n.t.Helper()
	r, w := httptest.NewRequest(http.MethodGet, "/console/"+target, nil), httptest.NewRecorder()
	r = r.WithContext(webgate.WithCaller(r.Context(), webgate.Caller{Principal: auth.Anonymous}))
	n.newConsole().Listener().ServeHTTP(w, r)
	return pageOf(n.t, w.Result())
}

// has wants each part on the page, and none that begins with "!".
func (p consolePage) has(parts ...string) {
	p.t.Helper()
	for _, part := range parts {
		if absent, negated := strings.CutPrefix(part, "!"); strings.Contains(p.text, absent) == negated {
			p.t.Errorf("want %q in: %s", part, p.text)
		}
	}
}

func withSettings(t *testing.T, pairs ...string) func(*Config) {
	return func(c *Config) {
		withTwoPhase(c)
		for pair := range slices.Chunk(pairs, 2) {
			if err := c.Set(pair[0], pair[1]); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// pushRates subscribes and pushes one gauge for each kind, such as "retry", and returns the code.
func pushRates(t *testing.T, c *rawclient.Client, rate float64, kinds ...string) int16 {
	t.Helper()
	nest := func(tag byte, b []byte) []byte {
		return append(binary.AppendUvarint([]byte{tag<<3 | 2}, uint64(len(b))), b...)
	}
	point := binary.LittleEndian.AppendUint64([]byte{4<<3 | 1}, math.Float64bits(rate))
	var gauges []byte
	for _, kind := range kinds {
		name := nest(1, []byte("org.apache.kafka.producer.record."+kind+".rate"))
		gauges = append(gauges, nest(2, slices.Concat(name, nest(5, nest(1, point))))...)
	}

	sub := call[*kmsg.GetTelemetrySubscriptionsResponse](t, c, &kmsg.GetTelemetrySubscriptionsRequest{})
	return call[*kmsg.PushTelemetryResponse](t, c, &kmsg.PushTelemetryRequest{ClientInstanceID: sub.ClientInstanceID,
		SubscriptionID: sub.SubscriptionID, Metrics: nest(1, nest(2, gauges))}).ErrorCode
}

func secretRecord() *kmsg.ProduceRequest {
	var b batch.Builder
	b.Add(batch.Record{Key: []byte("secret-key"), Value: []byte("secret-value" + strings.Repeat(".", 5000)),
		Headers: []batch.Header{{Key: "secret-name", Value: []byte("secret-header")}}})
	return rawclient.Produce(12, "t", 0, b.Done(0, -1, -1, -1))
}

func TestProducersAreCounted(t *testing.T) {
	n := start(t, withSettings(t, "sekali.admin", "127.0.0.1:0", "sekali.metrics.clients.max", "1"))
	n.page("producers").has("No producer since the node started")
	n.topic("t", 1, dedupFor(100))
	c := n.dial()
	sendIDs(t, c, 0, 5, 0, "a", "b", "c")
	sendIDs(t, c, 0, 5, 0, "a", "b", "c")
	sendIDs(t, c, 0, -1, -1, "a", "d")
	n.page("producers").has("Retries, duplicates dropped 4 duplicates not stored not reported not reported")
	put(t, c, "t", 2, 10)
	if code := pushRates(t, c, 2.5, "retry"); code != 0 {
		t.Fatalf("push: code %d", code)
	}
	n.page("producers").has("Retries without idempotence Duplicates may be stored 2.50 not reported")
	n.page("").has("1 producer retried without idempotence")
	produced(t, c, rawclient.Produce(12, "__consumer_offsets", 0, rawclient.Batch(0, -1, -1, -1, 7, 10)))
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	s := n.clients.Summaries()[0]
	if want := (telemetry.Counts{Stored: 6, Unprotected: 2, BySequence: 3, ByID: 1, Rejected: 7}); s.Total != want {
		t.Errorf("counted %+v, want %+v", s.Total, want)
	}
	n.page("producer?key="+string(s.Key)).has("status 200", "UNKNOWN_TOPIC_OR_PARTITION", "by message id 1")
	n.page("topic?name=t").has("Message ids 4 the fullest partition has 4 % of 100", "sekali.dedup.max.ids 100")
	awaitPage(n, "/metrics", `sekali_client_record_retry_rate{client_id="`+s.Client.ID+`"} 2.5`)
	if strings.Contains(adminPage(n, "/metrics"), "sekali_client_record_error_rate") {
		t.Error("a rate that was not reported is exported")
	}
}

func TestClientMetricsCanBeTurnedOff(t *testing.T) {
	for _, on := range []bool{true, false} {
		c := start(t, withSettings(t, "sekali.client.metrics.enable", strconv.FormatBool(on))).dial()
		listed := slices.ContainsFunc(call[*kmsg.ApiVersionsResponse](t, c, &kmsg.ApiVersionsRequest{}).ApiKeys,
			func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == wire.KeyPushTelemetry })
		if code := pushRates(t, c, 1, "retry"); listed != on || (code == 0) != on {
			t.Errorf("on %v: listed %v, code %d", on, listed, code)
		}
	}
}

func TestConsoleShowsTransactionsAndRecords(t *testing.T) {
	n := start(t, withTwoPhase)
	for _, page := range []string{"", "transactions", "topics", "groups", "quotas", "nodes"} {
		n.page(page).has("status 200")
	}
	if !n.engine.Idle() {
		t.Error("the console has created the internal topics")
	}
	id := n.topic("t", 1, dedupFor(100))
	c := n.dial()
	for _, commit := range []bool{true, false} {
		x := n.transact("early")
		x.produce(12, "t", 0)
		x.end(5, commit)
	}
	sendIDs(t, c, 0, 5, 0, "a")
	sendIDs(t, c, 0, 5, 1, "a", "b")
	_, token := n.prepareOne()
	late := n.transact("late")
	late.produce(12, "t", 0)
	late.end(5, false)
	commitCode(t, c, commitRequest(10, "ledger", id, 2))
	n.page("transactions").has("t partition 0 Prepared Transactional id x", "First offset 7 Offsets held back 3",
		"Groups that wait ledger", "sekali txn terminate x -b "+n.addr+" --token "+token.String()+" --abort")
	n.page("records?topic=t").has(" 0 committed", " 1 commit marker", " 2 aborted", " 3 abort marker", " 5 hole",
		" 7 open transaction", " 8 aborted", "Start 0 · stable 7 · end 10")
	n.page("groups").has("ledger Empty classic 0 1 8")
	n.page("group?id=ledger").has("Lost Read by t 0 2 10 8", "s 0 nobody")
	put(t, c, "t", 200, 1)
	n.page("records?topic=t").has("Value and headers 160 ", " 209 ")
	n.page("records?topic=t&offset=20").has("Value and headers 20 ", " 69 ", "! 70 ")
	n.page("records?topic=t&offset=999").has("No records from offset 210 on")
	n.page("records?topic=t&offset=-2").has("status 400")
	for _, target := range []string{"records?topic=t&partition=1", "records", "topic?name=u", "group?id=u", "producer"} {
		n.page(target).has("status 404")
	}
}

func TestAdminPortShowsNoContent(t *testing.T) {
	n := start(t, withSettings(t, "sekali.admin", "127.0.0.1:0", "sekali.http.listeners", "127.0.0.1:0"))
	n.topic("t", 1, nil)
	produced(t, n.dial(), secretRecord())
	listener, admin := n.ConsoleURLs()[0], n.ConsoleURLs()[1]
	browse(t, "http://"+n.AdminAddr().String(), nil).has("status 200", "Overview")
	browse(t, listener+"/records?topic=t", nil).has("secret-key", "secret-name secret-header",
		"first 4,096 of 5,012 bytes")
	browse(t, admin+"/records?topic=t", nil).has("status 200", "10 bytes 5,012 bytes , 1 header", "!secret", listener)
	browse(t, listener+"/producers?q=anonymous", nil).has("1–1 of 1", auth.Anonymous)
	browse(t, admin+"/producers?q=anonymous", nil).has("Nothing contains", "!"+auth.Anonymous)
	for _, url := range n.ConsoleURLs() {
		for _, change := range []func(*http.Request){
			func(r *http.Request) { r.Host = "rebound.example" },
			func(r *http.Request) { r.Header.Set("Origin", "http://other.example") },
		} {
			browse(t, url+"/topics", change).has("status 4", "!1 topic")
		}
	}
}

func TestAdminPortOfAGuardedNodeNamesTheLogin(t *testing.T) {
	for name, settings := range map[string][]string{
		"an authorizer": {"authorizer.class.name", "acl"},
		"a Kafka login": {"listeners", "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms", "SCRAM-SHA-256"},
		"an HTTP login": {"sekali.http.listeners", "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms", "PLAIN"},
		"not loopback":  {"sekali.admin", "0.0.0.0:0"},
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t, withSettings(t,
				append([]string{"sekali.admin", "127.0.0.1:0", "sekali.http.listeners", "PLAINTEXT://127.0.0.1:0"},
					settings...)...))
			port := n.AdminAddr().String()
			port = port[strings.LastIndexByte(port, ':'):]
			browse(t, "http://127.0.0.1"+port+"/console/nodes", nil).has("status 403", "Log in at "+n.ConsoleURLs()[0],
				"!"+n.clusterID)
		})
	}
}

func TestConsoleFollowsACLs(t *testing.T) {
	s := startSecure(t, withSettings(t, "sekali.http.listeners", "SASL_PLAINTEXT://127.0.0.1:0",
		"super.users", adminUser+";"+auth.Anonymous))
	id, other := s.topic("t", 1, map[string]string{"retention.ms": "987654321000000"}), s.topic("other-topic", 1, nil)
	c := s.dial()
	produced(t, c, secretRecord())
	s.transact("pay-txn").produce(12, "t", 0)
	commitCode(t, c, commitRequest(10, "ledger", id, 0))
	commitCode(t, c, commitRequest(10, "ledger", other, 0))
	for kind, subject := range map[notice.Kind]notice.Subject{
		notice.NoWindow:     {Topic: "t"},
		notice.Conflict:     {Topic: "other-topic"},
		notice.TimedOut:     {Topic: "t", TxnID: "pay-txn"},
		notice.NoGeneration: {Topic: "t", Group: "ledger"},
	} {
		s.notices.Post(notice.Notice{Kind: kind, Subject: subject})
	}
	url := s.ConsoleURLs()[0] + "/"
	browse(t, url, nil).has("status 401")
	alice := func(target string) consolePage {
		return browse(t, url+target, func(r *http.Request) { r.SetBasicAuth("alice", "alice") })
	}
	for _, target := range []string{"producers", "producer", "quotas", "nodes", "topic?name=t", "topic?name=none",
		"group?id=ledger", "mirrors",
		"records?topic=t"} {
		alice(target).has("status 403")
	}
	alice("").has("status 200", "0 in 0 topics", "none in your topics", "!Disk", "!Duplicates")
	alice("topics").has("No topics yet")
	alice("groups").has("No groups yet")
	alice("transactions").has("No reader is held back")

	s.allow("alice", auth.Describe, auth.Topic, "t")
	alice("").has("!no window")
	alice("topics").has("1 topic", "!other-topic", "!Size")
	alice("topic?name=t").has("Settings need DescribeConfigs", "!987654321", "!ledger", "!Records")
	alice("transactions").has("Transactional id hidden", "!pay-txn", "!Producer id", "!ledger")
	alice("records?topic=t").has("status 403", "!secret")
	s.allow("alice", auth.Read, auth.Topic, "t")
	s.allow("alice", auth.DescribeConfigs, auth.Topic, "t")
	alice("records?topic=t").has("secret-value")
	alice("topic?name=t").has("987654321")
	alice("transactions").has("Producer id", "!pay-txn")
	alice("transactions?q=pay").has("Nothing contains")
	s.allow("alice", auth.Describe, auth.Cluster, auth.ClusterName)
	alice("producers").has("1 producer", "no window", "!other-topic", "!pay-txn")
	alice("nodes").has("The node is healthy")
	alice("groups").has("ledger Empty classic needs Describe on the group", "!generation")
	s.allow("alice", auth.Describe, auth.Group, "ledger")
	s.allow("alice", auth.Describe, auth.TransactionalID, "pay-txn")
	alice("group?id=ledger").has("in 1 topic", "!other-topic", "generation", "Lag ≥")
	alice("").has("This covers the topics and groups that you may describe.", "!no group is stuck")
	alice("producers").has("pay-txn")
	alice("transactions").has("--execute -- pay-txn", "Groups that wait ledger")
}

func TestClientsGetNoConsoleReport(t *testing.T) {
	query, err := console.Encode(&console.Query{Layout: true})
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(console.Tag, query)
	resp := call[*kmsg.DescribeQuorumResponse](t, start(t, nil).dial(), req)
	if resp.ErrorCode != kerr.ClusterAuthorizationFailed.Code || resp.UnknownTags.Len() > 0 {
		t.Errorf("response %+v", resp)
	}
}

func TestConsoleCoversTheCluster(t *testing.T) {
	inBubble(t, testConsoleCoversTheCluster)
}

func testConsoleCoversTheCluster(t *testing.T) {
	c := startTxnTrio(t, nil)
	c.create("t", 1, 2, 3, 1)
	c.create("u", 1, 3, 1, 2)
	c.awaitISR("t", 3)
	c.awaitISR("u", 3)
	produced(t, c.node(2).dial(), secretRecord())
	put(t, c.node(3).dial(), "u", 4, 10)
	pushRates(t, c.node(1).dial(), 2.5, "retry")
	n := c.node(1)
	n.page("producers").has("1 producer", "Retries without idempotence", "!missing")
	n.page("producer?key=" + string(n.clients.Summaries()[0].Key)).has("first seen Stored 5")
	n.page("records?topic=t").has("secret-value")
	n.page("topics").has("t Healthy 1 3 1", "u Healthy 1 3 4")

	x := c.producer(txnProtocols[0], c.idOn("__transaction_state", 3, "pay"))
	x.write("v", "t")
	n.page("transactions").has("t partition 0 Open Transactional id "+x.id, "First offset 1", "!missing")
	n.page("nodes").has("3 nodes", "node2.test:9092")
	c.stop(3)
	c.await("node 3 is down", func(v *cluster.View) bool { return !v.Live(3) })
	n.page("").has("Node 3 is missing from this page: it is down", "Nodes responding 2 of 3", "under-replicated")
}
