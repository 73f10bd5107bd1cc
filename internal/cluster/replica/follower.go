package replica

import (
	"time"

	"sekali/internal/cluster/peer"
)

// The pauses before a failed step is tried again.
const (
	retryMin = 20 * time.Millisecond
	retryMax = time.Second
)

// backoff is a pause that doubles.
type backoff struct{ pause, until time.Duration }

func (b *backoff) fail(now, least, most time.Duration) {
	b.pause = min(max(2*b.pause, least), most)
	b.until = now + b.pause
}

// phase is where a follower stands with its leader.
type phase int

const (
	idle      phase = iota // it has to ask
	asking                 // for the prefix test
	streaming              // its log has passed the test
	halted                 // it cannot follow this epoch
)

// follower decides for one partition while it follows one leader epoch.
type follower struct {
	leader, epoch int32
	phase         phase
	session       int64
	retry         backoff

	durable, start int64 // as last acknowledged in the session
	leaderStart    int64
	headDue        time.Duration // when the grace ends for a log that starts later than the leader's; 0: it does not

	unverified bool    // the leader's first log start may be that of a restart at the tier end
	keep       backoff // after a failure to set the records below it aside

	admits bool // its log is open to consumers
	offers bool // and the leader may send it some

	arrived  []*peer.Batches // see arrivals
	storeErr error           // of the latest entry that was appended
}

// ask begins a session. Nothing of an earlier one counts from here on.
func (f *follower) ask(session int64) {
	f.phase, f.session = asking, session
	f.durable, f.start = unknown, unknown
}

// end ends the session, if there is one; the follower asks again as soon as it can.
func (f *follower) end() {
	f.session = 0
	if f.phase != halted {
		f.phase = idle
	}
}

// fail ends the session, and has the follower pause for at least so long.
func (f *follower) fail(now, least time.Duration) {
	f.end()
	f.retry.fail(now, least, retryMax)
}

// expects reports whether an entry belongs to the present session (R1). f may be nil.
func (f *follower) expects(from, epoch int32, session int64) bool {
	return f != nil && from == f.leader && epoch == f.epoch && session != 0 && session == f.session
}

// accept takes batches of the session for a log that ends at end. The first ones say that the prefix test has passed.
func (f *follower) accept(b *peer.Batches, end int64) bool {
	if b.From != end {
		return false
	}
	f.phase = streaming
	f.leaderStart = max(f.leaderStart, b.Start)
	return true
}

// acknowledge reports whether the leader has to be sent this durable end and log start.
func (f *follower) acknowledge(durable, start int64) bool {
	unchanged := durable == f.durable && start == f.start
	if f.phase != streaming || unchanged {
		return false
	}

	// The pauses start over only with a session's second acknowledgement. The first may report nothing new.
	if f.durable != unknown {
		f.retry = backoff{}
	}
	f.durable, f.start = durable, start
	return true
}

// follows is the response to a confirm round. f may be nil.
func (f *follower) follows(from, epoch int32) bool {
	return f != nil && from == f.leader && epoch == f.epoch
}
