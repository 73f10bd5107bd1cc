package guard

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/store"
)

// Access control stands before the handlers: with an authorizer a guard looks at each request first. It refuses the
// request as a whole by giving the answer, or takes out of it what its sender may not touch and leaves to amend what to
// put into the answer about that. Handlers know nothing of it. Produce and Fetch, which have paths of their own, ask
// for themselves. The operations and codes are those of Kafka's KafkaApis and ControllerApis.

// Rule returns the answer that refuses a request, nil if its handler may go on with what is left of it.
type Rule func(g *Request) kmsg.Response

// Request is one request before its guard.
type Request struct {
	*api.Request
	s *Guard
}

// Check asks the guard of a request; nil: go on.
func (s *Guard) Check(r *api.Request, rule Rule) kmsg.Response {
	if resp := s.rejectReserved(r.Caller, r.Msg); resp != nil || s.authorizer == nil {
		return resp
	}
	// A route without a guard is a fault of this program: the call below costs the connection, and nobody gets in by it.
	return rule(&Request{Request: r, s: s})
}

// Anyone lets every request pass.
func Anyone(*Request) kmsg.Response { return nil }

// May asks the authorizer; a denial is counted and told in the log at debug level.
func (s *Guard) May(c api.Caller, op auth.Operation, kind auth.ResourceType, name string) bool {
	if s.authorizer == nil {
		return true
	}
	if kind == auth.TransactionalID && isReservedID(name) && (c.Reserved() || op != auth.Describe) {
		return !s.deniesReserved(c, op, name)
	}
	if s.authorizer.May(c.Who(), op, kind, name) {
		return true
	}
	s.Denied(c.Actor(), op, kind, name)
	return false
}

// Denied counts, logs and audits a denial.
func (s *Guard) Denied(by audit.Actor, op auth.Operation, kind auth.ResourceType, name string) {
	s.metrics.Denied(op)
	s.audit.Denied(by, op.String(), kind.String(), name)
	s.log.Debug("denied", "principal", by.Principal, "host", by.Host, "operation", op.String(), "resource", kind.String(),
		"name", api.Clip(name))
}

// MayTopic is May for a topic by the name it has; t is nil for one that does not exist, and what an id alone names is
// nobody's then.
func (s *Guard) MayTopic(c api.Caller, op auth.Operation, t *store.Topic, name string) bool {
	if t != nil {
		name = t.Name
		if owner.IsJournal(name, t.Config.Mirror) { // it holds records of all the mirror's topics
			return s.May(c, auth.ClusterAction, auth.Cluster, auth.ClusterName)
		}
	}
	return name == "" || s.May(c, op, auth.Topic, name)
}

func (g *Request) may(op auth.Operation, kind auth.ResourceType, name string) bool {
	return g.s.May(g.Caller, op, kind, name)
}

func (g *Request) topic(op auth.Operation, name string) bool { return g.may(op, auth.Topic, name) }
func (g *Request) group(op auth.Operation, name string) bool { return g.may(op, auth.Group, name) }
func (g *Request) txn(op auth.Operation, id string) bool     { return g.may(op, auth.TransactionalID, id) }
func (g *Request) cluster(op auth.Operation) bool            { return g.may(op, auth.Cluster, auth.ClusterName) }

// quietly is may without counting: what is left out of a list is no refusal.
func (g *Request) quietly(op auth.Operation, kind auth.ResourceType, name string) bool {
	return g.s.authorizer.May(g.Caller.Who(), op, kind, name)
}

// nameOf is the name of a topic that a request names by id in the versions that have ids; false: there is none.
func (g *Request) nameOf(ids bool, name string, id [16]byte) (string, bool) {
	if !ids {
		return name, true
	}
	if t := g.s.store.Catalog().ByID[id]; t != nil {
		return t.Name, true
	}
	return "", false
}

// split parts a list by whether each may be done. It makes a new list: the old one belongs to others, too.
func split[T any](all []T, may func(*T) bool) (yes, no []T) {
	for i := range all {
		if may(&all[i]) {
			yes = append(yes, all[i])
		} else {
			no = append(no, all[i])
		}
	}
	return yes, no
}

// hold parts a list by whether each may be done, gives what is left and has told put the rest into the answer.
func hold[T any, R kmsg.Response](g *Request, all []T, may func(*T) bool, told func(R, *T)) []T {
	yes, no := split(all, may)
	if len(no) > 0 {
		g.Amend(func(r kmsg.Response) {
			for i := range no {
				told(r.(R), &no[i])
			}
		})
	}
	return yes
}

// operations are those of all that the sender may do with a resource, as a bit field (KIP-430).
func (g *Request) operations(kind auth.ResourceType, name string) int32 {
	bits := int32(0)
	for _, op := range auth.Operations(kind) {
		if g.quietly(op, kind, name) {
			bits |= 1 << op
		}
	}
	return bits
}

// The refusals.
var (
	noTopic   = kerr.TopicAuthorizationFailed
	noGroup   = kerr.GroupAuthorizationFailed
	noCluster = kerr.ClusterAuthorizationFailed
	noTxn     = kerr.TransactionalIDAuthorizationFailed
)
