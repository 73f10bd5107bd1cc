package plog

import (
	"sekali/internal/base/retention"
	"sekali/segment"
)

// verdict is what retention has found to be expired in a cluster node's log, while that waits for a confirmation of
// the settings. A limit of size has no date from which it was due, so the verdict's own moment stands in. It is under
// Log.chore.
type verdict struct {
	below int64 // the offsets below it have expired; 0: there is no verdict
	by    Config
	at    retention.Moment
}

// confirmed returns how many of the expired segments may go now, and notes the rest for a later call. asOf must have
// been read before cfg. What lies below the log start is deleted already, and waits for nothing.
func (v *verdict) confirmed(
	f *retention.Freshness, asOf retention.Moment, cfg *Config, start int64, expired []*segment.Segment,
) int {
	if f == nil {
		return len(expired)
	}

	// A verdict lets segments go once the settings are the same and were confirmed after it. Until then it is not
	// replaced, or its moment would keep moving ahead of the confirmations.
	stands := v.below > start && v.by == *cfg
	waits := stands && asOf < v.at
	limit := start
	if stands && !waits {
		limit = v.below
	}

	n := len(expired)
	if n == 0 {
		*v = verdict{}
	} else if !waits {
		*v = verdict{below: expired[n-1].NextOffset(), by: *cfg, at: f.Now()}
	}

	for n > 0 && expired[n-1].NextOffset() > limit {
		n--
	}
	return n
}
