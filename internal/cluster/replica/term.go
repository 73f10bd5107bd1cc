package replica

import (
	"math"
	"sync/atomic"

	"sekali/internal/storage/plog"
)

// Leader is a partition that this node leads, during one leader epoch. Its fields do not change.
type Leader struct {
	Log   *plog.Log
	Epoch int32
	Start int64 // the end of the log when the epoch began

	writable      atomic.Bool
	followersFull atomic.Bool
	heldBy        atomic.Pointer[peerState] // see HoldBacks; only its id may be read
	offers        atomic.Pointer[[]*offer]
}

// Writable reports whether at least floor members of the ISR are live and caught up.
func (l *Leader) Writable() bool { return l.writable.Load() }

// Settled reports whether the high watermark has reached the start of the epoch. Until then it may lie below what an
// earlier leader has shown.
func (l *Leader) Settled() bool { return l.Log.Offsets().High >= l.Start }

// Leader returns the partition if this node leads it, else nil, without a lock or an allocation. It may trail the view
// and the log's role by a moment; the log tests the epoch of each append itself.
func (m *Manager) Leader(tp TP) *Leader { return (*m.leaders.Load())[tp] }

// Confirm calls done with nil once every member of the maximal ISR has said, after this call, that it follows the
// epoch: no later leader can have committed anything before the call. done gets plog.ErrDeposed if the node does not
// lead the epoch, or ceases to. There is no timeout. done must not block.
func (m *Manager) Confirm(tp TP, epoch int32, done func(error)) {
	m.await(tp, epoch, done, func(t *term) { t.confirms = append(t.confirms, wait{t.round + 1, done}) })
}

// AfterStart calls done with nil once every member of the maximal ISR has stored a log start of at least start. The
// rest is as with Confirm.
func (m *Manager) AfterStart(tp TP, epoch int32, start int64, done func(error)) {
	m.await(tp, epoch, done, func(t *term) { t.starts = append(t.starts, wait{start, done}) })
}

func (m *Manager) await(tp TP, epoch int32, done func(error), enter func(*term)) {
	posted := m.call(func() {
		p := m.partitions[tp]
		if p == nil || p.lead == nil || p.lead.shown.Epoch != epoch {
			done(plog.ErrDeposed)
			return
		}
		enter(p.lead)
		m.touch(p)
	})
	if !posted {
		done(plog.ErrDeposed)
	}
}

// term is a leader with what its driver keeps for the epoch.
type term struct {
	*leader
	shown            *Leader
	confirms, starts waits
	hold             int64 // as the log knows it
	gateOpen         bool  // for message ids
	announced        bool  // Settled was reported
	recalling        bool  // a new epoch was asked for, to recall consumers
	appended         bool  // the log has reported that since the last step

	lastRead int // bytes of the latest read for followers, as a guess at the next
}

func newTerm(self int32, shown *Leader, timers Timers) *term {
	return &term{leader: newLeader(self, shown.Start, timers), shown: shown, hold: math.MaxInt64}
}

func (t *term) depose() {
	t.confirms.finish(math.MaxInt64, plog.ErrDeposed)
	t.starts.finish(math.MaxInt64, plog.ErrDeposed)
}

// wait is a caller that waits for a number to reach a value.
type wait struct {
	until int64
	done  func(error)
}

type waits []wait

// finish ends the waits for values up to reached.
func (w *waits) finish(reached int64, err error) {
	rest := (*w)[:0]
	for _, one := range *w {
		if one.until <= reached {
			one.done(err)
		} else {
			rest = append(rest, one)
		}
	}
	clear((*w)[len(rest):])
	*w = rest
}
