package trio

import (
	"errors"
	"math"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/broker/rejection"
	"sekali/internal/node"
	"sekali/internal/storage/plog"
)

// rejectionFaults ask for rejections where they are most likely to be wrong (R20).
var rejectionFaults = []fault{
	{"rejections behind a tail", (*scene).rejectBehindTail},
	{"rejections by a replaced leader", (*scene).rejectWhenReplaced},
}

var finalRejections = event("conditional batches rejected for good")

// reject is the broker's response to a batch that its log did not take.
func (c *connection) reject(n *node.Node, log *plog.Log, r response, done chan<- response) {
	if !rejection.Provisional(r.err) {
		respond(c.p, done, r)
		return
	}
	confirm := func(done func(error)) { n.Replicas().Confirm(c.tp, r.Epoch, done) }
	rejection.Uphold(log, r.Epoch, confirm, func(err error) {
		if err != nil {
			r.err = err
		}
		respond(c.p, done, r)
	})
}

// aimAtRecords casts the machines for a partition that clients write, and reports whether it exists.
func (s *scene) aimAtRecords() bool {
	s.aim(pick(s.r, userPlaces...))
	s.omitted = s.key == nil
	return !s.omitted
}

func (s *scene) committedEnd() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.histories[s.key.TP].end()
}

// firstBatch is a batch of a new producer.
func (s *scene) firstBatch() batch.View { return s.newBatch(coord.FoundPIDsBelow+s.r.Int64N(1<<60), 0) }

// rejectBehindTail asks a leader whose followers respond at once, but are slow to flush its last batch.
func (s *scene) rejectBehindTail() {
	if !s.aimAtRecords() {
		return
	}
	s.appendAt(s.cast[leader], s.firstBatch(), math.MaxInt64)
	s.cast[firstFollower].slowDisk.extend(100 * ms)
	s.pass(10 * ms)
	end := s.committedEnd()
	s.busy()
	s.appendAt(s.cast[leader], s.firstBatch(), end)
}

// rejectWhenReplaced stores a batch at a new leader and sends it again to the old one, which knows of no election.
func (s *scene) rejectWhenReplaced() {
	if !s.aimAtRecords() {
		return
	}
	old := s.cast[leader]
	old.viewHeld.extend(400 * ms)
	s.cutOff(old, 400*ms)
	s.fence(old)
	s.pass(50 * ms)
	key := s.truth().Partition(s.key.TP)
	if key == nil || key.Leader < 0 {
		return
	}
	heir := s.machine(key.Leader)
	s.appendAt(heir, s.firstBatch(), s.committedEnd())
	v, end := s.firstBatch(), s.committedEnd()
	s.appendAt(heir, v, end)
	s.appendAt(old, v, end)
}

// appendAt sends a batch that expects the log to end at an offset, and judges a rejection as a read: the end that it
// names was the committed end at some moment of the request. If that is past the expected one, the batch is never
// stored.
func (s *scene) appendAt(m *machine, v batch.View, expected int64) {
	conn, done := &connection{p: m.current(), tp: s.key.TP, expected: &expected}, make(chan response, 1)
	before := s.committedEnd()
	if !conn.p.call(func(n *node.Node) { conn.handle(n, v, false, done) }) {
		return
	}
	for i := 0; i < 15 && len(done) == 0; i++ {
		s.pass(10 * ms)
	}
	if len(done) == 0 {
		return
	}
	r := <-done
	if r.err == nil {
		s.acknowledge(conn.tp, v, r.AppendOut)
	}
	moved, ok := errors.AsType[*plog.MovedError](r.err)
	if !ok {
		return
	}
	s.count(finalRejections)
	s.pass(0) // an audit enters what the node has committed, unless its log is gone
	exists := s.truth().Partition(conn.tp) != nil
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.histories[conn.tp]
	switch l, err := m.log(conn.tp); {
	case moved.End < before:
		h.failf("node %d rejects a batch by the stale end %d; %d was committed before", m.id, moved.End, before)
	case moved.End > h.end() && exists && err == nil && l.Role().Epoch == r.Epoch && !conn.p.dead():
		h.failf("node %d rejects a batch by the uncommitted end %d; %d is committed", m.id, moved.End, h.end())
	case moved.End > expected:
		pid, epoch := v.Producer()
		s.conclusions = append(s.conclusions, func() {
			if at, stored := h.offsets[origin{pid, epoch, 0}]; stored {
				h.failf("node %d rejects a batch that is stored at offset %d", m.id, at)
			}
		})
	}
}
