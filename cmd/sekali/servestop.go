package main

import (
	"context"
	"errors"
	"time"
)

// A stop hands over, flushes and closes every partition, so its default limit grows with them.
const (
	stopBase         = 30 * time.Second
	stopPerPartition = time.Millisecond
)

// stopTimeout returns the longest that an orderly stop of a node with so many partitions may take.
func (c *serveCmd) stopTimeout(partitions int) time.Duration {
	if c.StopTimeout != nil {
		return *c.StopTimeout
	}
	return (stopBase + time.Duration(partitions)*stopPerPartition).Round(time.Second)
}

// stopAdvice says what follows from a stop that has ended with err.
func stopAdvice(err error) string {
	const scan = "the next start scans the logs that were not closed"
	if errors.Is(err, context.DeadlineExceeded) {
		return scan + "; this node's partitions need more time, so raise --stop-timeout and the supervisor's limit"
	}
	return scan
}
