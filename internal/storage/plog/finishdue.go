package plog

// FinishDue does the housekeeping that takes Tick several calls and the commit rounds between them: a roll, its
// snapshot, the recovery point, and the deletions that wait for those. flush does a round of the log, to which nobody
// appends any more. FinishDue reports whether another call may find more to do.
func FinishDue(l *Log, now int64, flush func()) (more bool) {
	before := l.view.Load()
	l.Tick(now)

	l.chore.Lock()
	l.mu.Lock()
	waits := l.ck.begun || l.ck.wanted || l.ck.written > l.ck.recovery
	l.mu.Unlock()
	l.chore.Unlock()

	if waits {
		flush()
		_ = l.SyncFiles() // a failure takes the log offline, which is reported
		l.Tick(now)
	}
	return l.Err() == nil && l.view.Load() != before
}
