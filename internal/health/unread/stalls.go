package unread

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/health/diagnosis"
)

// whileFailing is the done of a queue whose jobs fail. Its markers and dead letters count as done, but are no progress.
const whileFailing = -1

// standstill is a state in which a group or a queue has stayed since some time. Any goroutine may use it.
type standstill struct {
	in    partitionKey
	done  int64         // as in GroupBacklog
	since time.Duration // monotonic

	// unwatched is set if the record has waited long, and the node has not seen the group move to it. That is so after a
	// restart or a failover, and when a queue's jobs begin or cease to fail. The group may stand still, or catch up.
	unwatched bool

	verdict atomic.Pointer[diagnosis.Diagnosis] // the latest
}

// isAt also holds while it is unknown whether the record still waits, since that is no progress.
func (s *standstill) isAt(b *GroupBacklog) bool {
	return s != nil && (b.waited > 0 || b.isUndecided()) && s.in == b.in.key() && s.done == b.done
}

// standing has the two ways in which a group can stand still. Each may be nil.
type standing struct {
	stall *standstill // at its oldest waiting record, or where the node cannot tell whether one waits

	// doubt is the lack of an offset in some partition with records. That is all that shows of a worker which fails at
	// a record that is older than its group.
	doubt *standstill
}

// standstills has the standing of each group and queue that has one.
type standstills struct {
	mu sync.Mutex
	of map[string]standing
}

// follow takes in a measurement of one group.
func (m *standstills) follow(id string, parts []GroupBacklog, now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()

	next := m.of[id]
	next.stall = nextStall(next.stall, parts, now)
	if !slices.ContainsFunc(parts, func(b GroupBacklog) bool { return b.isDoubtful() }) {
		next.doubt = nil
	} else if next.doubt == nil {
		next.doubt = &standstill{since: now}
	}

	if next == (standing{}) {
		delete(m.of, id)
	} else {
		m.of[id] = next
	}
}

// nextStall stays with a record for as long as that waits, since the ages of two records that came together may change
// places. An undecided partition counts only while no record is known to wait.
func nextStall(known *standstill, parts []GroupBacklog, now time.Duration) *standstill {
	var oldest, same *GroupBacklog
	for i := range parts {
		b := &parts[i]
		if known.isAt(b) {
			same = b
		}
		if (b.waited > 0 || b.isUndecided()) && (oldest == nil || b.waited > oldest.waited) {
			oldest = b
		}
	}

	switch {
	case oldest == nil:
		return nil
	case same != nil && (same.waited > 0 || oldest.waited == 0):
		return known
	}

	moved := known != nil && known.done != whileFailing && oldest.done != whileFailing
	unwatched := !moved && oldest.waited >= diagnosis.StallAfter
	return &standstill{in: oldest.in.key(), done: oldest.done, since: now, unwatched: unwatched}
}

func (m *standstills) get(id string) standing {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of[id]
}

func (m *standstills) keepOnly(ids map[string]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.of, func(id string, _ standing) bool { return !ids[id] })
}

// isDoubtful reports whether the partition has or had records of which it is unknown whether the group owes them.
func (b *GroupBacklog) isDoubtful() bool { return b.unplaced || b.MayHaveLost }

// isUndecided reports whether the node has yet to find out if a record waits, from a leader or by a search.
func (b *GroupBacklog) isUndecided() bool {
	return b.Unknown && b.waited == 0 && !b.isDoubtful() && !b.Beyond
}
