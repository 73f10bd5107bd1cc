package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/cluster/peer"
)

// errOtherCluster is a peer whose directory comes from another founding.
var errOtherCluster = errors.New("its data directory and this node's belong to different clusters; start the node " +
	"that differs from the others with its own directory, or with a new one")

// errAwaited ends the start of a new node that has found a listed node in a cluster which grows from one. The node then
// asks for its place there, so that a restored cluster needs no other settings than the one that was lost.
var errAwaited = errors.New("a listed node has begun a cluster, in which this node has no place yet")

// reply is what asking one other node gave.
type reply struct {
	node int32
	status
	err error
}

// action is what a node does next.
type action int

const (
	wait    action = iota
	prepare        // become ready
	found          // the first node alone: choose the cluster's name and its founders
	adopt          // start as one of the founders that a peer has named
	replace        // have a peer replace this node's etcd member
	run            // start the etcd member that the directory has
)

// step is a decision. from is the peers that the action rests on, and why is what wait waits for.
type step struct {
	action action
	from   []reply
	why    string
	absent []string // the part of why that says what is wrong with each other peer
	brief  string   // why, with only the ids of those peers
}

// conflict is the reason why the peer and this node can never be in one cluster, or nil.
func (r reply) conflict(own record) error {
	for _, known := range []error{peer.ErrSecret, peer.ErrList, peer.ErrNodeID, peer.ErrLevel} {
		if errors.Is(r.err, known) {
			return r.err
		}
	}
	if r.err == nil && (differ(own.Cluster, r.Cluster) || differ(own.clusterID, r.ClusterID)) {
		return errOtherCluster
	}
	if r.err == nil && own.Cluster == "" && r.Cluster != "" && !r.agrees(own.Nodes) {
		return fmt.Errorf("%w: its cluster is %s; give --join and --peer in place of --cluster", peer.ErrList, r.list())
	}
	return nil
}

// differ reports whether two names are both known and not the same.
func differ(a, b string) bool { return a != "" && b != "" && a != b }

// decide is the next step of the process called instance. Its error ends the start: this node is the one that is wrong.
// A conflict with a minority is the other side's to resolve.
func decide(own record, instance string, replies []reply) (step, error) {
	var conflicts, missing []string
	var up []reply
	roster := own.roster()
	addr := roster.Member(own.Node).Peer
	for _, r := range replies {
		who := fmt.Sprintf("node %d (%s)", r.node, roster.Member(r.node).Peer)
		switch err := r.conflict(own); {
		case errors.Is(r.err, peer.ErrRemoved):
			return step{}, removedError(own.Node)
		case own.superseded(r.record) != nil:
			return step{}, own.superseded(r.record)
		case r.err != nil && own.Cluster != "" && r.Cluster == own.Cluster && r.Node != r.node && r.Node != own.Node:
			missing = append(missing, fmt.Sprintf("%s has left its address to node %d", who, r.Node))
		case err != nil:
			conflicts = append(conflicts, fmt.Sprintf("%s: %v", who, err))
		case r.err != nil:
			missing = append(missing, who+" "+absence(r.err))
		case own.unused() && r.awaits(own.Node):
			return step{}, errAwaited
		case r.Seen != "" && r.Seen != instance:
			return step{}, fmt.Errorf("node id %d is used twice: %s finds another process at %s; give each node its "+
				"own position in the list with --node", own.Node, who, addr)
		case r.Seen == "":
			missing = append(missing, who+" cannot connect to this node at "+addr)
		default:
			up = append(up, r)
		}
	}

	if len(conflicts) > len(roster.Members)/2 {
		return step{}, fmt.Errorf("this node cannot join the cluster: %s", strings.Join(conflicts, "; "))
	}

	s := next(own, up)
	s.absent = slices.Concat(conflicts, missing)
	s.brief = s.why
	if ids := absentIDs(replies, up); s.why != "" && len(ids) > 0 {
		s.brief += fmt.Sprintf("; nodes %v are missing", ids)
	}
	s.why = strings.Join(append([]string{s.why}, s.absent...), "; ")
	return s, nil
}

// absentIDs returns the nodes that were asked and are not up.
func absentIDs(asked, up []reply) (ids []int32) {
	for _, r := range asked {
		if !responded(up, r.node) {
			ids = append(ids, r.node)
		}
	}
	return ids
}

func responded(up []reply, id int32) bool {
	return slices.ContainsFunc(up, func(r reply) bool { return r.node == id })
}

const orDetach = " (if that is lost for good, see `sekali cluster detach`; if it has moved, `sekali cluster move`)"

// next decides by the peers that are up and agree with this node.
func next(own record, up []reply) step {
	if own.runs() {
		why := "a majority of the nodes must be up with their data" + orDetach
		if i := slices.IndexFunc(up, reply.doubted); i >= 0 { // detaching would be needless
			why = fmt.Sprintf("node %d is up, but waits before it votes; its log says why", up[i].node)
		}
		return step{action: run, from: up, why: why}
	}

	joined := slices.DeleteFunc(slices.Clone(up), func(r reply) bool { return r.Cluster == "" })
	switch {
	case slices.ContainsFunc(joined, func(r reply) bool { return r.Cluster != joined[0].Cluster }):
		return step{why: "the other nodes belong to different clusters; start the one that is out of place on its " +
			"own directory"}
	case len(joined) > 0 && own.Phase == ready && slices.Contains(joined[0].Founders, own.Nonce):
		return step{action: adopt, from: joined}
	case len(joined) > 0:
		return step{action: replace, from: joined, why: "the cluster exists and this node has lost its place, which " +
			"only a majority with their data can give back" + orDetach}
	case own.Cluster != "":
		return step{why: "this node needs a new etcd member, which only a majority with their data can give" + orDetach}
	case !own.unused() || slices.ContainsFunc(up, func(r reply) bool { return !r.unused() }):
		return step{why: "a node has data of a cluster, but none that is up has its metadata; start the nodes " +
			"that have it" + orDetach}
	}

	switch {
	case len(up) < len(own.Nodes)-1:
		return step{why: "a new cluster is founded when all its nodes are up"}
	case own.Phase == blank:
		return step{action: prepare}
	case own.Node == own.roster().FirstID() && !slices.ContainsFunc(up, func(r reply) bool { return r.Phase != ready }):
		return step{action: found, from: up}
	}
	return step{} // it is another node's turn, and that one logs what holds it up
}
