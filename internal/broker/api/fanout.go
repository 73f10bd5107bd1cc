package api

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"sekali/internal/check"
)

// fanoutMax is how many items of a request run at a time.
const fanoutMax = 64

// Fanout runs the items of one request side by side, so that they share their flushes. Items with the same key keep
// their order. The zero value is ready for use by one goroutine.
type Fanout[K comparable] struct {
	running  sync.WaitGroup
	keys     map[K]bool
	panicked atomic.Pointer[any]
}

// Go starts an item. If its key is in use or the limit is reached, it first waits for all items that were started.
func (f *Fanout[K]) Go(key K, item func()) {
	if f.keys == nil || f.keys[key] || len(f.keys) == fanoutMax {
		f.Wait()
		f.keys = map[K]bool{}
	}
	f.keys[key] = true
	f.running.Go(func() {
		defer f.keepPanic()
		item()
	})
}

// keepPanic keeps an item's panic for Wait. A broken invariant goes before any other, since it must end the process.
func (f *Fanout[K]) keepPanic() {
	v := recover()
	if _, broken := v.(*check.Violation); broken {
		f.panicked.Store(&v)
	} else if v != nil {
		v = fmt.Sprintf("%v\n%s", v, debug.Stack())
		f.panicked.CompareAndSwap(nil, &v)
	}
}

// Wait returns when all items have. If one has panicked, so does Wait, where that costs only the request's connection.
func (f *Fanout[K]) Wait() {
	f.running.Wait()
	if v := f.panicked.Swap(nil); v != nil {
		check.Repanic(*v)
	}
}
