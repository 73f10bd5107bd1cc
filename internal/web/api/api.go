// Package api holds the routes of the HTTP API (docs/http.md). It keeps no state of a client: each request becomes
// calls of package front with the caller's principal and address, so any node serves any request.
package api

import (
	"context"
	_ "embed"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/web/gate"
	"sekali/internal/web/problem"
)

//go:embed openapi.json
var openAPI []byte

// Limits are the settings sekali.http.*; all are above 0.
type Limits struct {
	RequestBytes, ReadBytes      int
	Records, Partitions, Streams int
	Wait, Timeout                time.Duration
	IdempotencyMs                int64

	recordBytes int // max.message.bytes of one request's topic; 0: not known
}

// Config is what the routes need.
type Config struct {
	Limits
	Front *front.Client
	Clock clock.Clock
	Pool  *buf.Pool // the node's buffers and queued.max.request.bytes
	// Release gives back what was acquired from Pool, and wakes Kafka requests that wait for room.
	Release func(bytes int64)
	// May asks the ACLs. It only spares work: the broker checks each request of front again.
	May func(audit.Actor, auth.Operation, auth.ResourceType, string) bool
	// MaySomewhere is May for any resource of a type.
	MaySomewhere func(auth.Principal, auth.Operation, auth.ResourceType) bool
	// HasIDRuns reports whether every node can keep any number of message ids.
	HasIDRuns func() bool
	// Warn logs what clients can provoke, so it must limit its rate.
	Warn    func(msg string, args ...any)
	Console string // its path
	// NoID posts that a write to a topic with a window had neither a message id nor an Idempotency-Key.
	NoID func(by auth.Principal, topic string)
	// Rejected is told of an error that a worker gets, for the diagnosis of its group or queue.
	Rejected func(telemetry.Rejection)
}

// API serves the routes. Its methods may be called from any goroutine.
type API struct {
	Config
	bodyShare   int64        // of the pool's budget
	bodies      atomic.Int64 // bytes held
	buffers     atomic.Int64 // bytes allocated for them
	bufferShare int64
	writing     *buf.Pool // the budget of records that are being decoded or stored
	pages       *buf.Pool // the budget of records that are being read or sent
	streams     atomic.Int64
	receipts    receipts
}

// New returns the routes of a node.
func New(c Config) *API {
	budget := c.Pool.Usage().Budget
	share := max(budget/4, budgetMin)
	return &API{Config: c, bodyShare: budget / 2, bufferShare: share, writing: buf.New(share), pages: buf.New(share),
		receipts: receipts{turn: make(chan struct{}, 1)}}
}

// Streams is the number of event streams and long polls.
func (a *API) Streams() int64 { return a.streams.Load() }

// operation is one method of a route.
type operation struct {
	run   func(*call) error
	query []string          // the parameters that it takes
	class front.Traffic     // whose quota it waits for
	guard func(*call) error // checks the caller's rights before the body is read
	proxy bool              // a route of the REST Proxy, which ignores parameters and a final slash
	keyed bool              // it takes an Idempotency-Key
}

