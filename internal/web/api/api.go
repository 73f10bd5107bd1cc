// Package api holds the routes of the HTTP API (docs/http.md). It keeps no state of a client: each request becomes
// calls of package front with the caller's principal and address, so any node serves any request.
package api

import (
	"context"
	_ "embed"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"sekali/auth"
	"sekali/internal/buf"
	"sekali/internal/clock"
	"sekali/internal/front"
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
	May func(auth.Principal, auth.Operation, auth.ResourceType, string) bool
}

// API serves the routes. Its methods may be called from any goroutine.
type API struct {
	Config
	bodyShare int64        // of the pool's budget
	bodies    atomic.Int64 // bytes held
	pages     *buf.Pool    // the budget of records that are being read or sent
	streams   atomic.Int64
	receipts  receipts
}

// New returns the routes of a node.
func New(c Config) *API {
	budget := c.Pool.Usage().Budget
	return &API{Config: c, bodyShare: budget / 2, pages: buf.New(budget),
		receipts: receipts{turn: make(chan struct{}, 1)}}
}

// Streams is the number of event streams and long polls.
func (a *API) Streams() int64 { return a.streams.Load() }

// operation is one method of a route.
type operation struct {
	run   func(*call) error
	query []string      // the parameters that it takes
	class front.Traffic // whose quota it waits for
}

var routes = map[string]map[string]operation{
	"/v1/topics":                 {"GET": {run: (*call).listTopics}},
	"/v1/topics/{topic}":         {"GET": {run: (*call).describeTopic}},
	"/v1/topics/{topic}/records": {"POST": {run: (*call).produce, class: front.Writes}},
	"/v1/topics/{topic}/events":  {"GET": {(*call).events, []string{"partitions", "from"}, front.Other}},
	"/v1/topics/{topic}/partitions/{partition}/records": {
		"GET": {(*call).read, []string{"offset", "wait_ms", "max_bytes", "isolation"}, front.Reads},
	},
	"/v1/writes": {"POST": {run: (*call).writes, class: front.Writes}},
	"/v1/groups/{group}/offsets": {
		"GET": {(*call).getOffsets, []string{"topic"}, front.Other}, "PUT": {run: (*call).putOffsets},
	},
	"/v1/transactions/{id}/recover":  {"POST": {run: (*call).recoverTxn}},
	"/v1/transactions/{id}/prepare":  {"POST": {run: (*call).prepareTxn, class: front.Writes}},
	"/v1/transactions/{id}/complete": {"POST": {run: (*call).completeTxn}},
	"/topics/{topic}":                {"POST": {run: (*call).proxyProduce, class: front.Writes}},
	"/v1/openapi.json":               {"GET": {run: func(c *call) error { return c.send(openAPI) }}},
}

// Routes returns the handlers by the patterns of http.ServeMux. They must run behind a gate.
func (a *API) Routes() map[string]http.Handler {
	all := map[string]http.Handler{}
	for pattern, methods := range routes {
		all[pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := a.serve(methods, w, r); err != nil && !postponeReconnect(w, r, err) {
				problemOf(err).Write(w)
			}
		})
	}
	return all
}

// call is one request.
type call struct {
	*API
	w     http.ResponseWriter
	r     *http.Request
	ctx   context.Context // ends with the timeout
	who   auth.Principal
	as    front.Caller
	query url.Values
	body  []byte // of POST and PUT; reused after the call
}

func (a *API) serve(methods map[string]operation, w http.ResponseWriter, r *http.Request) (err error) {
	caller, ok := gate.CallerOf(r.Context())
	if !ok {
		return problem.New(http.StatusForbidden, "denied", "the API is served only on sekali.http.listeners")
	}
	op, ok := methods[r.Method]
	if !ok {
		allowed := strings.Join(slices.Sorted(maps.Keys(methods)), ", ")
		w.Header().Set("Allow", allowed)
		return problem.New(http.StatusMethodNotAllowed, "method-not-allowed", "this route takes %s", allowed)
	}
	c := &call{API: a, w: w, r: r, ctx: r.Context(), who: auth.Principal{Name: caller.Principal, Host: caller.Host},
		as: a.Front.As(front.Identity{Principal: caller.Principal, Host: caller.Host})}
	if c.query, err = parseQuery(r.URL.RawQuery, op.query); err != nil {
		return err
	}
	if err := c.awaitQuota(op.class); err != nil {
		return err
	}
	if r.Method != http.MethodGet {
		b := body{API: a}
		defer b.release()
		if err := b.read(r); err != nil {
			return err
		}
		// A write is finished although its client has left: to break it off would leave its outcome open for longer.
		c.body, c.ctx = b.bytes, context.WithoutCancel(c.ctx)
	}
	var cancel context.CancelFunc
	c.ctx, cancel = context.WithTimeout(c.ctx, a.Timeout)
	defer cancel()
	return op.run(c)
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
