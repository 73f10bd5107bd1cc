package broker

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/internal/vfs"
	webapi "sekali/internal/web/api"
)

const postWrites = "POST /v1/writes"

func keyed(key any) string { return fmt.Sprint("Idempotency-Key: ", key) }

// twoPartitions has the values a<n> and b<n>.
func twoPartitions(n any) string {
	return fmt.Sprintf(`"records": [{"partition": 0, "value": "a%v"}, {"partition": 1, "value": "b%[1]v"}]`, n)
}

// booking writes twoPartitions to the topic out, and moves the group g on by one.
func booking(n any, from int) string {
	return fmt.Sprintf(`{"writes": [{"topic": "out", %s}],
		"offsets": [{"group": "g", "topic": "out", "partition": 0, "from": %d, "to": %d}]}`, twoPartitions(n), from, from+1)
}

func TestHTTPKeyOfProduce(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 2, hourWindow)
	n.topic("plain", 1, nil)
	body := "{" + twoPartitions(1) + "}"
	first, again := w.want(200, "false", produceT, body, keyed("k")), w.want(200, "", produceT, body, keyed(`"k"`))
	if first.replayed() || !again.replayed() || again.body != strings.ReplaceAll(first.body, "false", "true") {
		t.Errorf("%v\n%v", first, again)
	}
	for _, changed := range []string{
		body + " ", `{"records": [{"partition": 0, "value": "a1"}]}`,
		`{"records": [{"partition": 0, "value": "a1"}, {"partition": 0, "value": "b1"}, {"partition": 1, "value": "c"}]}`,
	} {
		w.want(422, "used for another request", produceT, changed, keyed("k"))
	}
	for _, own := range []string{`"id": "i"`, `"headers": [{"name": "message-id", "value": "i"}]`,
		`"headers": [{"name": "sekali-request"}]`} {
		w.want(400, "either", produceT, `{"records": [{}, {`+own+`}]}`, keyed("l"))
	}
	w.want(400, "printable", produceT, body, keyed(strings.Repeat("k", 256)))
	w.want(409, "dedup-off", "POST /v1/topics/plain/records", oneRecord, keyed("k"))
	n.wantValues("t", true, "a1", "b1")
	n.wantValues("plain", true)
}

func TestHTTPWrites(t *testing.T) {
	n, w := startWeb(t)
	n.topic("out", 2, nil)
	w.want(400, "Idempotency-Key", postWrites, booking(1, -1))
	w.want(404, `"write":1`, postWrites, `{"writes": [{"topic": "out", "records": [{}]}, {"topic": "x", "records": [{}]}],
		"offsets": [{"group": "g", "topic": "out", "partition": 0, "from": -1, "to": 0}]}`, keyed("k"))
	w.want(412, `"actual":-1,"group":"g","partition":0,"topic":"out"`, postWrites, booking(1, 5), keyed("k"))
	first := w.want(200, `{"results":[[{"partition":0`, postWrites, booking(1, -1), keyed("k"))
	w.want(200, "", postWrites, booking(2, 0), keyed("l"))
	if again := w.want(200, first.body, postWrites, booking(1, -1), keyed("k")); first.replayed() || !again.replayed() {
		t.Errorf("%v\n%v", first, again)
	}
	w.want(422, "used for another request", postWrites, booking(3, 1), keyed("k"))
	n.wantValues("out", false, "a1", "b1", "a2", "b2")

	w.want(200, `"name":"__sekali_writes"`, "GET /v1/topics", "")
	w.want(200, `"internal":true,"dedup":{"window_ms":86400000`, "GET /v1/topics/"+webapi.WritesTopic, "")
	w.want(400, "", "POST /v1/topics/"+webapi.WritesTopic+"/records", `{"records": [{"key": "k"}]}`)
	n.deleteTopic(webapi.WritesTopic)
	w.want(200, "", postWrites, booking(3, 1), keyed("k"))
}

