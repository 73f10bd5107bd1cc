package metrics

import (
	"time"

	"sekali/internal/storage/store"
)

// HeldFor is how long the last stable offset of a partition has been seen at stable; 0 before the first look at it.
func (a *OpenAges) HeldFor(topic string, partition int32, stable int64) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	h, ok := a.held[store.TP{Topic: topic, Partition: partition}]
	if !ok || h.stable != stable {
		return 0
	}
	return a.clk.Mono() - h.since
}
