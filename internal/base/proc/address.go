package proc

import (
	"fmt"
	"math/bits"
	"os"
	"strings"
)

// AddressSpace is how many bytes this process can still map, under both ulimit -v and the width of the kernel's
// addresses (39 bits on some arm64 boards); 0 if that is not known.
func AddressSpace() int64 {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return 0
	}
	limit, err := addressLimit()
	if err != nil {
		return 0
	}
	return addressSpace(string(maps), limit)
}

// addressSpace reads the width of addresses from the place of the stack, which is near their top.
func addressSpace(maps string, limit uint64) int64 {
	var used, top uint64
	for line := range strings.Lines(maps) {
		var from, to uint64
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil {
			return 0
		}
		used += to - from
		if strings.HasSuffix(strings.TrimSpace(line), " [stack]") {
			top = 1 << min(bits.Len64(to-1), 62)
		}
	}

	if top == 0 {
		return 0
	}
	return max(int64(min(top, limit))-int64(used), 1)
}
