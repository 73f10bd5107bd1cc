package api

import (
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
}

// Clip shortens what a client chose, for a log line.
func Clip(s string) string {
	if len(s) > clientTextMax {
		return s[:clientTextMax] + "..."
	}
	return s
}

// Warn logs a warning unless the second's lines are used up.
func (l *Complaints) Warn(msg string, args ...any) {
	l.mu.Lock()
	if now := l.Clock.Mono(); now-l.since >= time.Second {
		l.since, l.said = now, 0
	}
	if l.said >= ComplaintsPerSecond {
		l.skipped++
		l.mu.Unlock()
		return
	}
	l.said++
	skipped := l.skipped
	l.skipped = 0
	l.mu.Unlock()
	if skipped > 0 {
		args = append(args, "left_out_before", skipped)
	}
	l.Log.Warn(msg, args...)
}
