package jobs

import (
	"runtime"
	"sync"

	"sekali/internal/front"
)

// The jobs that finish together share their requests, in a round. One round of a lane is under way, and the jobs that
// finish meanwhile make the next, as appends share a flush.
//
// A round does only what succeeds. After anything else each of its jobs reports alone, so that none gets the error of
// another, and retries exist once. That is safe after an unknown outcome too: an accept can be repeated, and of all
// claims of a record only one commits.

// roundBytesMax bounds the outputs of a round.
const roundBytesMax = 1 << 20

// lane says which jobs may share a round. They are of one partition, whose receipts the coordinator takes all or not at
// all. If it took only some, the abort after one stale receipt would fail the deliveries of the others.
type lane struct {
	front.Queue
	hasOutput bool
}

// rounds are those of one worker.
type rounds struct {
	mu     sync.Mutex
	latest map[lane]*round // of the lanes that have one waiting or under way
}

type round struct {
	jobs    []*job
	offsets map[int64]bool
	bytes   int
	closed  bool // to further jobs

	done      chan struct{}
	succeeded bool
}

// takes reports whether a job may join. The receipts must fit one request, which has each offset once. A worker has
// one twice if it has lost a lock and got the record again.
func (r *round) takes(j *job, bytes int) bool {
	hasRoom := len(r.jobs) < front.ReceiptsAtOnce && r.bytes+bytes <= roundBytesMax
	return !r.closed && hasRoom && !r.offsets[j.Receipt.Offset]
}

// join puts a job with so many bytes of output into a round, and reports whether that has succeeded. The first job of
// a round sends it.
func (rs *rounds) join(j *job, bytes int, send func([]*job) error) bool {
	in := lane{j.Receipt.Queue, len(j.outputs) > 0}
	r, before := rs.enter(in, j, bytes)
	if r == before {
		<-r.done
		return r.succeeded
	}

	if before != nil {
		<-before.done
	}
	runtime.Gosched() // jobs that are ready to finish get into this round

	rs.mu.Lock()
	r.closed = true
	rs.mu.Unlock()

	r.succeeded = send(r.jobs) == nil
	rs.end(in, r)
	return r.succeeded
}

// enter returns the job's round, and the one that was the lane's latest before.
func (rs *rounds) enter(in lane, j *job, bytes int) (r, before *round) {
	rs.mu.Lock()
	defer rs.mu.Unlock()

	before = rs.latest[in]
	r = before
	if r == nil || !r.takes(j, bytes) {
		r = &round{offsets: map[int64]bool{}, done: make(chan struct{})}
		rs.latest[in] = r
	}

	r.jobs = append(r.jobs, j)
	r.offsets[j.Receipt.Offset] = true
	r.bytes += bytes
	return r, before
}

func (rs *rounds) end(in lane, r *round) {
	rs.mu.Lock()
	defer rs.mu.Unlock()

	if rs.latest[in] == r {
		delete(rs.latest, in)
	}
	close(r.done)
}
