package replica

import (
	"slices"
	"sync"
	"time"
)

// circleMin is the first pause between two resignations from a partition that this node is unable to lead.
const circleMin = 100 * time.Millisecond

// circleMax is the longest pause between the resignations from a partition whose ISR has only full disks.
const circleMax = 10 * time.Minute

// fullDisks is the nodes, this one too, that take no more records for lack of space.
type fullDisks struct {
	told    sync.Map // node id -> bool, as last passed to the manager's goroutine
	nodes   []int32
	resigns map[TP]*backoff // since nodes last changed
}

// DiskFull takes what a node's heartbeat says of its disk. Calls for one node must not overlap.
func (m *Manager) DiskFull(node int32, full bool) {
	if was, _ := m.full.told.Swap(node, full); (was == true) == full {
		return
	}

	m.call(func() {
		d := &m.full
		d.nodes = slices.DeleteFunc(d.nodes, func(id int32) bool { return id == node })
		if full {
			d.nodes = append(d.nodes, node)
		}

		d.resigns = map[TP]*backoff{}
		for tp, p := range m.partitions {
			m.touch(p)
			if p.troubled {
				m.assign(tp)
			}
		}
	})
}

// othersWithSpace counts the other ISR members whose disks are not known to be full.
func (m *Manager) othersWithSpace(p *partition) (n int) {
	for _, id := range p.key.ISR {
		if id != m.cfg.ID && !slices.Contains(m.full.nodes, id) {
			n++
		}
	}
	return n
}

// FollowersFull reports whether the leader has space for records, but too few of the ISR have. Records that it took
// would stay uncommitted, and hold up markers and retention.
func (l *Leader) FollowersFull() bool { return l.followersFull.Load() }

func (m *Manager) noteFollowersFull(p *partition) {
	full := len(m.full.nodes) > 0 && !slices.Contains(m.full.nodes, m.cfg.ID) &&
		1+m.othersWithSpace(p) < min(p.key.Floor, len(p.key.ISR))
	if shown := p.lead.shown; shown.FollowersFull() != full {
		shown.followersFull.Store(full)
	}
}

// circling reports whether a resignation has to wait. Where failed or full disks keep every copy from opening, the
// leadership would otherwise go round as fast as etcd writes.
func (m *Manager) circling(p *partition) bool {
	if !slices.Contains(m.full.nodes, m.cfg.ID) || m.othersWithSpace(p) > 0 {
		if !m.mayRetry(p, &p.unable) {
			return true
		}
		p.unable.fail(m.now, circleMin, troubleMin)
		return false
	}

	// When all disks of the ISR are full, no other leader is better, so the pauses are far longer.
	b := m.full.resigns[p.tp]
	if b == nil {
		b = new(backoff)
		m.full.resigns[p.tp] = b
	}

	if !m.mayRetry(p, b) {
		return true
	}
	b.fail(m.now, troubleMax, circleMax)
	return false
}
