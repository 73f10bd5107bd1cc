package plog

// slowLock is a mutex whose holder may wait for a timer, as Events.Deleting does. It is a channel, because the clock of
// a simulation stands still while anybody waits for a sync.Mutex.
type slowLock chan struct{}

func newSlowLock() slowLock { return make(slowLock, 1) }

func (l slowLock) Lock()   { l <- struct{}{} }
func (l slowLock) Unlock() { <-l }
