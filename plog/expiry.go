package plog

import "time"

// SetProducerExpire replaces Options.Pids.ExpireAfter. Producers that are known already expire by the new time too.
func (l *Log) SetProducerExpire(d time.Duration) {
	l.chore.Lock()
	defer l.chore.Unlock()
	if l.o.Pids.ExpireAfter == d {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.o.Pids.ExpireAfter = d
	l.pids.SetExpireAfter(d)
}
