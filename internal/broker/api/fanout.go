package api

import "sync"

// fanoutMax is how many items of a request run at a time.
const fanoutMax = 64

// Fanout runs the items of one request side by side, so that they share their flushes. Items with the same key keep
// their order. The zero value is ready for use by one goroutine.
type Fanout[K comparable] struct {
	running sync.WaitGroup
	keys    map[K]bool
}

// Go starts an item. If its key is in use or the limit is reached, it first waits for all items that were started.
func (f *Fanout[K]) Go(key K, item func()) {
	if f.keys == nil || f.keys[key] || len(f.keys) == fanoutMax {
		f.Wait()
		f.keys = map[K]bool{}
	}
	f.keys[key] = true
	f.running.Go(item)
}

// Wait returns when all items have.
func (f *Fanout[K]) Wait() { f.running.Wait() }
