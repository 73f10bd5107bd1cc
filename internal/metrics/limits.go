package metrics

import "time"

const (
	// fullToldEvery: that a disk is full is logged once in so long for each partition and operation.
	fullToldEvery = time.Second

	// groupSeriesMax is the number of groups whose lag is told one by one; labelTextMax cuts what a client chose, bytes.
	groupSeriesMax = 500
	labelTextMax   = 256

	// openSeriesMax is the number of partitions whose open transactions are told one by one.
	openSeriesMax = 200
)