// A 412 would name the first element's offset, which the abort undoes; going on from there skips records.
func TestHTTPPartitionNamedTwice(t *testing.T) {
	const (
		step   = `{"group": "g", "topic": "out", "partition": 0, "from": -1, "to": 4}`
		offset = `{"topic": "out", "partition": 0, "offset": %d}`
	)
	n, w := startWeb(t)
	n.topic("out", 1, nil)
	w.want(400, "name the partition once", postWrites, `{"offsets": [`+step+`,`+step+`]}`, keyed("k"))
	w.want(400, "second time", "PUT /v1/groups/g/offsets", fmt.Sprintf(`{"offsets": [`+offset+`,`+offset+`]}`, 1, 2))
	w.want(200, `"offset":-1`, "GET /v1/groups/g/offsets?topic=out", "")
}

func TestConsoleMarksTheWritesTopic(t *testing.T) {
	n, w := startWeb(t)
	n.topic("out", 2, nil)
	w.want(200, "", postWrites, booking(1, -1), keyed("k"))
	resp, err := w.open("GET /console/topics?q="+webapi.WritesTopic, nil)
	w.must(err)
	pageOf(t, resp).has(webapi.WritesTopic, "internal")
}

func TestHTTPWritesLeaveAForeignTopicAlone(t *testing.T) {
	n, w := startWeb(t)
	n.topic("out", 2, nil)
	n.topic(webapi.WritesTopic, 1, nil)
	w.want(200, "", "POST /v1/topics/"+webapi.WritesTopic+"/records", oneRecord)
	w.want(503, "delete it", postWrites, booking(1, -1), keyed("k"))
	n.wantValues(webapi.WritesTopic, true, "v")
}

func startWebTrio(t *testing.T) (*trio, [2]*webClient) {
	c := startIDTrio(t, withHTTP)
	c.createWith("t", 2, hourWindow)
	c.create("out", 2)
	return c, [2]*webClient{c.node(1).webClient(), c.node(2).webClient()}
}

// atBoth sends a request to two nodes at once, and repeats each until its response is final.
func atBoth(nodes [2]*webClient, line string, request func(i int) (body, key string)) (got [2]webReply) {
	var wg sync.WaitGroup
	for i, w := range nodes {
		body, key := request(i)
		wg.Go(func() { got[i] = w.insist(line, body, key) })
	}
	wg.Wait()
	return got
}

func TestHTTPSameKeyAtTwoNodes(t *testing.T) {
	inBubble(t, testHTTPSameKeyAtTwoNodes)
}

func testHTTPSameKeyAtTwoNodes(t *testing.T) {
	c, nodes := startWebTrio(t)
	var want []string
	for n := range 10 {
		want = append(want, fmt.Sprint("a", n), fmt.Sprint("b", n))
		got := atBoth(nodes, produceT, func(int) (string, string) { return "{" + twoPartitions(n) + "}", keyed(n) })
		places := strings.NewReplacer("true", "", "false", "")
		if got[0].status != 200 || places.Replace(got[0].body) != places.Replace(got[1].body) {
			t.Fatalf("produce: %v", got)
		}
		got = atBoth(nodes, postWrites, func(int) (string, string) { return booking(n, n-1), keyed(n) })
		if got[0].status != 200 || got[0].body != got[1].body || got[0].replayed() == got[1].replayed() {
			t.Fatalf("writes: %v", got)
		}
	}
	c.node(3).wantValues("t", true, want...)
	c.node(3).wantValues("out", false, want...)
}

func TestHTTPTwoWorkersWithOneFrom(t *testing.T) {
	inBubble(t, testHTTPTwoWorkersWithOneFrom)
}

func testHTTPTwoWorkersWithOneFrom(t *testing.T) {
	c, nodes := startWebTrio(t)
	var want []string
	for n := range 10 {
		name := func(worker int) string { return fmt.Sprint(n, "-", worker) }
		got := atBoth(nodes, postWrites, func(i int) (string, string) { return booking(name(i), n-1), keyed(name(i)) })
		winner := int(b2i(got[1].status == 200))
		if loser := got[1-winner]; got[winner].status != 200 || loser.status != 412 ||
			!strings.Contains(loser.body, fmt.Sprintf(`"actual":%d,`, n)) {
			t.Fatalf("round %d: %v", n, got)
		}
		want = append(want, "a"+name(winner), "b"+name(winner))
	}
	c.node(3).wantValues("out", false, want...)
}

// mortalFront is the client of a process that dies at one of its steps. Each request to a broker is two steps: before
// it is sent, and when its response has come.
type mortalFront struct {
	*front.Client
	left atomic.Int32
	kill func()
}

