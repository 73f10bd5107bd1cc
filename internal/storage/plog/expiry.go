package plog

import (
	"math"
	"time"

	"sekali/internal/clock"
)

// confirmedExpiry returns the idle time after which a producer was due when the settings were last confirmed. A replica
// that forgot one by a setting that has been taken back would store its retry again once it leads.
func confirmedExpiry(o *Options) time.Duration {
	stale := clock.Millis(o.Freshness.Staleness())
	after := o.ProducerExpire()
	if after <= 0 {
		return after // never
	}
	return after + min(stale, math.MaxInt64-after)
}