// routes is no variable, whose initializer would link all handlers into programs that only connect to a daemon.
func routes() map[string]map[string]operation {
	proxyPost := operation{run: (*call).proxyProduce, class: front.Writes, guard: mayProduce, proxy: true, keyed: true}
	return map[string]map[string]operation{
		"/v1/topics": {"GET": {run: (*call).listTopics}},
		"/v1/topics/{topic}": {
			"GET": {run: (*call).describeTopic}, "PUT": {run: (*call).createTopic, guard: mayCreate},
		},
		"/v1/topics/{topic}/records": {
			"POST": {run: (*call).produce, class: front.Writes, guard: mayProduce, keyed: true},
		},
		"/v1/topics/{topic}/search": {"GET": searchGet},
		"/v1/topics/{topic}/events": {"GET": {run: (*call).events, query: []string{"partitions", "from", "values"}}},
		"/v1/topics/{topic}/partitions/{partition}/records": {
			"GET": {run: (*call).read, class: front.Reads,
				query: []string{"offset", "since", "last", "limit", "wait_ms", "max_bytes", "isolation", "values"}},
		},
		"/v1/topics/{topic}/record": {
			"POST": {run: (*call).produceOne, class: front.Writes, guard: mayProduce, keyed: true,
				query: []string{"key", "id", "partition"}},
		},
		"/v1/groups": {"GET": {run: (*call).listGroups}},
		"/v1/writes": {"POST": {run: (*call).writes, class: front.Writes, guard: mayWriteSomewhere, keyed: true}},
		"/v1/groups/{group}/offsets": {
			"GET": {run: (*call).getOffsets, query: []string{"topic"}}, "PUT": {run: (*call).putOffsets, guard: mayCommit},
		},
		"/v1/queues/{group}": {
			"GET": {run: ofQueue((*call).describeQueue)}, "PUT": {run: ofQueue((*call).ensureQueue), guard: mayCommit},
		},
		"/v1/queues/{group}/letters": {
			"GET": {run: ofQueue((*call).listLetters), class: front.Reads,
				query: []string{"reason", "limit", "key", "with_delayed", "with_gone"}},
		},
		"/v1/queues/{group}/dismiss": {"POST": {run: ofQueue((*call).dismiss), guard: mayCommit}},
		"/v1/queues/{group}/redrive": {"POST": {run: ofQueue((*call).redrive), guard: mayCommit}},
		"/v1/queues/{group}/take": {
			"POST": {run: (*call).take, class: front.Reads, guard: mayTake, query: []string{"values"}},
		},
		"/v1/queues/{group}/accept":      {"POST": acknowledgePost(front.Accept)},
		"/v1/queues/{group}/release":     {"POST": acknowledgePost(front.Release)},
		"/v1/queues/{group}/postpone":    {"POST": acknowledgePost(front.Postpone)},
		"/v1/queues/{group}/pause":       {"POST": pausePost(true)},
		"/v1/queues/{group}/resume":      {"POST": pausePost(false)},
		"/v1/queues/{group}/reject":      {"POST": acknowledgePost(front.Reject)},
		"/v1/queues/{group}/renew":       {"POST": acknowledgePost(front.Renew)},
		"/v1/transactions/{id}/recover":  {"POST": {run: (*call).recoverTxn, guard: mayPrepare}},
		"/v1/transactions/{id}/prepare":  {"POST": {run: (*call).prepareTxn, class: front.Writes, guard: mayPrepare}},
		"/v1/transactions/{id}/complete": {"POST": {run: (*call).completeTxn, guard: mayPrepare}},
		"/v1/openapi.json":               {"GET": {run: func(c *call) error { return c.send(openAPI) }}},

		"/":               {"GET": {run: (*call).root, proxy: true}},
		"/brokers":        {"GET": proxyGet((*call).proxyBrokers)},
		"/topics":         {"GET": proxyGet((*call).proxyTopics)},
		"/topics/{topic}": {"GET": proxyGet((*call).proxyTopic), "POST": proxyPost},

		"/topics/{topic}/partitions":                     {"GET": proxyGet((*call).proxyPartitions)},
		"/topics/{topic}/partitions/{partition}":         {"GET": proxyGet((*call).proxyPartition), "POST": proxyPost},
		"/topics/{topic}/partitions/{partition}/offsets": {"GET": proxyGet((*call).proxyOffsets)},
	}
}

// Routes returns the handlers by the patterns of http.ServeMux. They must run behind a gate.
func (a *API) Routes() map[string]http.Handler {
	all := map[string]http.Handler{}
	for pattern, methods := range routes() {
		h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := a.serve(methods, w, r); err != nil && !postponeReconnect(w, r, err) {
				problemOf(err).Write(w)
			}
		})

		if pattern != "/" {
			all[pattern] = h
		}
		if methods[http.MethodGet].proxy {
			all[strings.TrimSuffix(pattern, "/")+"/{$}"] = h
		}
	}
	return all
}

// call is one request.
type call struct {
	*API
	w      http.ResponseWriter
	r      *http.Request
	ctx    context.Context // ends with the timeout
	who    auth.Principal
	actor  audit.Actor
	as     front.Caller
	query  url.Values
	body   []byte // of POST and PUT; reused after the call
	memory lease  // of API.writing

	worksFor    string // the group or queue whose records the request takes or finishes, if any
	failedTopic string // the one that its error is about, if that is known
}

