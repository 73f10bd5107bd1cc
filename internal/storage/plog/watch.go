package plog

// Change is a set of things that happened to a replicated log.
type Change uint8

// What a watcher is notified of.
const (
	Appended Change = 1 << iota // a leader wrote a batch that somebody waits for; a lazy one shows as Flushed
	Flushed                     // a commit round moved the durable end, and perhaps a follower's high watermark
	Started                     // the log start rose
	Damaged                     // see Log.Damaged, or NeedsRebuild of Log.IDState
	Down                        // see Log.Err
	Full                        // an append was rejected with ErrFull
	Forgot                      // a leader's floor of message ids moved (Log.IDProgress)
)

// Watch sets the one function that is notified of changes of a replicated log; nil removes it. fn runs outside Log.mu
// in the goroutine that caused the change. It must neither block nor call the log.
func (l *Log) Watch(fn func(Change)) {
	switch {
	case l.rep == nil:
	case fn == nil:
		l.rep.watcher.Store(nil)
	default:
		l.rep.watcher.Store(&fn)
	}
}

// Damaged reports whether stored batches of a replicated log were found damaged and are not restored yet.
func (l *Log) Damaged() bool {
	if l.rep == nil {
		return false
	}
	if l.rep.damaged.Load() || Corrupt(l.Err()) {
		return true
	}
	return l.rep.listed.Load() && len(l.Damage()) > 0
}

func (r *replication) notify(c Change) {
	if fn := r.watcher.Load(); fn != nil {
		(*fn)(c)
	}
}

// changed notes a change, of which the watcher is notified once mu is free; under mu.
func (l *Log) changed(c Change) {
	if l.rep != nil {
		l.todo.any = true
		l.todo.changes |= c
	}
}

// watchDamage notes the damage that readers, the scrubber and compaction report. A damaged index is rebuilt.
type watchDamage struct {
	Events
	rep *replication
}

// Fault implements Events.
func (e watchDamage) Fault(op string, err error) {
	switch {
	case op == "index":
	case damaged(err):
		e.rep.listed.Store(true)
		e.rep.notify(Damaged)
	case Corrupt(err) && !e.rep.damaged.Swap(true):
		e.rep.notify(Damaged)
	}
	e.Events.Fault(op, err)
}
