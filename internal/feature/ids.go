package feature

import (
	"time"

	"sekali/internal/base/units"
)

// IDWindowMax is the longest window of message ids, with IDRuns.
const IDWindowMax = 3650 * units.Day

const (
	idWindow = "sekali.dedup.window.ms"

	// shortWindowMs is the longest window that 0.5.0 takes. It leaves a longer one out, and so would store duplicates.
	shortWindowMs = int64(30 * units.Day / time.Millisecond)
)

// hasLongWindow takes settings as they are stored, or as a request gives them, with a unit.
func hasLongWindow(set map[string]string) bool {
	ms, err := units.Of(idWindow).Parse(set[idWindow])
	return err == nil && ms > shortWindowMs
}
