package clock

import "time"

// InBubble reports whether the goroutine runs in a bubble of testing/synctest, whose time is simulated. That package
// cannot be asked, but only there does the present lack a monotonic reading, which Round removes and == compares.
func InBubble() bool {
	now := time.Now()
	return now == now.Round(0) //nolint:staticcheck // Equal would ignore the monotonic reading
}
