package policy

import (
	"math"
	"slices"
	"time"
)

// History is how the source has compacted a topic, as far as the mirror has seen. A gap in the log is judged by it and
// not by the present settings, since those say nothing of the time at which the gap was made (M10).
//
// A History is replaced, never changed, so that copies of it can be used without a lock.
type History []Period

// Period is a time in which the source had certain settings.
type Period struct {
	DeleteRetentionMs int64 `json:"delete_retention_ms"`
	Compacted         bool  `json:"compacted,omitzero"`
	// Until is a time by which the source had other settings, in Unix milliseconds. It is 0 until those are seen.
	Until int64 `json:"until,omitzero"`

	seen time.Time // when the latest response with these settings had arrived
}

// PeriodOf returns a period with some settings that has not ended.
func PeriodOf(s Settings) Period {
	return Period{DeleteRetentionMs: s.DeleteRetention().Milliseconds(), Compacted: s.Compacted()}
}

// Observe adds the settings that a request has just returned. It reports whether the history lacked them.
func (h History) Observe(s Settings, asked time.Time) (next History, added bool) {
	now := time.Now()
	found := PeriodOf(s)
	found.seen = now

	for _, p := range h {
		if p.DeleteRetentionMs == found.DeleteRetentionMs && p.Compacted == found.Compacted {
			continue
		}

		// Responses overtake each other. Only a request that was sent after another's response shows a later state.
		if p.Until == 0 && asked.After(p.seen) {
			p.Until = now.UnixMilli()
		}
		next = append(next, p)
	}
	return append(next, found), len(next) == len(h)
}

// Since returns the smallest delete.retention.ms from a time on, and whether the topic was compacted in that time.
func (h History) Since(unixMs int64) (retention time.Duration, compacted bool) {
	retention = math.MaxInt64
	for _, p := range h {
		if !p.endedBefore(unixMs) {
			retention = min(retention, time.Duration(p.DeleteRetentionMs)*time.Millisecond)
			compacted = compacted || p.Compacted
		}
	}
	return retention, compacted
}

// EverCompacted reports whether compaction may have changed a batch since the mirror read it.
func (h History) EverCompacted() bool {
	return slices.ContainsFunc(h, func(p Period) bool { return p.Compacted })
}

// Forget drops the periods that ended before a time, unless EverCompacted needs them.
func (h History) Forget(unixMs int64) (kept History) {
	for i, p := range h {
		lastCompacted := p.Compacted && !h[i+1:].EverCompacted()
		if lastCompacted || !p.endedBefore(unixMs) {
			kept = append(kept, p)
		}
	}
	return kept
}

func (p Period) endedBefore(unixMs int64) bool { return p.Until > 0 && p.Until < unixMs }
