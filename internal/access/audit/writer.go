package audit

// seriesMax is how many lines are written before the writer looks again whether the file was rotated.
const seriesMax = 256

// writer moves lines from the queue to the destination. A line stays in the queue until it is written.
type writer struct {
	log     *Log
	failing bool
	dirty   bool // lines were written since the last Sync
}

func (w *writer) run() {
	c := &w.log.cfg
	for range w.log.wake {
		flushed := w.log.takeFlushed()
		if w.log.first() != nil {
			w.report(w.drain())
		}
		if w.dirty {
			w.dirty = false
			if err := c.To.Sync(); err != nil {
				w.report(err)
			}
		}
		if flushed != nil {
			close(flushed)
		}
	}

	if err := c.To.Close(); err != nil {
		w.report(err)
	}
}

func (w *writer) drain() error {
	c := &w.log.cfg
	for n, e := 0, w.log.first(); e != nil; n, e = n+1, w.log.advance() {
		if n%seriesMax == 0 {
			if err := c.To.Open(); err != nil {
				return err
			}
		}
		if err := c.To.WriteLine(e.line(c.Cluster, c.Node)); err != nil {
			return err
		}
		w.dirty = true
	}
	return nil
}

// report counts an error, and logs when errors begin and end.
func (w *writer) report(err error) {
	l := w.log
	if err != nil {
		l.mu.Lock()
		l.stats.WriteErrors++
		l.mu.Unlock()
	}

	switch {
	case err != nil && !w.failing:
		l.cfg.Log.Error("the audit log cannot be written; events wait in memory", "err", err)
	case err == nil && w.failing:
		l.cfg.Log.Info("the audit log is written again")
	}
	w.failing = err != nil
}

// takeFlushed returns the channel of those who wait for the lines that are queued by now, or nil.
func (l *Log) takeFlushed() (flushed chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	flushed, l.flushed = l.flushed, nil
	return flushed
}

// first returns the oldest line of the queue, or nil.
func (l *Log) first() *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) == 0 {
		return nil
	}
	return l.queue[0]
}

// advance counts the oldest line as written, and returns the next.
func (l *Log) advance() *entry {
	l.mu.Lock()
	if len(l.queue) > 0 { // unless Close has given up
		e := l.queue[0]
		l.queue[0] = nil
		l.queue = l.queue[1:]
		l.queueBytes -= e.size()
		l.stats.Waiting -= e.count
		l.stats.Written += e.count
		l.progressAt = l.cfg.Clock.Mono()
	}
	l.mu.Unlock()
	return l.first()
}
