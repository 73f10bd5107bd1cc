package proc

import (
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

// logLinesMax is how many lines wait for an output that stands still; what comes then is dropped and counted.
const logLinesMax = 1024

// LogLines hands the log to an output without ever waiting for it: a pipe whose reader hangs must hold up neither
// requests nor the stop. Any goroutine may write; each Write is one line. The goroutine that Run is owns the output.
type LogLines struct {
	waiting chan []byte // nil: the last one
	dropped atomic.Int64
	written chan struct{}
}

// NewLogLines returns a writer whose lines wait until Run takes them.
func NewLogLines() *LogLines {
	return &LogLines{waiting: make(chan []byte, logLinesMax), written: make(chan struct{})}
}

// Write implements io.Writer; it never fails.
func (l *LogLines) Write(line []byte) (int, error) {
	select {
	case l.waiting <- slices.Clone(line):
	default:
		l.dropped.Add(1)
	}
	return len(line), nil
}

// Run writes lines to w until Close. direct logs to w as well.
func (l *LogLines) Run(w io.Writer, direct *slog.Logger) {
	defer close(l.written)
	for line := range l.waiting {
		if n := l.dropped.Swap(0); n > 0 {
			direct.Warn("log lines were dropped: their reader stood still", "lines", n)
		}
		if line == nil {
			return
		}
		_, _ = w.Write(line) // there is no other place to tell it
	}
}

// Close returns when all lines are written, or after a second.
func (l *LogLines) Close() {
	late := time.After(time.Second)
	select {
	case l.waiting <- nil:
	case <-late:
		return
	}
	select {
	case <-l.written:
	case <-late:
	}
}

// Handler formats log records as "json" or, for any other format, as text.
func Handler(w io.Writer, format string, level slog.Leveler) slog.Handler {
	o := &slog.HandlerOptions{Level: level}
	if format == "json" {
		return slog.NewJSONHandler(w, o)
	}
	return slog.NewTextHandler(w, o)
}
