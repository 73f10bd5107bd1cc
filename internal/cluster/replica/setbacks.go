package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
)

const (
	// doubtAfter is how many failures of a copy cast doubt on its source.
	doubtAfter = 2
	// selfRepairWait is the time that a doubted leader gets to find and repair its fault before it hands over.
	selfRepairWait = 10 * time.Second
	// The pauses between its handovers grow to handOverMax, so that the lead does not circle if the fault is the
	// follower's. That is less than the default interval at which the controller restores a preferred leader.
	handOverMax = 4 * time.Minute
	// failureMemory is well above the longest pause between two attempts, so an older failure has been overcome.
	failureMemory = time.Minute
)

var errInvalid = errors.New("that node finds what it receives invalid, and its log says why")

// Setback is a follower outside the ISR whose copy from this node keeps starting again.
type Setback struct {
	Partition string
	Node      int32
	Cause     error // of the latest failure; nil: retention overtakes the copy
}

type followerKey struct {
	tp   TP
	node int32
}

// attempts is what a node remembers of copying to a follower until that is in sync. It outlasts leader epochs, since a
// follower that starts again raises the epoch.
type attempts struct {
	partition string

	failures    int // in a row
	cause       error
	first, last time.Duration // of those failures
	handOver    backoff

	imageEnd  int64 // of the latest image that was sent whole; 0: none
	overtaken bool  // the log no longer had that offset when the follower asked for another image
}

func (m *Manager) updateAttempts(p *partition, node int32, change func(*attempts)) {
	stored, _ := m.copies.attempts.Load(followerKey{p.tp, node})
	a, _ := stored.(attempts)
	a.partition = p.place.String()
	change(&a)
	m.copies.attempts.Store(followerKey{p.tp, node}, a)
}

// forgetAttempts drops the attempts for followers that need no copy any more, or all attempts of a partition.
func (m *Manager) forgetAttempts(p *partition, all bool) {
	for _, k := range m.links {
		if all || p.key.InISR(k.id) || !p.key.HasReplica(k.id) {
			m.copies.attempts.Delete(followerKey{p.tp, k.id})
		}
	}
}

// copyFailed counts a failure for which this node's files may be to blame. If it repeats, the log is verified anew,
// which has any damage healed. If that does not help, another in-sync replica becomes the leader and so the source.
// This copy stays in the ISR, because nothing is proven against it and the partition is a copy short already.
func (m *Manager) copyFailed(p *partition, node int32, cause error) {
	if p.lead == nil || p.key.InISR(node) || p.log.Damaged() { // known damage has its own remedy and finding
		return
	}

	now := m.cfg.Clock.Mono()
	m.updateAttempts(p, node, func(a *attempts) {
		if a.failures == 0 || now-a.last > failureMemory {
			a.failures, a.first = 0, now
		}
		a.failures++
		a.cause, a.last = cause, now

		switch {
		case a.failures == doubtAfter:
			m.running.Go(p.log.VerifyAnew)
		case now-a.first >= selfRepairWait && now >= a.handOver.until && len(p.key.ISR) > 1:
			a.handOver.fail(now, selfRepairWait, handOverMax)
			m.resignFrom(p, cluster.Renew, "a follower cannot copy its log: "+cause.Error())
		}
	})
}

// blameLeader ends a session whose content this node could not use.
func (m *Manager) blameLeader(p *partition, leader, epoch int32, session int64) {
	m.link(leader).reject(p.tp, epoch, session, peer.Invalid)
}

func (m *Manager) onBlame(k *link, refusals []peer.Refused) {
	for _, r := range refusals {
		if p := m.partitions[r.TP]; p != nil && r.Reason == peer.Invalid {
			m.copyFailed(p, k.id, errInvalid)
		}
	}
}

// Setbacks lists the followers whose copies keep starting again, by partition and node. It does not wait for the
// manager's goroutine.
func (m *Manager) Setbacks() (out []Setback) {
	v, now := m.cfg.View(), m.cfg.Clock.Mono()
	for key, value := range m.copies.attempts.Range {
		to, a := key.(followerKey), value.(attempts)
		switch p := v.Partition(to.tp); {
		case p == nil || p.Leader != m.cfg.ID || !v.Live(to.node):
		case a.failures >= doubtAfter && now-a.last <= failureMemory:
			out = append(out, Setback{a.partition, to.node, a.cause})
		case a.overtaken:
			out = append(out, Setback{a.partition, to.node, nil})
		}
	}

	slices.SortFunc(out, func(a, b Setback) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Node, b.Node))
	})
	return out
}
