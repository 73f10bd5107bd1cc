package proc

import "os"

// Memory is how many bytes this process may use under its control group, ulimit -d and ulimit -v; 0 if no limit is
// known.
func Memory() int64 {
	least := int64(unlimited)
	data, _ := dataLimit() // 0 if unknown
	for _, limit := range []int64{memoryLimit(os.DirFS("/")), int64(min(data, unlimited)), AddressSpace()} {
		if limit > 0 {
			least = min(least, limit)
		}
	}

	if least == unlimited {
		return 0
	}
	return least
}
