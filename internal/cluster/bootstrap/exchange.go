package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/cluster/metacheck"
	"sekali/internal/cluster/peer"
	"sekali/meta"
)

const (
	// callTimeout bounds one question, and the call back that it causes.
	callTimeout = 3 * time.Second
	// replaceTimeout bounds the wait for a quorum, and then the replacement.
	replaceTimeout = 2 * time.Second
)

// request asks a node for its status.
type request struct {
	// Instance, if set, asks the node to call the sender's listed address and report whom it finds there.
	Instance string `json:"instance,omitempty"`
	// Member, if set, asks it to make that the sender's etcd member in Cluster.
	Member  uint64 `json:"member,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	// ClusterID is that of the sender's data, if it has any.
	ClusterID string `json:"cluster_id,omitempty"`
	// Enroll, if set, is the address of a sender that asks for a place in the roster: that of Node, if that is set.
	Enroll string `json:"enroll,omitempty"`
	Node   *int32 `json:"node,omitempty"`
	// Claim, if set, is the new address of a node of Cluster.
	Claim *claim `json:"claim,omitempty"`
	// Greeting, if set, is from a node that looks for another cluster at this address.
	Greeting *greeting `json:"greeting,omitempty"`
}

// status is the response to every request.
type status struct {
	record
	Instance string `json:"instance"`       // random for each process
	Level    int    `json:"level"`          // the highest feature level of its program; 0 from 0.8.0 and earlier
	Seen     string `json:"seen,omitempty"` // the instance at the sender's address
	Replaced bool   `json:"replaced,omitempty"`
	// Etcd, with Replaced, has the addresses of etcd's members by node.
	Etcd map[int32]string `json:"etcd,omitempty"`
	// Applied is the revision of its etcd member, provided that this knows a leader.
	Applied *meta.Rev `json:"applied,omitempty"`
	Leader  int32     `json:"leader,omitempty"`
	// Position is that of its etcd member, which is Running or about to start. See Config for Doubted.
	Position *metacheck.Position `json:"position,omitempty"`
	Running  bool                `json:"running,omitempty"`
	Doubted  *bool               `json:"doubted,omitempty"` // nil once it runs

	// A request to enroll gets an id, or the reason why it never will, or why not yet.
	Enrolled *int32 `json:"enrolled,omitempty"`
	Rejected string `json:"rejected,omitempty"`
	Pending  string `json:"pending,omitempty"`
	Granted  bool   `json:"granted,omitempty"` // a claim gets this in place of an id

	ClusterID string `json:"cluster_id,omitempty"` // of the node's data, if it has any
}

// doubted reports whether the node's etcd member has yet to start, on a disk that may have lost writes.
func (r reply) doubted() bool { return r.Position != nil && r.Doubted != nil && *r.Doubted }

func (m *Member) call(ctx context.Context, to int32, r request, timeout time.Duration) reply {
	got := exchange(ctx, m.Net.Call, to, r, timeout)
	got.node = to
	return got
}

// exchange sends a request to a node by id or by address.
func exchange[To any](
	ctx context.Context, send func(context.Context, To, []byte) ([]byte, error), to To, r request, timeout time.Duration,
) (got reply) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	text, err := json.Marshal(r)
	if err == nil {
		text, err = send(ctx, to, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &got.status)
	}
	got.err = err
	return got
}

// survey asks all other nodes at once, and follows the moves that they know of.
func (m *Member) survey(ctx context.Context, timeout time.Duration) []reply {
	asked := m.Roster()
	replies := m.askAll(ctx, request{Instance: m.instance}, timeout)
	for i, r := range replies {
		if errors.Is(r.err, peer.ErrNodeID) { // its list of nodes may explain that, and a guest is shown it
			replies[i].record = exchange(ctx, m.Net.CallAt, asked.Member(r.node).Peer, request{}, callTimeout).record
		}
		if errors.Is(r.err, peer.ErrNotReady) && m.record.Load().unused() { // a node that it does not list gets that too
			guest := exchange(ctx, m.Net.CallAt, asked.Member(r.node).Peer, request{}, callTimeout)
			if guest.err == nil && guest.awaits(m.NodeID) {
				replies[i] = reply{node: r.node, status: guest.status}
				continue
			}
		}
		m.learn(replies[i].record, false)
	}
	return replies
}

func (m *Member) askAll(ctx context.Context, r request, timeout time.Duration) []reply {
	others := slices.DeleteFunc(m.Roster().IDs(), func(id int32) bool { return id == m.NodeID })
	replies := make([]reply, len(others))
	var calls sync.WaitGroup
	for i, to := range others {
		calls.Go(func() { replies[i] = m.call(ctx, to, r, timeout) })
	}
	calls.Wait()
	return replies
}

// respond serves the other nodes for as long as this one runs.
func (m *Member) respond(ctx context.Context, from int32, text []byte) []byte {
	var r request
	if json.Unmarshal(text, &r) != nil {
		return nil
	}
	m.absences.called(from)

	out := status{Instance: m.instance, Level: cluster.Level, ClusterID: m.clusterID()}
	switch {
	case r.Greeting != nil:
		m.greeted(r.Greeting)
	case r.Claim != nil:
		m.claimFor(ctx, r, &out)
	case r.Enroll != "":
		m.enrollFor(ctx, r, &out)
	case r.Member != 0:
		var err error
		out.Etcd, err = m.replaceFor(ctx, from, r)
		out.Replaced = err == nil
		if err != nil {
			m.log.Debug("etcd member not replaced", "node", from, "err", err)
		}
	case r.Instance != "":
		out.Seen = m.call(ctx, from, request{}, callTimeout/2).Instance
	}

	if etcd := m.etcd.Load(); etcd != nil && etcd.Leader() >= 0 {
		_, rev := etcd.Cached()
		out.Applied, out.Leader = &rev, etcd.Leader()
	}
	out.record = *m.record.Load()
	out.SecretFile = ""
	if etcd := m.etcd.Load(); etcd != nil {
		out.Position, out.Running = new(etcd.Position()), true
	} else if out.Phase == member && m.files != nil {
		out.Position, out.Doubted = &m.files.Position, new(m.doubted)
	}

	text, _ = json.Marshal(out) // strings and numbers
	return text
}

// replaceFor gives a node a new etcd member if the process that asks is the one at that node's address, and returns
// the addresses of all. It looks only once it has a quorum, so that a request does not outlive its sender by long.
func (m *Member) replaceFor(ctx context.Context, from int32, r request) (map[int32]string, error) {
	etcd := m.etcd.Load()
	if etcd == nil || !etcd.Verified() || r.Cluster != m.record.Load().Cluster {
		return nil, errors.New("this node runs no verified member of that cluster")
	}
	if r.ClusterID != "" && r.ClusterID != m.clusterID() {
		return nil, errors.New("the sender's data is not known to be of this cluster")
	}

	quorum, cancel := context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	roster, _, err := m.currentRoster(quorum)
	if err != nil {
		return nil, fmt.Errorf("no quorum: %w", err)
	}
	if at := m.call(ctx, from, request{}, callTimeout/2); at.err != nil || at.Instance != r.Instance {
		return nil, errors.Join(errors.New("the sender was not found at its address"), at.err)
	}

	ctx, cancel = context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	addr := roster.Member(from).Peer
	if _, err := m.place(ctx, request{Enroll: addr, Node: &from}); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(etcd.Misplaced(), func(e etcdmeta.Member) bool { return e.Node != from }) {
		return nil, errors.New("etcd has not stored the new address of every node")
	}

	members, err := etcd.Admit(ctx, from, etcdAddr(addr), r.Member)
	if err != nil {
		return nil, err
	}
	m.log.Info("a node has a new etcd member", "node", from)

	addrs := map[int32]string{}
	for _, e := range members {
		addrs[e.Node] = e.Addr
	}
	return addrs, nil
}
