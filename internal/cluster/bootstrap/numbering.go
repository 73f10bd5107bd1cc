package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
)

// The founders are numbered from 1, or from 0 if their list says so. Only a founder can be node 0, so a cluster that
// release 0.3.0 may be part of never has one.

var errNoNodeZero = errors.New("--node (node.id) counts from 1 in this cluster, which was founded without a node 0; " +
	"give another id, or none. `sekali cluster init` makes a single node 0 into node 1")

// FromZero reports whether a list for ParseNodes is numbered from 0.
func FromZero(list string) bool { return strings.HasPrefix(strings.TrimSpace(list), "0@") }

// WithIDs returns the entries of a list that is numbered from first. One that is numbered from 1 needs no ids.
func WithIDs(nodes []string, first int32) []string {
	if first != 0 {
		return nodes
	}
	entries := make([]string, len(nodes))
	for id, addr := range nodes {
		entries[id] = fmt.Sprint(id, "@", addr)
	}
	return entries
}

// cutIDs removes ID@ from all entries of a list, if the first has it.
func cutIDs(entries []string) error {
	id, _, numbered := strings.Cut(strings.TrimSpace(entries[0]), "@")
	if !numbered || strings.Trim(id, "0123456789") != "" {
		return nil
	}

	first := int(Config{FromZero: id == "0"}.firstID())
	for i, entry := range entries {
		var ok bool
		entries[i], ok = strings.CutPrefix(strings.TrimSpace(entry), fmt.Sprint(first+i, "@"))
		if !ok {
			return fmt.Errorf("%.100q: the ids must count up from 0 or 1, as in 0@HOST,1@HOST,2@HOST", entry)
		}
	}
	return nil
}

func (c Config) firstID() int32 {
	if c.FromZero {
		return 0
	}
	return 1
}

func (c Config) checkID() error {
	switch first := c.firstID(); {
	case len(c.Nodes) == 0 || c.NodeID == cluster.NoNode:
	case c.NodeID < first:
		return fmt.Errorf("--node (node.id) counts from 1 in this list; for ids from 0, give every node --cluster %s",
			strings.Join(WithIDs(c.Nodes, 0), ","))
	case int(c.NodeID-first) >= len(c.Nodes):
		return fmt.Errorf("node id %d is not in the cluster: --node (node.id) is the position in --cluster, %d to %d",
			c.NodeID, first, int(first)+len(c.Nodes)-1)
	}
	return nil
}

// number sets NodeID as far as the Config and the record tell it, and returns the id of the first founder.
//
// Release 0.3.0 made Kafka's voters 0, 1 and 2 into nodes 1, 2 and 3. Such a cluster keeps its ids under the same
// settings, even on an emptied node, so a list from 0 gives way to what the directory or the other nodes know.
func (m *Member) number(ctx context.Context, r record, here machine, keys *peer.Keys) (first int32, err error) {
	c := m.cfg
	first = c.firstID()
	sameListFromZero := c.FromZero && slices.Equal(r.Nodes, c.Nodes)
	settled := r.Cluster != "" || sameListFromZero
	if settled {
		first = r.roster().FirstID()
	}

	m.NodeID = c.NodeID
	if m.NodeID == cluster.NoNode && len(c.Nodes) > 0 {
		m.NodeID, err = here.locate(ctx, c.Nodes, first, c.ClientAddr)
		if err != nil && r.Cluster == "" {
			return 0, err
		}
	} else if c.FromZero {
		m.NodeID += first
	}

	switch {
	case c.FromZero && !settled:
		first, err = m.findFirstID(ctx, here, keys)
		m.NodeID += first
		return first, err
	case m.NodeID == cluster.NoNode && r.roster().Has(r.Node):
		m.NodeID = r.Node
	case m.NodeID == 0 && settled && first != 0:
		return 0, errNoNodeZero
	case r.Cluster != "" && r.Node != m.NodeID:
		return 0, otherNodeError(c.Store.Dir, r.Node, m.NodeID)
	}
	return first, nil
}

// findFirstID learns how the cluster is numbered from the directory's data, or else from the other listed nodes.
// Meanwhile the node is a guest, since its id in the list may be that of another node.
func (m *Member) findFirstID(ctx context.Context, here machine, keys *peer.Keys) (int32, error) {
	// The data of a node that release 0.3.0 has numbered has an id one above its position in the list.
	if ids := m.identities(); len(ids) > 0 && ids[0].NodeID == m.NodeID+1 {
		return 1, nil
	} else if len(ids) > 0 {
		return 0, nil
	}

	guest, err := m.listenAsGuest(here.bindAddr(ctx, m.cfg.Nodes[m.NodeID]), keys)
	if err != nil {
		return 0, err
	}
	defer func() { _ = guest.Close() }() // the next Listen reports a port that stays busy

	others := slices.Delete(slices.Clone(m.cfg.Nodes), int(m.NodeID), int(m.NodeID)+1)
	for pause := pollMin; ; pause = min(2*pause, pollMax) {
		replies := make([]reply, len(others))
		var calls sync.WaitGroup
		for i, addr := range others {
			calls.Go(func() { replies[i] = exchange(ctx, guest.CallAt, addr, request{}, callTimeout) })
		}
		calls.Wait()

		first, waits, err := agreeOnFirstID(others, replies)
		if len(waits) == 0 {
			return first, err
		}
		const reason = "a new cluster is founded when all its nodes are up"
		m.reportWait(reason, reason+"; "+strings.Join(waits, "; "))
		if !clock.SleepUnless(m.clock, pause, ctx.Done()) {
			return 0, ctx.Err()
		}
	}
}

// agreeOnFirstID follows any node whose directory has an id. If none has, all must be up and willing to count from 0.
func agreeOnFirstID(addrs []string, replies []reply) (first int32, waits []string, _ error) {
	var conflicts []string
	for i, r := range replies {
		switch roster := r.roster(); {
		case errors.Is(r.err, peer.ErrSecret), errors.Is(r.err, peer.ErrLevel):
			conflicts = append(conflicts, r.err.Error())
		case r.err != nil:
			waits = append(waits, addrs[i]+" "+absence(r.err))
		case !roster.Has(r.Node): // a guest, like this node
		case r.Phase != blank:
			return roster.FirstID(), nil, nil
		case roster.FirstID() != 0:
			waits = append(waits, addrs[i]+" numbers the nodes from 1, and this node from 0; give both the same list")
		}
	}

	if len(conflicts) > (len(replies)+1)/2 {
		return 0, nil, fmt.Errorf("this node cannot join the cluster: %s", strings.Join(conflicts, "; "))
	}
	return 0, append(conflicts, waits...), nil
}
