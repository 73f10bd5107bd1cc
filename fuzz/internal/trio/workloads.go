package trio

import (
	"path"
	"runtime"
	"time"

	"sekali/internal/node"

	"github.com/twmb/franz-go/pkg/kerr"
)

// workloads start the clients of a run. Each returns the checks that it wants made once the cluster has healed, under
// world.mu, or nil.
var workloads = []func(*world) (conclude func()){
	startPlain, startGroup, startTransfers, startProcessor, startRecipe, startMessages, startRackReaders,
	startCommitter,
}

func (w *world) startClients() {
	for _, start := range workloads {
		if conclude := start(w); conclude != nil {
			w.conclusions = append(w.conclusions, conclude)
		}
	}
}

// client runs a client. The cluster has not healed before it has returned.
func (w *world) client(run func()) {
	w.clients.Add(1)
	w.running.Go(func() {
		defer w.clients.Add(-1)
		run()
	})
}

func (w *world) conclude() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conclude := range w.conclusions {
		conclude()
	}
}

// request runs a handler that may block, and waits for the response as long as a client does. The handler goes on after
// that, beside the client's retry. It calls reply at most once.
func request[T any](p *process, handler func(n *node.Node, reply func(T))) (v T, ok bool) {
	return requestWithin(patience, p, handler)
}

// requestWithin is request for a client with a timeout of its own.
func requestWithin[T any](timeout time.Duration, p *process, handler func(*node.Node, func(T))) (v T, ok bool) {
	if p == nil {
		return v, false
	}
	done := make(chan T, 1)
	n := p.enter()
	if n == nil {
		return v, false
	}
	p.w.running.Go(func() {
		defer p.calls.Done()
		handler(n, func(v T) { respond(p, done, v) })
	})
	return awaitWithin(timeout, p, done)
}

// errNoResponse stands for a request that met no node, or whose response did not come.
var errNoResponse = kerr.NetworkException

func retriable(code *kerr.Error) bool {
	return code != nil && (code.Retriable || code == kerr.ConcurrentTransactions)
}

// retry repeats an attempt with a growing pause until its code is not retriable, or the run is over.
func (w *world) retry(attempt func() *kerr.Error) *kerr.Error {
	for tries, pause := 1, 15*ms; ; tries, pause = tries+1, min(3*pause, w.script.pace) {
		code := attempt()
		if !retriable(code) || !w.sleep(pause/2+upTo(w.rand, pause/2)) {
			return code
		}
		if tries%50 == 0 {
			_, file, line, _ := runtime.Caller(1)
			w.trace.printf("the client at %s:%d has tried %d times: %s", path.Base(file), line, tries, code.Message)
		}
	}
}

// later runs fn after a while, unless the faults have ended by then.
func (w *world) later(most time.Duration, fn func()) {
	w.running.Go(func() {
		if w.sleep(upTo(w.rand, most)) && !w.healing.Load() {
			fn()
		}
	})
}
