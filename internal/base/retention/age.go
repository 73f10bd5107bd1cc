package retention

import (
	"math"

	"sekali/internal/clock"
)

// ArrivalFloorMs is how long a record stays after its arrival whatever its timestamp is, unless the policy itself is
// shorter. Consumers get a day to read a backfill.
const ArrivalFloorMs = 24 * 3600 * 1000

// Ages decides what is old enough to go. All times are milliseconds, and dates are by the wall clock.
type Ages struct {
	Calm *clock.Calm // nil: Now is believed
	Now  int64
}

// Of returns the time that has passed since a date.
func (a Ages) Of(date int64) int64 {
	if a.Calm == nil {
		return max(a.Now-date, 0)
	}
	return a.Calm.Age(date)
}

// Ago returns a date that is at most age old.
func (a Ages) Ago(age int64) int64 {
	if a.Calm == nil || age == 0 {
		return a.Now - age
	}
	return a.Calm.Ago(age)
}

// Written is clock.Calm.Written.
func (a Ages) Written(changed int64) int64 {
	if a.Calm == nil {
		return changed
	}
	return a.Calm.Written(changed)
}

// Passed reports whether a whole window has passed since a date.
func (a Ages) Passed(date, window int64) bool {
	if a.Calm == nil {
		return a.Now-date >= window
	}
	return a.Calm.Passed(date, window)
}

// Outlived reports whether more than keep has passed since a date. Nothing outlives a negative keep.
func (a Ages) Outlived(date, keep int64) bool {
	return keep >= 0 && keep < math.MaxInt64 && a.Passed(date, keep+1)
}

// Lagging is clock.Calm.Lagging. It is for a date that stands for earlier ones too.
func (a Ages) Lagging(window int64) int64 {
	if a.Calm == nil {
		return a.Now
	}
	return min(a.Now, a.Calm.Lagging(window))
}

// Expired reports whether records have outlived keep. newest is their largest timestamp, and arrived returns when the
// last of them arrived. The client chose the timestamp, so it cannot take them below ArrivalFloorMs.
func (a Ages) Expired(newest int64, arrived func() int64, keep int64) bool {
	if !a.usable(newest) {
		return keep >= 0 && a.Outlived(arrived(), keep)
	}
	return a.Outlived(newest, keep) && a.Outlived(arrived(), min(keep, ArrivalFloorMs))
}

// CountsFrom returns one date that can stand for both of Expired's, under any policy that is set later.
func (a Ages) CountsFrom(newest, arrived int64) int64 {
	if a.usable(newest) && a.Of(newest) < a.Of(arrived) {
		return newest
	}
	return arrived
}

// usable is false for a missing timestamp, and for one from the future, which would keep its records and all behind
// them until then.
func (a Ages) usable(timestamp int64) bool { return timestamp >= 0 && timestamp <= a.Now }
