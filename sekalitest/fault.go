package sekalitest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
)

// Rule says which Kafka requests meet a fault. It counts the requests of all clients on all nodes together, retries
// too.
type Rule struct {
	// Request is the kind of request, such as kmsg.EndTxn. The zero value is kmsg.Produce.
	Request kmsg.Key

	// Topic, if set, limits the rule to requests that mention this topic, by name or by id. The action hits the whole
	// request, with its other topics.
	Topic string

	// Skip is how many matching requests pass first.
	Skip int

	// Times is how many matching requests are hit after those. Zero stands for one, a negative number for all.
	Times int

	// Do is what happens to them.
	Do Action
}

// Action is what a [Rule] does to a request. Earlier requests on its connection get their responses first, and later
// ones wait; if the action breaks the connection, those never arrive.
//
// LoseAnswer, KillAfter and Delay act on the response, so they do not match a Produce with acks=0.
type Action struct {
	kind  actionKind
	delay time.Duration
	code  int16
}

type actionKind string

const (
	loseRequest actionKind = "LoseRequest"
	loseAnswer  actionKind = "LoseAnswer"
	killAfter   actionKind = "KillAfter"
	delay       actionKind = "Delay"
	refuse      actionKind = "Refuse"
)

var (
	// LoseRequest breaks the connection before the broker sees the request.
	LoseRequest = Action{kind: loseRequest}

	// LoseAnswer lets the broker handle the request, and breaks the connection in place of the response.
	LoseAnswer = Action{kind: loseAnswer}

	// KillAfter lets the node handle the request, and kills it in place of the response. It stays down until
	// [Broker.Restart].
	KillAfter = Action{kind: killAfter}
)

// Delay lets the broker handle the request at once, and holds the response back for d. The fault has fired when that
// time begins.
func Delay(d time.Duration) Action { return Action{kind: delay, delay: d} }

// Refuse responds with a Kafka error code, such as kerr.NotEnoughReplicas.Code, for the request and for each of its
// partitions, topics or groups. The broker does not see the request. A Produce with acks=0 loses its connection.
func Refuse(code int16) Action { return Action{kind: refuse, code: code} }

func (a Action) needsResponse() bool { return a.kind != loseRequest && a.kind != refuse }

// Fault is a rule in force. If it has never fired when the test ends, the test fails: it did not test what it meant to.
type Fault struct {
	b        *Broker
	rule     Rule          // Times is not zero
	acksOnly bool          // only a response that acknowledges records counts
	done     chan struct{} // closed when Wait may return

	mu      sync.Mutex
	matched int
	claimed int // fired, or about to
	fired   int
}

// Inject puts a rule in force, on open connections too. A request meets at most one fault: that of the earliest rule
// that is due. Later rules do not count that request.
func (b *Broker) Inject(r Rule) *Fault {
	b.t.Helper()
	b.check("Inject", r.validate())
	return b.inject(r, false)
}

// LoseAcks loses the next n acknowledgements of Produce requests: the records are stored and durable, and then the
// connection breaks. A producer cannot tell that from a lost request and sends again, which stores the records twice
// unless it is idempotent. A response that has only errors passes, and does not count.
func (b *Broker) LoseAcks(n int) *Fault {
	b.t.Helper()
	if n < 1 {
		b.t.Fatalf("sekalitest: LoseAcks(%d): the number must be at least 1", n)
	}
	return b.inject(Rule{Request: kmsg.Produce, Times: n, Do: LoseAnswer}, true)
}

func (b *Broker) inject(r Rule, acksOnly bool) *Fault {
	if r.Times == 0 {
		r.Times = 1
	}
	f := &Fault{b: b, rule: r, acksOnly: acksOnly, done: make(chan struct{})}

	b.faults.mu.Lock()
	defer b.faults.mu.Unlock()
	b.faults.all = append(b.faults.all, f)
	return f
}

func (r Rule) validate() error {
	switch {
	case r.Do.kind == "":
		return errors.New("the rule has no action; set Do")
	case r.Request.Request() == nil:
		return fmt.Errorf("%d is not the key of a Kafka request", r.Request)
	case r.Skip < 0:
		return fmt.Errorf("the rule's Skip is %d; it cannot be negative", r.Skip)
	case r.Do.kind == refuse && r.Do.code == 0:
		return errors.New("the code 0 means success; give Refuse an error code")
	}
	return nil
}

// Wait returns when the fault has fired as often as its rule says, or once if that has no limit. After [KillAfter] the
// node is down by then. Wait ends the test if this takes more than 30 seconds.
func (f *Fault) Wait() {
	f.b.t.Helper()
	if clock.SleepUnless(f.b.clock, patience, f.done) {
		f.b.t.Fatalf("sekalitest: waited %v for the fault %s", patience, f.describe())
	}
}

func (f *Fault) progress() (fired, matched int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fired, f.matched
}

func (f *Fault) describe() string {
	what := fmt.Sprintf("%s on %s", f.rule.Do.kind, f.rule.Request.Name())
	if f.rule.Topic != "" {
		what += fmt.Sprintf(" of topic %q", f.rule.Topic)
	}
	fired, matched := f.progress()
	return fmt.Sprintf("%s (matched %d, to skip %d, fired %d)", what, matched, f.rule.Skip, fired)
}

func (f *Fault) matches(req *request, p *process) bool {
	if req.msg == nil || req.header.Key != f.rule.Request.Int16() {
		return false
	}
	if f.rule.Do.needsResponse() && !req.getsResponse() {
		return false
	}
	if f.rule.Topic == "" {
		return true
	}

	var refs topicRefs
	refs.collect("", reflect.ValueOf(req.msg))
	if len(refs.ids) == 0 {
		return slices.Contains(refs.names, f.rule.Topic)
	}

	ctx, cancel := context.WithTimeout(p.alive, patience)
	defer cancel()
	t, err := p.owner().Topic(ctx, f.rule.Topic)
	byID := err == nil && slices.Contains(refs.ids, t.ID)
	return byID || slices.Contains(refs.names, f.rule.Topic)
}

// claim counts a matching request, and reports whether it is to be hit. Then fire or release must follow.
func (f *Fault) claim() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.matched++
	if f.matched <= f.rule.Skip || f.claimed == f.rule.Times {
		return false
	}
	f.claimed++
	return true
}

// release leaves the fault to another request.
func (f *Fault) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.claimed--
}

func (f *Fault) fire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fired++
	if f.fired == max(f.rule.Times, 1) {
		close(f.done)
	}
}

// faults are those of one broker, in the order of their injection.
type faults struct {
	mu  sync.Mutex
	all []*Fault // only appended to
}

func (fs *faults) list() []*Fault {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.all
}

// claim returns the fault that hits a request to p, or nil.
func (fs *faults) claim(req *request, p *process) *Fault {
	for _, f := range fs.list() {
		if fired, _ := f.progress(); fired != f.rule.Times && f.matches(req, p) && f.claim() {
			return f
		}
	}
	return nil
}
