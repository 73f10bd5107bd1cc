package txnroute

import (
	"math"
	"time"

	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// verifyWait is how long a verification waits. It outlasts the failover after a crash, and holds up its client's
	// connection meanwhile.
	verifyWait = 2 * time.Second

	// partitionsMax keeps a verification within one frame. No record of the transaction log holds more.
	partitionsMax = peer.EntriesMax - 1

	// callerPasses bounds how often the caller of Verify runs the queue: enough to reach a coordinator on this node.
	callerPasses = 3
)

// verification is a Verify that has no response yet.
type verification struct {
	request peer.Verify
	done    func(coord.Registration)
	ends    time.Duration
	to      addressee
}

// Verify asks the coordinator of the node's view, and any that follows it. done runs once and must not block; it gets
// COORDINATOR_NOT_AVAILABLE if none has responded in time. The caller holds no lock, and has taken the guards of the
// partitions before: the view is then no older than their leader epochs (R11).
func (r *Router) Verify(in coord.Part, check coord.Check, done func(coord.Registration)) {
	switch {
	case len(in.TxnID) > math.MaxInt16:
		done(coord.Registration{Err: kerr.InvalidProducerIDMapping})
		return
	case len(in.TPs) > partitionsMax:
		done(coord.Registration{Err: kerr.MessageTooLarge})
		return
	}

	w := &verification{done: done, ends: r.c.Clock.Mono() + verifyWait, request: peer.Verify{
		Check: int32(check), TxnID: in.TxnID, PID: in.PID, ProducerEpoch: int32(in.Epoch),
		Partitions: make([]peer.Target, len(in.TPs)),
	}}
	for i, tp := range in.TPs {
		w.request.Partitions[i].TP = peer.TP{Topic: tp.ID, Partition: tp.Partition}
	}

	unavailable := coord.Registration{Err: kerr.CoordinatorNotAvailable}
	accepted := r.queue.Call(func() {
		if r.closed {
			done(unavailable)
			return
		}

		w.request.ID = r.nextID()
		r.verifications[w.request.ID] = w
		r.verifying.Add(1)
		r.ask(r.c.View(), w.request.ID, cluster.NoNode)
	}, callerPasses)
	if !accepted {
		done(unavailable)
	}
}

// Tick ends the verifications that have waited too long. It is to be called about every 100 ms.
func (r *Router) Tick() {
	if r.verifying.Load() == 0 {
		return
	}

	r.queue.Post(func() {
		now := r.c.Clock.Mono()
		for _, id := range sorted(r.verifications) {
			if r.verifications[id].ends <= now {
				r.finish(id, coord.Registration{Err: kerr.CoordinatorNotAvailable})
			}
		}
	})
}

func (r *Router) ask(v *cluster.View, id int64, again int32) {
	w := r.verifications[id]
	p := shardOf(v, w.request.TxnID)
	if !w.to.moveTo(p, again) {
		return
	}
	w.request.Coordinator = peer.Target{TP: p.TP, Epoch: p.LeaderEpoch}
	r.send(p.Leader, &peer.Replication{Revision: int64(v.Rev()), Verifies: []peer.Verify{w.request}})
}

// verified takes a response. After one from a shard that was unloaded, the view will name another.
func (r *Router) verified(m *peer.Verified) {
	w, code := r.verifications[m.ID], errorOf(m.Code)
	if w == nil || code == kerr.NotCoordinator || code == kerr.CoordinatorLoadInProgress {
		return
	}

	out := coord.Registration{Err: code, Offset: m.Offset}
	if len(m.Codes) > 0 && len(m.Codes) != len(w.request.Partitions) {
		r.finish(m.ID, coord.Registration{Err: kerr.CoordinatorNotAvailable})
		return
	}
	for _, n := range m.Codes {
		out.Codes = append(out.Codes, errorOf(n))
	}
	r.finish(m.ID, out)
}

func (r *Router) finish(id int64, out coord.Registration) {
	w := r.verifications[id]
	delete(r.verifications, id)
	r.verifying.Add(-1)
	w.done(out)
}

func errorOf(code int32) *kerr.Error {
	if code == 0 {
		return nil
	}
	return kerr.TypedErrorForCode(int16(code))
}

func codeOf(err *kerr.Error) int32 {
	if err == nil {
		return 0
	}
	return int32(err.Code)
}
