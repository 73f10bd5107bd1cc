package api

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"sekali/internal/clock"
)

// Complaints is a logger for what clients can provoke: at most ten lines a second; how many were left out is said with
// the next line. Any goroutine may use it.
type Complaints struct {
	Log   *slog.Logger
	Clock clock.Clock

	mu      sync.Mutex
	since   time.Duration
	said    int
	skipped int

	recent map[string]bool // the lines that WarnOnce has logged
	forget time.Duration   // when recent is emptied
}

// Clip shortens what a client chose, for a log line.
func Clip(s string) string {
	if len(s) > clientTextMax {
		return s[:clientTextMax] + "..."
	}
	return s
}

// Warn logs a warning unless the second's lines are used up.
func (l *Complaints) Warn(msg string, args ...any) { l.warn("", msg, args) }

// WarnOnce is Warn for what a client retries without end. It logs the same line only once in a minute.
func (l *Complaints) WarnOnce(msg string, args ...any) { l.warn(fmt.Sprint(msg, args), msg, args) }

// warn takes lines with the same key for repeats, unless it is empty.
func (l *Complaints) warn(key, msg string, args []any) {
	l.mu.Lock()
	now := l.Clock.Mono()
	if now-l.since >= time.Second {
		l.since, l.said = now, 0
	}
	if l.recent == nil || now >= l.forget {
		l.recent, l.forget = map[string]bool{}, now+time.Minute
	}
	if l.said >= ComplaintsPerSecond || l.recent[key] {
		l.skipped++
		l.mu.Unlock()
		return
	}
	l.said++
	l.recent[key] = key != ""
	skipped := l.skipped
	l.skipped = 0
	l.mu.Unlock()
	if skipped > 0 {
		args = append(args, "left_out_before", skipped)
	}
	l.Log.Warn(msg, args...)
}
