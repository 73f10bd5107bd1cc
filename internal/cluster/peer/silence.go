package peer

import "time"

const (
	defaultSilence  = 2 * time.Second
	ticksPerSilence = 8
)

// SilenceBeyond returns the Config.Silence for a node that waits so long for a late peer. A broken link takes a
// follower out of the ISR at once, so the link must outlast that wait. The margin covers the pause between two pings.
func SilenceBeyond(patience time.Duration) time.Duration {
	return max(defaultSilence, patience+patience/3)
}
