//go:build linux

package main

import "time"

const (
	operationBytes = 256 << 10 // a larger request counts as several operations
	savedBytes     = 2.5e6     // an idle volume saves up both allowances for as long as so many bytes take
)

// limits says when a volume completes each request. Bytes and operations have an allowance each.
type limits struct {
	megabytes, operations float64 // a second
	latency               time.Duration

	bytesPaid, operationsPaid time.Duration // when each allowance has paid for all requests so far
}

// complete returns the end of a request that arrives now. Requests end in the order of their arrival.
func (l *limits) complete(now time.Duration, bytes int) time.Duration {
	operations := (bytes + operationBytes - 1) / operationBytes
	savedUp := time.Duration(savedBytes * 1e3 / l.megabytes)

	l.bytesPaid = max(l.bytesPaid, now-savedUp) + time.Duration(float64(bytes)*1e3/l.megabytes)
	l.operationsPaid = max(l.operationsPaid, now-savedUp) + time.Duration(float64(operations)*1e9/l.operations)

	return max(now, l.bytesPaid, l.operationsPaid) + l.latency
}
