package peer

import (
	"testing"
	"time"
)

// The limits differ during a rolling change of the settings, and beside an earlier release.
func TestIdleLinkHoldsBetweenALongLimitAndTheDefault(t *testing.T) {
	t.Parallel()
	ca, cb := two(t)
	ca.Silence, cb.Silence = time.Hour, 0
	a, b := linked(t, ca, cb)

	time.Sleep(defaultSilence * 3 / 2)
	if len(a.events)+len(b.events) > 0 {
		t.Fatal("an idle link broke")
	}
}
