package vfs

import (
	"errors"
	"unsafe"
)

// DirectAlign is the alignment of positions, lengths and buffers of a file that bypasses the page cache.
const DirectAlign = 4096

// BypassCache makes the writes of f go straight to the device where the system can do that, which spares a copy and the
// page cache's bookkeeping. Datasync is needed as before. From then on f takes only buffers from Aligned, at positions
// and in lengths that are multiples of 4096.
func BypassCache(f File) {
	if d, ok := f.(interface{ bypassCache() }); ok {
		d.bypassCache()
	}
}

// directFile is a File that may take single writes past the page cache, beside its ordinary reads and writes.
type directFile interface {
	takesDirect() bool
	writeDirect(blocks [][]byte, off int64) error
}

// TakesDirect reports whether the file system of f offers direct writes.
func TakesDirect(f File) bool {
	d, ok := f.(directFile)
	return ok && d.takesDirect()
}

// WriteDirect is WritevAt past the page cache, for a file that TakesDirect. off, and the address and length of each
// piece, are multiples of DirectAlign. It must not overlap another write. Datasync is needed as before.
//
// An error that is errors.ErrUnsupported means that nothing was written, and that WritevAt may still work. After any
// other, the blocks may hold anything.
func WriteDirect(f File, blocks [][]byte, off int64) error {
	if d, ok := f.(directFile); ok {
		return d.writeDirect(blocks, off)
	}
	return errors.ErrUnsupported
}

// Aligned returns n zero bytes that begin on a multiple of 4096 in memory.
func Aligned(n int) []byte {
	b := make([]byte, n+DirectAlign)
	skip := -uintptr(unsafe.Pointer(&b[0])) & (DirectAlign - 1)
	return b[skip:][:n:n]
}
