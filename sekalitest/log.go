package sekalitest

import (
	"context"
	"io"
	"strings"
	"sync"
)

const logLinesMax = 200

// logTail keeps the last lines of the nodes' logs. Each Write is one line.
type logTail struct {
	mu    sync.Mutex
	lines []string
}

func (l *logTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines[max(0, len(l.lines)+1-logLinesMax):], string(line))
	return len(line), nil
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "")
}

// whileAlive is a writer that fails from the moment that its process is killed.
type whileAlive struct {
	alive context.Context
	to    io.Writer
}

func (w whileAlive) Write(p []byte) (int, error) {
	if err := w.alive.Err(); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}
