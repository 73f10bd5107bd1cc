package vfs

import "unsafe"

// hugePage is the size of a huge page on systems whose ordinary pages have 4 KiB.
const hugePage = 2 << 20

// Contiguous returns n zero bytes, aligned like those of Aligned, in huge pages where the system grants them. A device
// takes a direct write as a list of physically contiguous pieces, and a short list is faster. The bytes are valid until
// free is called.
func Contiguous(n int) (b []byte, free func()) {
	all, err := mapAnonymous(int64(n + hugePage))
	if err != nil {
		return Aligned(n), func() {}
	}

	// Skip to the first border of a huge page. The mapping has one such page to spare for that.
	b = all[-uintptr(unsafe.Pointer(&all[0]))&(hugePage-1):][:n:n]
	adviseHuge(b)
	return b, func() { _ = unmapOS(all) } // it fails only for a range that is not a mapping
}

// Sparse is Contiguous in ordinary pages, of which only those that are touched cost memory.
func Sparse(n int) (b []byte, free func()) {
	b, err := mapAnonymous(int64(n))
	if err != nil {
		return Aligned(n), func() {}
	}
	return b, func() { _ = unmapOS(b) } // it fails only for a range that is not a mapping
}
