package trio

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// trace records what happens in a run, and formats it only when it is asked for.
type trace struct {
	began time.Time
	mu    sync.Mutex
	lines []line
}

type line struct {
	at     time.Duration
	format string
	args   []any // not changed afterwards
}

func (t *trace) printf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, line{time.Since(t.began), format, args})
}

func (t *trace) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var b strings.Builder
	for _, l := range t.lines {
		fmt.Fprintf(&b, "%9.4f %s\n", l.at.Seconds(), fmt.Sprintf(l.format, l.args...))
	}
	return b.String()
}

// nodeLog puts the log of a living process into the trace.
type nodeLog struct{ p *process }

func (h nodeLog) Enabled(_ context.Context, l slog.Level) bool {
	return l >= slog.LevelInfo && !h.p.dead()
}
func (h nodeLog) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h nodeLog) WithGroup(string) slog.Handler      { return h }

func (h nodeLog) Handle(_ context.Context, r slog.Record) error {
	var attrs []slog.Attr
	r.Attrs(func(a slog.Attr) bool {
		attrs = append(attrs, a)
		return true
	})
	h.p.w.trace.printf("  node %d: %s %v", h.p.id, r.Message, attrs)
	return nil
}
