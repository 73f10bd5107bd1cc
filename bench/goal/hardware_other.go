//go:build !linux

package goal

// hardware is read from /proc, which only Linux has.
func hardware() (string, uint64) { return "an unknown processor", 0 }
