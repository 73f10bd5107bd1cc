package store

import (
	"slices"
	"time"

	"sekali/internal/storage/plog"
)

const (
	// A round of the ring up to costSmall bytes measures the time of a flush, and one from costLarge on that of a byte.
	costSmall   = 32 << 10
	costLarge   = 512 << 10
	costSamples = 16

	// ownFlushSteps: the flush of a file that has grown waits for its data, its metadata and the device's cache in turn.
	ownFlushSteps = 3
	// createFlushes is the number of flushes that the creation of a ring makes.
	createFlushes = 4

	// The bounds of deviceCost.limit, which keep a wrong measurement from costing much.
	sharedBytesMin = 64 << 10
	sharedBytesMax = 1 << 20

	// probeRounds: after so many rounds without a large one in the ring, one uses it regardless, to measure it again.
	probeRounds = 64
)

// deviceCost chooses how a log's bytes become durable. The ring writes them twice and saves the log a flush, so it is
// for logs whose bytes take the device less time than that flush. Both times are measured. Under syncer.turn.
type deviceCost struct {
	flush, perMiB samples
	unmeasured    int // rounds of many logs since the last sample of perMiB
}

// logged notes that the ring took so long for a round.
func (c *deviceCost) logged(bytes int64, took time.Duration) {
	switch {
	case bytes <= costSmall || took < c.flush.least():
		c.flush.add(took)
	case bytes >= costLarge:
		writing := max(took-c.flush.least(), took/8)
		c.perMiB.add(writing * (1 << 20) / time.Duration(bytes))
		c.unmeasured = 0
	}
}

// limit returns the most bytes with which a log of the next round uses the ring. Workers flush files at the same time,
// so a round with no more logs than those has little to save.
func (c *deviceCost) limit(logs, workers int) int64 {
	if logs <= workers {
		return plog.StagedBytesMax
	}

	c.unmeasured++
	if c.unmeasured%probeRounds == 0 {
		return sharedBytesMax
	}

	perMiB := c.perMiB.typical()
	if perMiB == 0 {
		return plog.StagedBytesMax
	}
	saved := ownFlushSteps * c.flush.least() / time.Duration(workers)
	return min(max(int64(saved*(1<<20)/perMiB), sharedBytesMin), sharedBytesMax)
}

// samples holds the last measurements of a duration.
type samples struct {
	last  [costSamples]time.Duration
	count uint64
}

func (s *samples) add(d time.Duration) {
	s.last[s.count%costSamples] = d
	s.count++
}

// least is the shortest sample; 0 without samples.
func (s *samples) least() time.Duration {
	return slices.Min(s.last[:min(max(s.count, 1), costSamples)])
}

// typical is the lower quartile, which leaves out the waits for other writes; 0 without samples.
func (s *samples) typical() time.Duration {
	sorted, n := s.last, min(s.count, costSamples)
	slices.Sort(sorted[:n])
	return sorted[n/4]
}
