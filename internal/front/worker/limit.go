package worker

import (
	"cmp"
	"time"
)

const (
	// Without MaxRecords, a transaction takes up to usualRecords, and up to mostRecords if the function is quick. The
	// limit does not follow a slow function below usualRecords, because its cost may be one for each call. The bytes need
	// no limit here: a transaction has at most one response of the Feed from each leader.
	usualRecords, mostRecords = 500, 20_000
	// quickCall is how long the function is meant to take for more than usualRecords.
	quickCall = 100 * time.Millisecond
)

// limit says how many records the next transaction may take.
type limit struct {
	records     int
	usual, most int
	timeout     time.Duration
}

func newLimit(maxRecords int, timeout time.Duration) limit {
	usual := cmp.Or(maxRecords, usualRecords)
	return limit{records: usual, usual: usual, most: cmp.Or(maxRecords, mostRecords), timeout: timeout}
}

// committed notes a transaction with its number of records, the time of its function, and its whole time.
func (l *limit) committed(records int, call, whole time.Duration) {
	switch {
	case whole >= l.timeout/4:
		l.records = min(l.records, l.usual)
	case l.records < l.usual:
		l.records += min(l.records, l.usual-l.records)
	case records > 0:
		// A few records say little about many, so only a transaction that was nearly full raises the limit.
		quick := int(min(quickCall*time.Duration(records)/max(call, 1), mostRecords))
		l.records = max(l.usual, min(quick, max(l.records, 2*records), l.most))
	}
}

// exceeded notes that a transaction may have failed because it had so many records.
func (l *limit) exceeded(records int) {
	l.records = max(min(records/2, l.usual), 1)
}

// shrink notes that a transaction has met a limit on size, and reports whether its growth may be the cause. Such a
// limit stays, so no later transaction gets more than half as many records.
func (l *limit) shrink(records int) (hadGrown bool) {
	if records <= l.usual {
		return false
	}
	l.records, l.most = l.usual, max(records/2, l.usual)
	return true
}
