package sekali

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

// ageWarner warns of records that retention can delete as soon as they are stored, once a minute for each topic.
type ageWarner struct {
	caller front.Caller
	log    *slog.Logger
	clk    clock.Clock

	mu     sync.Mutex
	warned map[string]time.Duration // when, by topic
}

// check looks at the records of an append that has stored any.
func (w *ageWarner) check(ctx context.Context, topic string, records []front.Record, results []front.Result) {
	if slices.ContainsFunc(results, func(r front.Result) bool { return r.Err == nil }) {
		w.warn(ctx, topic, records)
	}
}

func (w *ageWarner) warn(ctx context.Context, topic string, records []front.Record) {
	if warning := w.caller.PastRetention(ctx, topic, records); warning != "" && w.due(topic) {
		w.log.WarnContext(ctx, "sekali: a record is already past the retention", "topic", topic, "what", warning)
	}
}

// due reports whether the topic has had no warning for a minute, and if so notes that it gets one now.
func (w *ageWarner) due(topic string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := w.clk.Mono()
	if at, ok := w.warned[topic]; ok && now-at < time.Minute {
		return false
	}

	if w.warned == nil {
		w.warned = map[string]time.Duration{}
	}
	maps.DeleteFunc(w.warned, func(_ string, at time.Duration) bool { return now-at >= time.Minute })
	w.warned[topic] = now
	return true
}