func (a *API) serve(methods map[string]operation, w http.ResponseWriter, r *http.Request) (err error) {
	caller, ok := gate.CallerOf(r.Context())
	if !ok {
		return problem.New(http.StatusForbidden, "denied", "the API is served only on sekali.http.listeners")
	}

	method := r.Method
	if method == http.MethodHead { // net/http drops the body
		method = http.MethodGet
	}
	op, ok := methods[method]
	if !ok {
		allowed := strings.Replace(strings.Join(slices.Sorted(maps.Keys(methods)), ", "), "GET", "GET, HEAD", 1)
		w.Header().Set("Allow", allowed)
		return problem.New(http.StatusMethodNotAllowed, "method-not-allowed", "this route takes %s", allowed)
	}

	c := &call{API: a, w: w, r: r, ctx: r.Context(), who: auth.Principal{Name: caller.Principal, Host: caller.Host},
		actor: caller.Actor(audit.ViaHTTP),
		as: a.Front.As(front.Identity{Principal: caller.Principal, Host: caller.Host, Listener: caller.Listener,
			Mechanism: caller.Mechanism})}
	if !op.proxy {
		c.query, err = parseQuery(r.URL.RawQuery, op.query)
		if err != nil {
			return err
		}
	}

	if err = c.execute(op); err != nil && op.keyed {
		err = c.writeProblem(err)
	}
	if err != nil && op.proxy {
		return proxyProblem(err)
	}
	return err
}

func (c *call) execute(op operation) error {
	if err := c.awaitQuota(op.class); err != nil {
		return err
	}

	if c.r.Method == http.MethodPost || c.r.Method == http.MethodPut {
		if err := op.guard(c); err != nil {
			return err
		}

		b := body{API: c.API}
		defer b.release()
		if err := b.read(c.w, c.r); err != nil {
			c.noteUnreadBody(problemOf(err))
			return err
		}
		c.body = b.bytes

		// A write is finished although its client has left: to break it off would leave its outcome open for longer.
		c.ctx = context.WithoutCancel(c.ctx)
		c.memory.pool = c.writing
		defer c.memory.release()
		if err := c.reserve(); err != nil {
			return err
		}
	}

	var cancel context.CancelFunc
	c.ctx, cancel = context.WithTimeout(c.ctx, c.Timeout)
	defer cancel()

	began := c.Clock.Mono()
	err := op.run(c)
	if err != nil && c.worksFor != "" {
		c.noteFailure(problemOf(err), c.Clock.Mono()-began)
	}
	return err
}

func parseQuery(raw string, known []string) (url.Values, error) {
	if raw == "" {
		return nil, nil
	}
	query, err := url.ParseQuery(raw)
	if err != nil {
		return nil, invalid("the query cannot be read: %v", err)
	}

	for name, values := range query {
		switch {
		case !slices.Contains(known, name):
			return nil, invalid("unknown parameter %.100q; this route takes %q", name, known)
		case len(values) > 1 || values[0] == "":
			return nil, invalid("give the parameter %s once, with a value", name)
		case name == "values" && values[0] != "text" && values[0] != "json":
			return nil, invalid("values must be text or json")
		}
	}
	return query, nil
}

// send responds with JSON.
func (c *call) send(text []byte) error {
	if h := c.w.Header(); h.Get("Content-Type") == "" {
		h.Set("Content-Type", "application/json")
	}
	_, _ = c.w.Write(text) // the client may be gone
	return nil
}

// sendIfFull writes and empties the text of a long response once it is worth a write; false: the client is gone.
func (c *call) sendIfFull(text *[]byte) bool {
	if len(*text) < sendPiece {
		return true
	}

	_, err := c.w.Write(*text)
	*text = (*text)[:0]
	if cap(*text) > 2*sendPiece {
		*text = nil
	}
	return err == nil
}

func (c *call) respond(v any) error {
	text, err := json.Marshal(v, jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return err
	}
	return c.send(append(text, '\n'))
}

// enterStream counts a stream or a long poll until leave is called.
func (a *API) enterStream() (leave func(), _ error) {
	if a.streams.Add(1) > int64(a.Limits.Streams) {
		a.streams.Add(-1)
		return nil, problem.New(http.StatusTooManyRequests, "too-many-streams",
			"%d streams and long polls are open; use another node, or raise sekali.http.streams.max", a.Limits.Streams)
	}
	return func() { a.streams.Add(-1) }, nil
}
