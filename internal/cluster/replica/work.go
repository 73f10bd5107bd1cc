package replica

import "sync"

// signal wakes one goroutine. Several sends before it looks count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// workers runs a queue of jobs on a few goroutines, which exist only while there is work.
type workers struct {
	limit   int
	running *sync.WaitGroup

	mu     sync.Mutex
	queue  []func()
	active int
}

func (w *workers) add(job func()) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.queue = append(w.queue, job)
	if w.active < w.limit {
		w.active++
		w.running.Go(func() {
			for job := w.next(); job != nil; job = w.next() {
				job()
			}
		})
	}
}

func (w *workers) next() (job func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		w.active--
		return nil
	}

	job = w.queue[0]
	w.queue[0] = nil
	w.queue = w.queue[1:]
	return job
}

// beside runs disk work in a worker, and then done on the manager's goroutine. After Close neither may run.
func (m *Manager) beside(w *workers, work func() error, done func(error)) {
	w.add(func() {
		if !m.stopped() {
			err := work()
			m.call(func() { done(err) })
		}
	})
}
