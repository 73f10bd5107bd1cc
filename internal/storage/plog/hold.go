package plog

import (
	"math"

	"sekali/segment"
)

// unheld returns how many of the expired segments at the front Options.Hold lets go. It has no say in those that are
// below the log start or beyond the size limit, nor in those of a tiered log, whose records stay in the bucket.
func unheld(l *Log, cfg *Config, start int64, expired []*segment.Segment) int {
	if cfg.Tier.On {
		return len(expired)
	}

	var byTime []int64 // the ends of the segments that have only outlived retention.ms
	var places []int
	total := l.Size()
	for i, s := range expired {
		oversize := cfg.RetainBytes >= 0 && total-cfg.RetainBytes >= s.Size()
		if s.NextOffset() > start && !oversize {
			byTime, places = append(byTime, s.NextOffset()), append(places, i)
		}
		total -= s.Size()
	}

	permitted := Tiered(l).Permit(byTime)
	for i, end := range byTime {
		if end > permitted {
			return places[i]
		}
	}
	return len(expired)
}

// Permit asks Options.Hold, for whoever applies the partition's retention by time.
func (t Tier) Permit(expired []int64) (below int64) {
	if t.l.o.Hold == nil {
		return math.MaxInt64
	}
	return t.l.o.Hold(expired)
}

// CompactedBelow returns how far compaction has come in a log.
func CompactedBelow(l *Log) int64 { return l.firstDirty.Load() }