type mortalConn struct {
	net.Conn
	of   *mortalFront
	sent bool
}

// dieAt gives the node's HTTP API a new client, as a new process has. It dies at the step; at 0, never.
func (n *node) dieAt(step int32, kill func()) *mortalFront {
	m := &mortalFront{kill: kill}
	m.left.Store(step)
	m.Client = front.New(front.Local{
		Node: n.nodeID, Addr: fmt.Sprintf(api.InProcessHost+":%d", n.nodeID, api.InProcessPort), Clock: n.clk,
		Dial: func(addr string, as front.Identity) (net.Conn, error) {
			nc, err := n.dialAs(addr, as)
			return &mortalConn{Conn: nc, of: m}, err
		},
	})
	n.t.Cleanup(m.Close)
	n.web.api.Front = m.Client
	return m
}

func (m *mortalFront) dies() bool {
	if m.left.Add(-1) != 0 {
		return false
	}
	m.kill()
	m.Close()
	return true
}

func (c *mortalConn) Write(b []byte) (int, error) {
	if c.sent = true; c.of.dies() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *mortalConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.sent && err == nil && c.of.dies() {
		return 0, net.ErrClosed
	}
	c.sent = false
	return n, err
}

// onceCases are the two routes that take a key. n counts the requests from 0.
var onceCases = []struct {
	name, line, topic string
	body              func(n int) string
}{
	{"produce", produceT, "t", func(n int) string { return "{" + twoPartitions(n) + "}" }},
	{"writes", postWrites, "out", func(n int) string { return booking(n, n-1) }},
}

func TestHTTPKeyAfterAKillAtEachStep(t *testing.T) {
	for _, c := range onceCases {
		t.Run(c.name, func(t *testing.T) {
			fs := vfs.NewMem()
			n := startNodeOn(t, fs, withHTTP)
			n.topic("t", 2, hourWindow)
			n.topic("out", 2, nil)
			n.webClient().want(200, "", c.line, c.body(0), keyed(0))
			want := []string{"a0", "b0"}
			for step, died := 1, true; died; step++ {
				m := n.dieAt(int32(step), func() { fs = fs.Kill() })
				first := n.webClient().do(c.line, c.body(step), keyed(step))
				if died = m.left.Swap(0) <= 0; died {
					n.abandon()
					n = startNodeOn(t, fs, withHTTP)
				} else if first.status != 200 || step < 8 {
					t.Fatalf("unharmed after %d steps: %v", step, first)
				}
				if got := n.webClient().insist(c.line, c.body(step), keyed(step)); got.status != 200 {
					t.Fatalf("after step %d: %v", step, got)
				}
				want = append(want, fmt.Sprint("a", step), fmt.Sprint("b", step))
				n.wantValues(c.topic, c.name == "produce", want...)
			}
		})
	}
}

// Here only the request's side of node 1 dies, so that what it has begun stays open on all nodes.
func TestHTTPKeyAtAnotherNodeAfterEachStep(t *testing.T) {
	inBubble(t, testHTTPKeyAtAnotherNodeAfterEachStep)
}

func testHTTPKeyAtAnotherNodeAfterEachStep(t *testing.T) {
	cluster, nodes := startWebTrio(t)
	for _, c := range onceCases {
		if got := nodes[0].insist(c.line, c.body(0), keyed(0)); got.status != 200 {
			t.Fatal(got)
		}
		want := []string{"a0", "b0"}
		for step, died := 1, true; died; step++ {
			m := cluster.node(1).dieAt(int32(step), func() {})
			first := nodes[0].do(c.line, c.body(step), keyed(step))
			died = m.left.Load() <= 0
			second := nodes[1].do(c.line, c.body(step), keyed(step))
			cluster.node(1).dieAt(0, nil)
			third := nodes[0].insist(c.line, c.body(step), keyed(step))
			if third.status != 200 || second.status != 200 && !strings.Contains(second.body, `"pending"`) ||
				second.status == 200 && !third.replayed() {
				t.Fatalf("%s, step %d:\n%v\n%v\n%v", c.name, step, first, second, third)
			}
			want = append(want, fmt.Sprint("a", step), fmt.Sprint("b", step))
		}
		cluster.node(3).wantValues(c.topic, c.name == "produce", want...)
	}
}
