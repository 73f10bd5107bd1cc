package adminapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/tier/whole"
)

// bucketContext bounds a request's wait for the bucket. Unless timeoutMs is positive, the node's setting holds.
func (s *Handlers) bucketContext(timeoutMs int32) (context.Context, context.CancelFunc) {
	if s.core.Tier() == nil {
		return context.Background(), func() {}
	}
	limit := s.settings.Current().Tier().ListTimeout
	if timeoutMs > 0 {
		limit = time.Duration(timeoutMs) * time.Millisecond
	}
	return clock.WithTimeout(s.core.Tier().Context(), s.clk, limit)
}

// listTierEnd responds to ListOffsets for the last offset in the tier (latestTiered), or else for the first that is not
// uploaded yet. Both find nothing while the tier is empty.
func (s *Handlers) listTierEnd(out *kmsg.ListOffsetsResponseTopicPartition, w whole.Log, question int64) {
	switch m := w.Mark(); {
	case !m.Holds():
	case question == latestTiered:
		out.Offset, out.LeaderEpoch = m.End-1, m.Epoch
	default:
		out.Offset, out.LeaderEpoch = m.End, s.epochOf(w, m.End, w.Offsets().End)
	}
}
