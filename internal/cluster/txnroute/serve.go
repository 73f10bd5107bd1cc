package txnroute

import (
	"errors"
	"slices"
	"sync"
	"time"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// parked is a request that this node will be able to serve or to reject: its view is behind the sender's, or a log or a
// shard has not taken the role that the view gives it.
type parked struct {
	from  int32
	ends  time.Duration // 0: never
	retry func() (settled bool)
}

func (r *Router) park(p parked) {
	r.parked = append(slices.DeleteFunc(r.parked, r.expired), p)
}

func (r *Router) unpark() {
	r.parked = slices.DeleteFunc(r.parked, func(p parked) bool { return r.expired(p) || p.retry() })
}

func (r *Router) expired(p parked) bool { return p.ends > 0 && p.ends <= r.c.Clock.Mono() }

func (r *Router) serveVerify(from int32, rev int64, m *peer.Verify) {
	if !r.tryVerify(from, rev, m) {
		r.park(parked{from, r.c.Clock.Mono() + verifyWait, func() bool { return r.tryVerify(from, rev, m) }})
	}
}

// tryVerify hands a request to a shard that is no older than the one that the sender's view names. An older one may
// take a transaction for open whose marker an earlier leader of the partition has written (R11).
func (r *Router) tryVerify(from int32, rev int64, m *peer.Verify) (settled bool) {
	v := r.c.View()
	current := int64(v.Rev()) >= rev
	// Without such a shard the request waits, for the view to catch up or for the shard to load. If a current view names
	// another coordinator or epoch, it is dropped: the sender will address that one.
	if epoch, loaded := r.local.TxnEpoch(m.Coordinator.TP.Partition); !loaded || epoch < m.Coordinator.Epoch {
		return current && !r.leads(v.Partition(m.Coordinator.TP), m.Coordinator.Epoch)
	}

	respond := func(out coord.Registration) {
		response := peer.Verified{ID: m.ID, Code: codeOf(out.Err), Offset: out.Offset}
		for _, code := range out.Codes {
			response.Codes = append(response.Codes, codeOf(code))
		}
		r.send(from, &peer.Replication{Verified: []peer.Verified{response}})
	}

	in := coord.Part{TxnID: m.TxnID, PID: m.PID, Epoch: int16(m.ProducerEpoch), TV: 2}
	for _, p := range m.Partitions {
		t := v.TopicByID(p.TP.Topic)
		if t == nil || int(p.TP.Partition) >= len(t.Partitions) {
			if current { // the topic was deleted, as the client's retry will learn
				respond(coord.Registration{Err: kerr.CoordinatorNotAvailable})
			}
			return current
		}
		in.TPs = append(in.TPs, coord.TP{Topic: t.Name, ID: t.ID, Partition: p.TP.Partition})
	}

	r.local.Register(in, coord.Check(m.Check), respond)
	return true
}

func (r *Router) serveMarker(from int32, rev int64, m *peer.Marker) {
	var left []peer.Target
	r.local.Together(func() { left = r.tryMarker(from, rev, m, m.Targets) })
	if len(left) > 0 {
		r.park(parked{from: from, retry: func() bool {
			left = r.tryMarker(from, rev, m, left)
			return len(left) == 0
		}})
	}
}

// tryMarker writes the markers that it can, and returns the targets that have to wait.
func (r *Router) tryMarker(from int32, rev int64, m *peer.Marker, targets []peer.Target) (left []peer.Target) {
	v := r.c.View()
	marker := batch.Marker{PID: m.PID, Epoch: int16(m.ProducerEpoch), CoordEpoch: m.CoordinatorEpoch,
		Version: int8(m.Version), Commit: m.Commit, Time: m.Time}

	out := &outcomes{r: r, to: from, open: len(targets)}
	for _, t := range targets {
		tp := coord.TP{ID: t.TP.Topic, Partition: t.TP.Partition}
		if r.local.Mark(tp, t.Epoch, marker, m.Prepare, func(err error) { out.add(m.ID, t, err) }) {
			continue
		}

		// The target waits if the view is behind the sender's, or if the log has yet to take the role that the view gives it.
		// Either way it gets no response now, and the others must not wait for it.
		if int64(v.Rev()) < rev || r.leads(v.Partition(t.TP), t.Epoch) {
			left = append(left, t)
		}
		out.add(m.ID, t, plog.ErrDeposed)
	}
	return left
}

// outcomes joins the responses to the markers that were written together. A failure does not wait for the others.
type outcomes struct {
	r  *Router
	to int32

	mu     sync.Mutex
	open   int
	marked []peer.Marked
}

// add notes what became of one target. plog.ErrDeposed counts it without a response, since the sender follows the
// leadership by itself.
func (o *outcomes) add(id int64, t peer.Target, err error) {
	m := peer.Marked{Target: t, ID: id}
	switch {
	case err == nil:
		m.Outcome = peer.MarkerCommitted
	case errors.Is(err, coord.ErrFenced):
		m.Outcome = peer.MarkerFenced
	case !errors.Is(err, plog.ErrDeposed):
		m.Outcome, m.Cause = peer.MarkerFailed, err.Error()
	}

	var ready []peer.Marked
	o.mu.Lock()
	if m.Outcome != 0 {
		o.marked = append(o.marked, m)
	}
	o.open--
	if o.open == 0 || m.Outcome == peer.MarkerFailed {
		ready, o.marked = o.marked, nil
	}
	o.mu.Unlock()

	if len(ready) > 0 {
		o.r.send(o.to, &peer.Replication{Marked: ready})
	}
}
