// Package monitor shows the reports of a running mirror as progress lines, metrics and readiness.
package monitor

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"sekali/internal/clock"
	"sekali/internal/mirror/status"
)

const (
	// The time between two progress lines while the mirror is behind, and while it keeps up.
	behindEvery = 5 * time.Second
	steadyEvery = time.Minute

	// silenceMax is how long a report counts as current.
	silenceMax = time.Minute
	// silentAfter is how long the phase and the rate of a report are shown. A mirror reports about once a second.
	silentAfter = 15 * time.Second
)

// Silent is shown in place of the phase of a mirror whose last report is old.
const Silent = "not reporting"

// ForDisplay returns s as a person should see it at the time now. The last report of a process that has died would
// otherwise say for ever that it is following.
func ForDisplay(s status.Status, now time.Time) status.Status {
	if (s.Phase == status.Copying || s.Phase == status.Following) && now.Sub(s.Updated) >= silentAfter {
		s.Phase = Silent
		s.BytesPerSecond, s.SecondsLeft = 0, -1
		s.Obstacle = "the mirror is not running, or cannot write its journal, as on a full disk"
	}
	return s
}

// Monitor keeps the latest report of one mirror. Any goroutine may call its methods.
type Monitor struct {
	name  string
	clock clock.Clock
	log   *slog.Logger

	mu               sync.Mutex
	last             status.Status // without a phase before the first report
	reported, logged time.Duration // on the monotonic clock
	base             int64         // the offsets that were copied before the present catch-up
}

// New returns the monitor of a mirror that has not reported yet.
func New(name string, clk clock.Clock, log *slog.Logger) *Monitor {
	return &Monitor{name: name, clock: clk, log: log}
}

// Report keeps s, and logs the progress if a line is due.
func (m *Monitor) Report(s status.Status) {
	heldUp := s.Obstacle != "" && (s.CutTime.IsZero() || s.CutAgeSeconds > behindEvery.Seconds())
	behind := s.Phase == status.Copying || s.SecondsLeft > behindEvery.Seconds() || heldUp

	m.mu.Lock()
	now := m.clock.Mono()
	every := steadyEvery
	if behind {
		every = behindEvery
	}
	due := s.Phase != m.last.Phase || now-m.logged >= every

	// The percentage is that of the present catch-up, so it counts from where the mirror last kept up or was restarted.
	restarted := m.last.Phase == "" && s.Cuts > 0
	if !behind || restarted {
		m.base = s.CopiedOffsets
	}
	copied := s.CopiedOffsets - m.base

	m.last, m.reported = s, now
	if due {
		m.logged = now
	}
	m.mu.Unlock()

	if due {
		m.log.Info(s.Phase, progress(s, behind, copied)...)
		if s.Phase == status.Following && len(s.Topics) == 0 {
			m.log.Warn("no topic is mirrored; check the rights on the source, and --topics, which is a pattern like 'a|b'")
		}
	}
}

func progress(s status.Status, behind bool, copied int64) (attrs []any) {
	if behind && s.Lag > 0 {
		left := "unknown"
		if s.SecondsLeft >= 0 {
			left = (time.Duration(s.SecondsLeft) * time.Second).String()
		}
		done := 100 * float64(copied) / (float64(copied) + float64(s.Lag))
		attrs = append(attrs, "done", fmt.Sprintf("%d%%", int(done)), "time_left", left)
	}

	size := func(n float64) string { return strings.ReplaceAll(humanize.IBytes(uint64(n)), " ", "") }
	attrs = append(attrs, "topics", len(s.Topics), "lag", s.Lag, "copied", size(float64(s.CopiedBytes)),
		"rate", size(s.BytesPerSecond)+"/s")
	if !s.CutTime.IsZero() {
		attrs = append(attrs, "cut_age", fmt.Sprintf("%.1fs", s.CutAgeSeconds))
	}
	if behind && s.Obstacle != "" {
		attrs = append(attrs, "obstacle", s.Obstacle)
	}
	return attrs
}

// current returns the latest report as of now, so that a mirror that hangs does not look healthy.
func (m *Monitor) current() status.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.last
	silence := m.clock.Mono() - m.reported
	s.CutAgeSeconds += silence.Seconds()

	switch {
	case s.Phase == "":
		s.Problems = []string{"the mirror has not reached both clusters yet"}
	case silence >= silenceMax:
		s.Problems = append([]string{"the mirror has not reported for a minute"}, s.Problems...)
	}
	return s
}

// NotReady returns the mirror's problems, or nothing.
func (m *Monitor) NotReady() string { return strings.Join(m.current().Problems, "; ") }
