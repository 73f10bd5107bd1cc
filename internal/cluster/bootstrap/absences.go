package bootstrap

import (
	"sync"
	"time"
)

// absences times how long each other node stays away while a member waits. That time counts towards the partitions'
// wait for the node. A node that has called was perhaps about to join, so only its absence since then counts. One that
// dies at every start thus prolongs the wait once. The zero value is ready for use by any goroutine.
type absences struct {
	mu        sync.Mutex
	sinceCall map[int32]time.Duration // for the nodes that have called
	up        []reply                 // by the latest survey
	last      time.Duration           // when that ended
}

func (a *absences) begin(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last = now
}

// called notes a request from a node.
func (a *absences) called(id int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sinceCall == nil {
		a.sinceCall = map[int32]time.Duration{}
	}
	if _, known := a.sinceCall[id]; !known {
		a.sinceCall[id] = 0
	}
}

// observe takes the replies to a survey. As in waitClock, time passes only while a second node is up.
func (a *absences) observe(up []reply, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id := range a.sinceCall {
		if len(up) > 0 && !responded(up, id) && !responded(a.up, id) {
			a.sinceCall[id] += now - a.last
		}
	}
	a.up, a.last = up, now
}

// awaited returns those of the nodes that the latest survey missed. One that never called has had the whole wait.
func (a *absences) awaited(ids []int32, whole time.Duration) map[int32]time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()

	all := map[int32]time.Duration{}
	for _, id := range ids {
		absent, called := a.sinceCall[id]
		switch {
		case responded(a.up, id):
		case called:
			all[id] = min(absent, whole)
		default:
			all[id] = whole
		}
	}
	return all
}
