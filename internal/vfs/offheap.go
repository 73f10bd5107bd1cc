package vfs

import "runtime"

// OffHeap returns n zero bytes that are valid while owner is reachable. They cost only the pages that are touched, and
// the collector lets no garbage grow in proportion to them.
func OffHeap[T any](owner *T, n int) ([]byte, error) {
	b, err := mapAnonymous(int64(n))
	if err == nil {
		runtime.AddCleanup(owner, func(b []byte) { _ = unmapOS(b) }, b) // nobody is left to report to
	}
	return b, err
}
