package proc

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"
)

// ReleaseStartupPages unmaps the resident pages of the executable's code and constants. Package initialisers touch many
// that are never used again, above all etcd's on a single node. The others come back from the page cache on their next
// use. Call it once, after the start.
func ReleaseStartupPages() error {
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return err
	}

	for _, m := range releasable(string(smaps), reflect.ValueOf(releasable).Pointer()) {
		if _, _, errno := syscall.Syscall(syscall.SYS_MADVISE, m.start, m.end-m.start, syscall.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("madvise: %w", errno)
		}
	}
	return nil
}

// mapping is one entry of /proc/self/smaps.
type mapping struct {
	start, end uintptr
	file       string // device and inode; empty if it has none
	writable   bool
	clean      int // how many of the counters Anonymous and Swap are known to be 0
}

// releasable returns the mappings of the file that holds the address code, if that file can restore them. A read-only
// mapping may have private pages all the same: relocations of a position-independent executable, or breakpoints.
func releasable(smaps string, code uintptr) []mapping {
	var all []mapping
	var executable string
	for line := range strings.Lines(smaps) {
		// An entry begins with "START-END PERMISSIONS OFFSET DEVICE INODE", and goes on with lines such as "Swap: 0 kB".
		switch f := strings.Fields(line); {
		case len(f) >= 5 && !strings.HasSuffix(f[0], ":"):
			m := mapping{writable: strings.Contains(f[1], "w")}
			if _, err := fmt.Sscanf(f[0], "%x-%x", &m.start, &m.end); err != nil {
				return nil
			}
			if f[4] != "0" {
				m.file = f[3] + " " + f[4]
			}
			if m.start <= code && code < m.end {
				executable = m.file
			}
			all = append(all, m)
		case len(all) > 0 && len(f) == 3 && (f[0] == "Anonymous:" || f[0] == "Swap:") && f[1] == "0":
			all[len(all)-1].clean++
		}
	}

	return slices.DeleteFunc(all, func(m mapping) bool {
		return m.file == "" || m.file != executable || m.writable || m.clean != 2
	})
}
