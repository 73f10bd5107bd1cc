//go:build !linux

package vfs

import (
	"time"

	"sekali/internal/clock"
)

// Nap blocks for d, as exactly as the runtime's timers allow.
func Nap(d time.Duration) { clock.Sleep(clock.Real(), d) }
