package batch

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// A coder that passes from one bubble to the next ends the process.
func TestZstdInSeveralBubbles(t *testing.T) {
	roundTrip := func(t *testing.T) {
		for _, size := range []int{10, 2 * windowLen} {
			var b Builder
			b.Add(Record{Value: make([]byte, size)})
			if _, err := b.Done(Attrs(Zstd), -1, -1, -1).Validate(Limits{Deep: true, Stored: true}); err != nil {
				t.Errorf("%d bytes: %v", size, err)
			}
		}
	}

	// Two collections empty the pools of what other tests have left.
	runtime.GC()
	runtime.GC()

	synctest.Test(t, roundTrip)
	synctest.Test(t, roundTrip)
	roundTrip(t)
}
