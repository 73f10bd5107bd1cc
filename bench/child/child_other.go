//go:build !linux

package child

import (
	"errors"
	"fmt"
	"time"
)

// CPU fails: only Linux has a clock for the CPU time of another process.
func (*Process) CPU() (time.Duration, error) {
	return 0, fmt.Errorf("CPU time of another process: %w", errors.ErrUnsupported)
}
