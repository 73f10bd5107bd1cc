package plog

// AdmitReaders opens a log that follows an epoch to consumers, or closes it. While it is open, AfterReadable and
// Inbox.Subscribe work as on a leader. Closing it ends their waits with ErrDeposed, and so does a change of role.
func AdmitReaders(l *Log, epoch int32, open bool) {
	if l.rep == nil {
		return
	}

	l.mu.Lock()
	defer l.unlock()
	switch role := l.rep.role.Load(); {
	case !role.follows(epoch):
	case open:
		l.rep.admitting.Store(role)
	default:
		l.subscribers.deliver()
		l.rep.admitting.Store(nil)
		l.failWaiters(ErrDeposed)
	}
}

// AdmitsReaders reports whether a log follows an epoch and is open to consumers.
func AdmitsReaders(l *Log, epoch int32) bool {
	if l.rep == nil {
		return false
	}
	role := l.rep.role.Load()
	return role == l.rep.admitting.Load() && role.Epoch == epoch && l.down.Load() == nil
}
