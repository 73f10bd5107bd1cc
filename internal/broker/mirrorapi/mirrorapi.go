// Package mirrorapi stands before the handlers of the requests that a mirror tags. On the target it admits only the
// mirror's newest generation. On the source it holds decisions back while the mirror reads the ends of the logs.
package mirrorapi

import (
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/guard"
	"sekali/internal/broker/topology"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/store"
)

// Handlers wraps the handlers of one node. Any goroutine may call it.
type Handlers struct {
	node  *api.Node
	guard *guard.Guard
	holds holds

	// commits is held from the test of an OffsetCommit's generation until its group has it in the queue, so that it
	// cannot overtake the commit of a newer generation.
	commits sync.Mutex
}

// New returns the handlers of a node, and makes it report the topics that mirrors have left behind.
func New(n *api.Node, g *guard.Guard) *Handlers {
	n.Core.Watchers.Add(func() []status.Finding { return findings(n.Store.Catalog()) })
	return &Handlers{node: n, guard: g, holds: holds{node: n}}
}

// Wrap returns the handler for a kind of request. Requests without a mirror's tag go straight to next.
func (s *Handlers) Wrap(key kmsg.Key, next api.Handler) api.Handler {
	if key == kmsg.ListOffsets {
		return func(r *api.Request) kmsg.Response { return s.listOffsets(r, next) }
	}
	if fronttag.OwnerTags(key.Request()) == nil {
		return next
	}

	return func(r *api.Request) kmsg.Response {
		sender, tagged := fronttag.OwnerOf(fronttag.OwnerTags(r.Msg))
		switch {
		case !tagged:
			return next(r)
		case key == kmsg.Metadata:
			return s.metadata(r, next)
		case key == kmsg.EndTxn:
			return s.change(r, sender, s.inherit)
		}
		return s.change(r, sender, next)
	}
}

func reject(r *api.Request, no *api.Refused) kmsg.Response {
	resp := r.Msg.ResponseKind()
	fronttag.Admission{Code: no.Code, Message: no.Why}.Attach(fronttag.OwnerTags(resp))
	return resp
}

func markAdmitted(resp kmsg.Response) { fronttag.Admission{}.Attach(fronttag.OwnerTags(resp)) }

// catchUp brings a cluster node's metadata up to date, and tests that every node knows mirrors.
func (s *Handlers) catchUp() *api.Refused {
	core := s.node.Core
	if s.node.Topology.View() == nil {
		return nil
	}
	if !core.CatchUp(core.Timeout()) {
		return api.RefuseErr(store.ErrNoQuorum)
	}

	founders := len(s.node.Config.Cluster.Nodes)
	if !core.Await(topology.CatchUpPatient, func(v *cluster.View) bool { return v.Level() > 0 && !v.LevelDue(founders) }) {
		return api.Refuse(kerr.RequestTimedOut, "the cluster has not settled its feature level; start all of its nodes")
	}
	if level := core.View().Level(); level < cluster.LevelMirror {
		return api.Refuse(kerr.UnsupportedVersion, fmt.Sprintf("it is at feature level %d, and a mirror needs %d; "+
			"upgrade every node, and see sekali cluster status", level, cluster.LevelMirror))
	}
	return nil
}

// metadata adds each topic's owner to a response that shows every change made before the request.
func (s *Handlers) metadata(r *api.Request, next api.Handler) kmsg.Response {
	no := s.catchUp()
	resp := next(r).(*kmsg.MetadataResponse)
	if no != nil { // without brokers in the response the client would close its other connections
		fronttag.Admission{Code: no.Code, Message: no.Why}.Attach(&resp.UnknownTags)
		return resp
	}

	for i := range resp.Topics {
		if t := s.node.Store.Catalog().ByID[resp.Topics[i].TopicID]; t != nil && t.Config.Mirror != "" {
			fronttag.AttachOwner(&resp.Topics[i].UnknownTags, t.Config.Mirror)
		}
	}
	if mirror, asked := fronttag.TakeoverOf(fronttag.OwnerTags(r.Msg)); asked &&
		s.guard.May(r.Caller, auth.ClusterAction, auth.Cluster, auth.ClusterName) {
		s.obstruction(mirror).Attach(&resp.UnknownTags)
	}
	markAdmitted(resp)
	return resp
}

// change runs a request unless the journal of its sender belongs to a newer generation (M2).
func (s *Handlers) change(r *api.Request, text string, next api.Handler) kmsg.Response {
	sender, _ := owner.Parse(text)
	if !s.guard.May(r.Caller, auth.ClusterAction, auth.Cluster, auth.ClusterName) {
		return reject(r, api.Refuse(kerr.ClusterAuthorizationFailed, "a mirror needs ClusterAction on the target cluster"))
	}
	if sender.Name == "" {
		return reject(r, api.Refuse(kerr.InvalidRequest, "the mirror must be named as NAME/GENERATION"))
	}
	if no := s.catchUp(); no != nil {
		return reject(r, no)
	}

	// A commit of offsets or a move of a queue must not overtake that of a newer generation: see Handlers.commits.
	if req, ok := r.Msg.(*kmsg.OffsetCommitRequest); ok || movesQueue(r.Msg) {
		s.commits.Lock()
		defer s.commits.Unlock()
		if ok && deletesOffsets(req) {
			next = s.deleteOffsets
		}
	}
	if no := s.checkGeneration(r, sender); no != nil {
		return reject(r, no)
	}

	r.Mirror = text
	r.Amend(markAdmitted)
	return next(r)
}

func movesQueue(req kmsg.Request) bool {
	key := kmsg.Key(req.Key())
	return key == kmsg.AlterShareGroupOffsets || key == kmsg.DeleteShareGroupOffsets
}

// checkGeneration compares the sender with the owner of its journal. Without a journal, which may have been deleted
// after a takeover, it admits only the requests that also compare the owner of each topic.
func (s *Handlers) checkGeneration(r *api.Request, sender owner.Owner) *api.Refused {
	journal := s.node.Store.Catalog().ByName[owner.JournalPrefix+sender.Name]
	if journal != nil && journal.Config.Mirror != "" {
		if newest, _ := owner.Parse(journal.Config.Mirror); newest.Generation > sender.Generation {
			return api.Refuse(kerr.ProducerFenced, fmt.Sprintf("the mirror has passed to generation %d", newest.Generation))
		}
		return nil
	}

	switch r.Msg.(type) {
	case *kmsg.OffsetCommitRequest, *kmsg.AlterShareGroupOffsetsRequest, *kmsg.DeleteShareGroupOffsetsRequest,
		*kmsg.CreateACLsRequest, *kmsg.DeleteACLsRequest, *kmsg.EndTxnRequest, *kmsg.TxnOffsetCommitRequest:
		return api.Refuse(kerr.ProducerFenced, "the mirror has no journal")
	}
	return nil
}
