package vfs

import "unsafe"

// directAlign is the alignment of positions, lengths and buffers of a file that bypasses the page cache.
const directAlign = 4096

// BypassCache makes the writes of f go straight to the device where the system can do that, which spares a copy and the
// page cache's bookkeeping. Datasync is needed as before. From then on f takes only buffers from Aligned, at positions
// and in lengths that are multiples of 4096.
func BypassCache(f File) {
	if d, ok := f.(interface{ bypassCache() }); ok {
		d.bypassCache()
	}
}

// Aligned returns n zero bytes that begin on a multiple of 4096 in memory.
func Aligned(n int) []byte {
	b := make([]byte, n+directAlign)
	skip := -uintptr(unsafe.Pointer(&b[0])) & (directAlign - 1)
	return b[skip:][:n:n]
}
