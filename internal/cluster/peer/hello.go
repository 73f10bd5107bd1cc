package peer

import (
	"errors"
	"fmt"

	"sekali/internal/feature"
)

// Level is the protocol level of this program, and levelMin the lowest that it talks to. Added fields and messages
// need no new level.
const (
	Level    = 2
	levelMin = 2
	// guestLevelMin is what a guest sends for levelMin. It sends the id 0 too, and this tells it from node 0.
	guestLevelMin = 1
)

// Why a node cannot talk to another. The error that wraps one of these names the remedy.
var (
	ErrSecret   = errors.New("wrong cluster secret")
	ErrList     = errors.New("different cluster lists")
	ErrNodeID   = errors.New("wrong node id")
	ErrLevel    = errors.New("incompatible peer protocol")
	ErrRemoved  = errors.New("was removed from the cluster")
	ErrNotReady = errors.New("the node is not ready")
	ErrSilent   = errors.New("accepts connections but does not respond")
)

// mismatches are the errors that no retry mends.
var mismatches = []error{ErrSecret, ErrList, ErrNodeID, ErrLevel}

func mismatch(err error) error {
	for _, cause := range mismatches {
		if errors.Is(err, cause) {
			return cause
		}
	}
	return nil
}

// purpose is what a connection is dialed for.
type purpose int32

const (
	forLink purpose = iota + 1
	forHeartbeats
	forCall
	forProbe // only the hello
	forGuest // a call between processes that need not know each other
)

type verdict int32

const (
	accepted  verdict = iota + 1
	notReady          // also stands for every verdict that the dialer does not know
	rejected          // the hellos do not match, which the dialer sees for itself
	duplicate         // another process responds at the address of the dialer's id
	removed           // the dialer's id is no longer part of the cluster
)

// hello is the first frame in each direction.
type hello struct {
	level, levelMin int32
	from, to        int32
	incarnation     int64
	list            string
	cluster         string  // names the founding; empty before it
	purpose         purpose // of the dialer
	verdict         verdict // of the listener
}

func (*hello) kind() kind { return kindHello }

func (h *hello) fields(c *codec) {
	integer(c, 1, &h.level)
	integer(c, 2, &h.levelMin)
	integer(c, 3, &h.from)
	integer(c, 4, &h.to)
	integer(c, 5, &h.incarnation)
	c.text(6, &h.list)
	integer(c, 7, &h.purpose)
	integer(c, 8, &h.verdict)
	c.text(9, &h.cluster)
}

// fromGuest tells a guest, which sends no id, from node 0.
func (h *hello) fromGuest() bool { return h.from == 0 && h.levelMin == guestLevelMin }

// match holds the hello of the process at addr against this node's own.
func (h *hello) match(theirs *hello, addr string) error {
	const remedy = "give each node its own position in --cluster as --node"
	switch {
	case theirs.level < levelMin:
		return fmt.Errorf("%w: the node at %s runs a release before %s; %s",
			ErrLevel, addr, feature.OldestRelease, feature.UpgradeStep)
	case theirs.levelMin > h.level:
		return fmt.Errorf("%w: the node at %s speaks levels %d to %d, this node %d to %d; run the same sekali version "+
			"on both", ErrLevel, addr, theirs.levelMin, theirs.level, levelMin, h.level)
	case h.purpose == forGuest || theirs.purpose == forGuest || h.fromGuest() || theirs.fromGuest():
		// A guest has no id or list to compare.
	case differ(h.cluster, theirs.cluster) && h.purpose != forCall && theirs.purpose != forCall:
		return fmt.Errorf("%w: the node at %s belongs to another cluster; check the address, and that both nodes "+
			"were started with their own directories; keep both, since each may hold the only copy of its records",
			ErrList, addr)
	case theirs.list != h.list && h.listMatters(theirs):
		return fmt.Errorf("%w: the node at %s has %q, this node has %q; give every node the same --cluster, in the "+
			"same order", ErrList, addr, theirs.list, h.list)
	case theirs.incarnation == h.incarnation:
		return fmt.Errorf("%w: the address %s of another node leads to this one; list each node once in --cluster, "+
			"and %s", ErrNodeID, addr, remedy)
	case theirs.from == h.from:
		return fmt.Errorf("%w: id %d is used twice, here and by the node at %s; %s", ErrNodeID, h.from, addr, remedy)
	case theirs.from != h.to:
		return fmt.Errorf("%w: the node at %s runs as node %d, but that is the address of node %d; %s",
			ErrNodeID, addr, theirs.from, h.to, remedy)
	case theirs.to != h.from:
		return fmt.Errorf("%w: this node runs as node %d, but node %d reaches it at the address of node %d; %s",
			ErrNodeID, h.from, theirs.from, theirs.to, remedy)
	}
	return nil
}

// listMatters reports whether different lists are a mismatch. A cluster may have changed since its founding,
// so its lists only explain why a node that is not in it yet finds the wrong ids.
func (h *hello) listMatters(theirs *hello) bool {
	crossed := theirs.from != h.to || theirs.to != h.from
	bothNew := h.cluster == "" && theirs.cluster == ""
	eitherNew := h.cluster == "" || theirs.cluster == ""
	return bothNew || (crossed && eitherNew)
}

// differ reports whether two names are both known and not the same.
func differ(a, b string) bool { return a != "" && b != "" && a != b }

// noSecretError is ErrSecret on a node that was given none.
type noSecretError struct{ addr string }

func (e noSecretError) Error() string {
	return "no cluster secret was given to this node, but the one at " + e.addr + " has one; give every node the " +
		"same SEKALI_CLUSTER_SECRET or --cluster-secret-file"
}

func (noSecretError) Unwrap() error { return ErrSecret }

func (k *Keys) secretError(addr string) error {
	if k.public {
		return noSecretError{addr}
	}
	return fmt.Errorf("%w: this node and the one at %s have different secrets; give every node the same "+
		"SEKALI_CLUSTER_SECRET or --cluster-secret-file", ErrSecret, addr)
}

func duplicateError(id int32, addr string) error {
	return fmt.Errorf("%w: id %d is used twice: another process runs as that node at %s; stop one of the two, or "+
		"give it its own position in --cluster as --node", ErrNodeID, id, addr)
}

// call is the request or the response of TCP.Call.
type call struct{ body string }

func (*call) kind() kind { return kindCall }

func (m *call) fields(c *codec) { c.text(1, &m.body) }
