package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/storage/plog"
	"sekali/internal/wire"
)

// Request is one decoded request on its connection. It belongs to the goroutine that executes it.
type Request struct {
	Header wire.Header
	Msg    kmsg.Request
	Caller Caller
	Mirror string // NAME/GENERATION of the mirror that sent it, once that was admitted

	Topology  Topology
	Quota     *quota.Session // nil: none applies
	Responder Responder      // for Later
	Deferred  bool           // the answer comes by the function that Later gave
	amends    []func(kmsg.Response)

	// On a cluster node.
	Stale    bool          // the view could not be brought up to date for this request
	NoQuorum *Refused      // the verdict on its remaining changes
	Ends     time.Duration // of its timeout, monotonic; 0: it has none
	seen     Snapshot
}

// Later lets a handler respond after it has returned, perhaps minutes later. The handler returns nil, and whoever has
// the response calls the returned function once, on any goroutine; that call does not block. Until then the next
// request of the connection waits, but no goroutine does, so a peer that goes away is noticed.
func (r *Request) Later() func(kmsg.Response) {
	r.Deferred = true
	return func(resp kmsg.Response) { r.Responder.Respond(r.Amended(resp)) }
}

// Handler answers one request. It may block (a topic is created durably): only its own connection waits. Handlers of
// one connection never overlap; those of different connections do. A nil answer closes the connection, unless Later was
// called.
type Handler func(r *Request) kmsg.Response

// Responder takes a response that comes after its handler has returned.
type Responder interface {
	// Respond does not block. nil closes the connection.
	Respond(kmsg.Response)
}

// Caller is what a handler may know of a connection.
type Caller interface {
	// Who is the principal. It must not be called before the login.
	Who() auth.Principal
	// Actor is the client as the audit log names it. A connection in memory stands for the caller that it serves.
	Actor() audit.Actor
	// Remote is the client's address and port, for the log.
	Remote() string
	// Listener is the listener's name as it was configured.
	Listener() string
	// Advertised is the address under which this client knows the node.
	Advertised() (host string, port int32)
	// Context ends when nothing more is read from the connection.
	Context() context.Context
	// InProcess reports that the connection is in memory or tunnelled by another node.
	InProcess() bool
	// Reserved reports that it may use the transactional ids of nodes.
	Reserved() bool
	// Librdkafka reports that the client has named itself so in ApiVersions.
	Librdkafka() bool
	// Java reports that the client has named itself as Apache Kafka's.
	Java() bool
	// FranzGo reports that the client has named itself as franz-go does by default.
	FranzGo() bool
	// Own reports that the client is one of sekali's: a command, the Go API or a node.
	Own() bool
	// Front reports that the client is the one behind the Go API and the HTTP API.
	Front() bool
	// Owns rejects a producer id that was not given to the transactional id. It may wait for the coordinator, and
	// then also rejects a request whose producer has meanwhile written to one of its target logs. It rejects
	// any whose client has hung up.
	Owns(txnID string, pid int64, targets func() []*plog.Log) *kerr.Error
}

// Amend has fn complete the answer of the handler, whenever it comes.
func (r *Request) Amend(fn func(kmsg.Response)) { r.amends = append(r.amends, fn) }

// Amended is the answer with what guards add to it.
func (r *Request) Amended(resp kmsg.Response) kmsg.Response {
	if resp != nil {
		for _, fn := range r.amends {
			fn(resp)
		}
	}
	return resp
}

// strictSince are the first versions whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599). A topic that Metadata
// would create is reported as unknown, and its client asks again.
var strictSince = map[kmsg.Key]int16{kmsg.CreateTopics: 6, kmsg.CreatePartitions: 3, kmsg.DeleteTopics: 5}

// Mutate charges partitions that the request is about to create or delete, or rejects them.
func (r *Request) Mutate(partitions int) *Refused {
	if r.Quota.Mutate(partitions, r.Header.Version >= strictSince[kmsg.Key(r.Header.Key)]) {
		return nil
	}
	wait := time.Duration(r.Quota.Throttle(false)) * time.Millisecond
	return Refuse(kerr.ThrottlingQuotaExceeded, "The controller_mutation_rate of this client is used up; try again in "+
		(wait+time.Second-1).Truncate(time.Second).String()+".")
}
