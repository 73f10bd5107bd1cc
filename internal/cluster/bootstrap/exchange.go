package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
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
}

// status is the response to every request.
type status struct {
	record
	Instance string `json:"instance"`       // random for each process
	Seen     string `json:"seen,omitempty"` // the instance at the sender's address
	Replaced bool   `json:"replaced,omitempty"`

	ClusterID string `json:"cluster_id,omitempty"` // of the node's data, if it has any
}

func (m *Member) call(ctx context.Context, to int32, r request, timeout time.Duration) reply {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	got := reply{node: to}
	text, err := json.Marshal(r)
	if err == nil {
		text, err = m.Net.Call(ctx, to, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &got.status)
	}
	got.err = err
	return got
}

// survey asks all other nodes at once.
func (m *Member) survey(ctx context.Context, timeout time.Duration) []reply {
	replies := make([]reply, len(m.Nodes)-1)
	var calls sync.WaitGroup
	for i := range replies {
		to := int32(i + 1)
		if to >= m.NodeID {
			to++
		}
		calls.Go(func() { replies[i] = m.call(ctx, to, request{Instance: m.instance}, timeout) })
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
	out := status{Instance: m.instance, ClusterID: m.clusterID()}
	if r.Member != 0 {
		err := m.replaceFor(ctx, from, r)
		if out.Replaced = err == nil; err != nil {
			m.log.Debug("etcd member not replaced", "node", from, "err", err)
		}
	} else if r.Instance != "" {
		out.Seen = m.call(ctx, from, request{}, callTimeout/2).Instance
	}
	out.record = *m.record.Load()
	text, _ = json.Marshal(out) // strings and numbers
	return text
}

// replaceFor replaces a node's etcd member if the process that asks is the one at that node's address. It looks only
// once it has a quorum, so that a request does not outlive its sender by long.
func (m *Member) replaceFor(ctx context.Context, from int32, r request) error {
	etcd := m.etcd.Load()
	if etcd == nil || r.Cluster != m.record.Load().Cluster {
		return errors.New("this node runs no member of that cluster")
	}
	if r.ClusterID != "" && r.ClusterID != m.clusterID() {
		return errors.New("the sender's data is not known to be of this cluster")
	}
	quorum, cancel := context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	if _, err := etcd.Barrier(quorum); err != nil {
		return fmt.Errorf("no quorum: %w", err)
	}
	if at := m.call(ctx, from, request{}, callTimeout/2); at.err != nil || at.Instance != r.Instance {
		return errors.Join(errors.New("the sender was not found at its address"), at.err)
	}
	ctx, cancel = context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	if err := etcd.Replace(ctx, from, r.Member); err != nil {
		return err
	}
	m.log.Info("replaced the etcd member of a node that has lost it", "node", from)
	return nil
}
