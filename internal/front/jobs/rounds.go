package jobs

import (
	"runtime"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

// The jobs that finish together share their requests, in a round. One round of a lane is under way, and the jobs that
// finish meanwhile make the next, as appends share a flush. A round that lacks only the decision of its transaction
// lets the next begin.
//
// A round does only what succeeds. After anything else its jobs try again in ever smaller parts, and at last alone
// (fallback.go). So none gets the error of another, and only a job alone deals with errors. That is safe after an
// unknown outcome too: an accept can be repeated, and of all claims of a record only one commits.

// roundBytesMax bounds the outputs of a round.
const roundBytesMax = 1 << 20

// lane says which jobs may share a round. All that have an output share the zero lane, since the coordinator takes the
// receipts of one claim all or not at all, whatever their partitions. The others are accepted through their
// partition's leader, and so have the lane of that partition.
type lane front.Queue

// rounds are those of one worker.
type rounds struct {
	undecided atomic.Int32 // the transactions that lack only their decision
	handed    chan *round  // gives a new round to an idle sender

	mu     sync.Mutex
	latest map[lane]*round // of the lanes that have one waiting or under way
}

func newRounds() *rounds { return &rounds{handed: make(chan *round), latest: map[lane]*round{}} }

type round struct {
	lane       lane
	jobs       []*job
	partitions map[int32]*front.ReceiptSet
	bytes      int
	closed     bool // to further jobs

	opener *job            // the first of the jobs
	turn   <-chan struct{} // closed when the lane's previous round lets this one begin; nil without one
	passed chan struct{}   // closed when the lane's next round may begin
}

// takes reports whether a job may join. The receipts must fit one request: if only the first of two passed, the abort
// could fail its deliveries.
func (r *round) takes(j *job, bytes int) bool {
	if r.closed || r.bytes+bytes > roundBytesMax {
		return false
	}

	part := r.partitions[j.Receipt.Partition]
	return part == nil || part.Fits(j.Receipt)
}

func (r *round) add(j *job, bytes int) {
	part := r.partitions[j.Receipt.Partition]
	if part == nil {
		part = front.NewReceiptSet(j.Receipt.Queue)
		r.partitions[j.Receipt.Partition] = part
	}

	part.Add(j.Receipt)
	r.jobs = append(r.jobs, j)
	r.bytes += bytes
}

// join puts a job with so many bytes of output into a round. The round's sender ends the job, possibly before
// join returns.
func (rs *rounds) join(j *job, bytes int) {
	r := rs.enter(j, bytes)
	if r.opener != j {
		return
	}

	select {
	case rs.handed <- r:
	default:
		go j.sendFrom(r)
	}
}

// sendFrom sends rounds until the worker ends. A new goroutine for each would have to grow its stack again.
func (w *worker) sendFrom(r *round) {
	pprof.SetGoroutineLabels(w.reporting) // those of the worker, in place of any that the opener's function has set

	for ; r != nil; r = <-w.rounds.handed {
		w.fill(r)
		w.sendRound(r)
	}
}

// fill waits until a round may begin, and closes it.
func (w *worker) fill(r *round) {
	if r.turn != nil {
		<-r.turn
	}

	// While the slots have work in hand, a quick commit gains nothing, and fewer commits cost the brokers less.
	if gather := w.slots.readyFor() / 4; gather >= time.Millisecond && w.rounds.hasRoom(r) {
		clock.SleepUnless(w.Clock, gather, w.taking.Done())
	}
	runtime.Gosched() // jobs that are ready to finish get into this round

	w.rounds.mu.Lock()
	defer w.rounds.mu.Unlock()
	r.closed = true
}

// hasRoom reports whether no job has had to begin a later round in the lane.
func (rs *rounds) hasRoom(r *round) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.latest[r.lane] == r
}

// enter returns the job's round.
func (rs *rounds) enter(j *job, bytes int) *round {
	var in lane
	if len(j.outputs) == 0 {
		in = lane(j.Receipt.Queue)
	}

	rs.mu.Lock()
	defer rs.mu.Unlock()

	r := rs.latest[in]
	if r == nil || !r.takes(j, bytes) {
		next := &round{lane: in, partitions: map[int32]*front.ReceiptSet{}, opener: j, passed: make(chan struct{})}
		if r != nil {
			next.turn = r.passed
		}
		r, rs.latest[in] = next, next
	}

	r.add(j, bytes)
	return r
}

// pass lets the round after r begin. A second call does nothing.
func (rs *rounds) pass(r *round) {
	rs.mu.Lock()
	defer rs.mu.Unlock()

	if rs.latest[r.lane] == r {
		delete(rs.latest, r.lane)
	}
	select {
	case <-r.passed:
	default:
		close(r.passed)
	}
}
