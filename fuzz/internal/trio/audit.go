package trio

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/segment"
)

// floor is the size below which an ISR commits nothing.
const floor = 2

// serving returns the process of a machine if its node is open; under world.mu.
func (m *machine) serving() *process {
	if p := m.proc; p.node != nil && !p.dead() {
		return p
	}
	return nil
}

// log returns a machine's replica, or why it cannot be looked at; under world.mu.
func (m *machine) log(tp cluster.TP) (*plog.Log, error) {
	p := m.serving()
	if p == nil {
		return nil, errors.New("the node is down")
	}
	l, err := p.node.Store().Partition(storeTP(tp))
	if err == nil {
		err = l.Err()
	}
	return l, err
}

// audit compares all replicas with the history and the true metadata. The nodes must be at rest.
func (w *world) audit() {
	w.mu.Lock()
	defer w.mu.Unlock()
	truth := w.views[len(w.views)-1]
	for _, m := range w.machines {
		m.replaced = m.blank || m.restored
		p := m.serving()
		if p == nil {
			continue
		}
		if n := truth.Node(m.id); n != nil && n.Live && n.Incarnation == p.incarnation {
			m.blank = false
			m.noteProven(truth)
		}
		if p.node.Replicas().Stats().TruncationsRejected > 0 {
			w.failf("node %d was asked to truncate below its high watermark", m.id)
		}
		w.auditView(p)
	}
	for key := range truth.Partitions() {
		h := w.histories[key.TP]
		h.auditLogs(key)
		h.auditISR(key)
	}
	w.auditIDs(truth)
}

// auditLogs enters what each replica has below its high watermark.
func (h *history) auditLogs(key *cluster.Partition) {
	leaders := 0
	for _, m := range h.w.machines {
		l, err := m.log(key.TP)
		if err != nil {
			continue
		}
		if role := l.Role(); role.Leader {
			if first := h.leaders[role.Epoch]; first != nil && first != l {
				h.failf("node %d resumes epoch %d with another log", m.id, role.Epoch)
			}
			h.leaders[role.Epoch] = l
			leaders++
		}
		at := l.Offsets()
		if !h.place.internal() && at.Start > h.deletable {
			h.failf("node %d starts at %d, but only offsets below %d were deleted", m.id, at.Start, h.deletable)
		}
		if at.High < h.audited[l] {
			h.failf("the high watermark of node %d falls from %d to %d", m.id, h.audited[l], at.High)
		} else if at.High > h.audited[l] {
			h.audited[l] = h.read(m, l, h.audited[l], false).high
		}
	}
	if leaders > 1 {
		h.w.count(twoLeaders)
	}
}

func (h *history) read(m *machine, l *plog.Log, from int64, isolated bool) extract {
	x, err := readLog(l, from, isolated)
	if h.excuses(err) {
		return extract{high: from}
	}
	if err != nil {
		h.failf("node %d cannot read from %d: %v", m.id, from, err)
	}
	h.admit(x, fmt.Sprint("node ", m.id))
	return x
}

// auditISR checks that every member holds all that is committed, durably, and that enough disks did when it was
// committed. What a member has above its own high watermark cannot be read, so it is judged by its leader epoch.
func (h *history) auditISR(key *cluster.Partition) {
	end, holders := h.end(), 0
	for _, m := range h.w.machines {
		l, err := m.log(key.TP)
		if (err != nil || m.replaced) && slices.Contains(key.Replicas, m.id) || err == nil && l.Durable() >= end {
			holders++
		}
		if h.excuses(err) || !key.InISR(m.id) || m.blank || m.mayLack(key) || end == 0 {
			continue
		}
		if errors.Is(err, segment.ErrUndecided) { // nothing is cut yet; the copy is audited when it opens
			continue
		}
		if errors.Is(err, store.ErrLost) && !errors.Is(err, syscall.EIO) { // a failed flush may keep it from opening
			h.failf("ISR member %d has lost its copy: %v", m.id, err)
		}
		if err != nil {
			continue
		}
		at, last := l.Position(), h.records[end-1]
		switch {
		case at.Durable < end:
			h.failf("ISR member %d has flushed up to %d, but %d is committed", m.id, at.Durable, end)
		case at.Start < h.deleted:
			h.failf("ISR member %d starts at %d, but the deletion below %d was acknowledged", m.id, at.Start, h.deleted)
		case last != nil && last.epoch >= 0 && last.offset >= at.High && l.EpochAt(last.offset) != last.epoch:
			h.failf("ISR member %d has epoch %d at committed offset %d, not %d", m.id, l.EpochAt(last.offset),
				last.offset, last.epoch)
		}
	}
	if end > h.counted && holders < floor {
		h.failf("offset %d was committed on one disk", end-1)
	}
	h.counted = end
}

// unsettled says what keeps the cluster from being whole and at rest; "": nothing.
func (w *world) unsettled() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	truth := w.views[len(w.views)-1]
	for _, at := range w.script.places {
		key := at.in(truth)
		if key == nil || key.Leader == cluster.NoNode || len(key.ISR) < len(key.Replicas) || key.Reassigning() ||
			truth.Unproven(key) != nil {
			return fmt.Sprintf("%v is %+v", at, key)
		}
		for _, m := range w.machines {
			l, err := m.log(key.TP)
			if !slices.Contains(key.Replicas, m.id) && m.serving() != nil {
				if l == nil {
					continue
				}
				err = errors.New("it keeps a copy that has moved away")
			}
			if err != nil {
				return fmt.Sprintf("%v on node %d: %v", at, m.id, err)
			}
			pos, role, end := l.Offsets(), l.Role(), w.histories[key.TP].end()
			if pos.High != end || pos.End != end || role.Epoch != key.LeaderEpoch || !role.Leader && !role.Follower {
				return fmt.Sprintf("%v on node %d is at %+v as %+v; %d is committed", at, m.id, pos, role, end)
			}
			if pos.Stable != end {
				return fmt.Sprintf("a transaction hangs at offset %d of %v on node %d", pos.Stable, at, m.id)
			}
		}
	}
	if n := w.clients.Load(); n > 0 {
		return fmt.Sprintf("%d clients are not served", n)
	}
	return ""
}

// compareReplicas reads every replica whole, as a read_committed consumer does. Dense ones must be equal byte for byte.
func (w *world) compareReplicas() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key := range w.views[len(w.views)-1].Partitions() {
		h := w.histories[key.TP]
		var copies [][]byte
		hosts := w.hosts(key)
		for _, m := range hosts {
			l, err := m.log(key.TP)
			if err != nil {
				h.failf("node %d: %v", m.id, err)
				return
			}
			copies = append(copies, h.read(m, l, 0, !h.place.internal()).raw)
		}
		longest := slices.MaxFunc(copies, func(a, b []byte) int { return len(a) - len(b) })
		for i, raw := range copies {
			if !h.compacted() && !bytes.HasSuffix(longest, raw) {
				h.failf("the batches of node %d differ from another replica's", hosts[i].id)
			}
		}
	}
}
