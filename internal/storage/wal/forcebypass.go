package wal

import "sekali/internal/vfs"

// ForceBypass is nil in the product. A fault test sets it before it opens a store, because a real bypass of the ring
// needs a slow disk under a heavy load. It then decides in place of the store's measurements: it is asked for each log
// whose bytes of a round would go through the ring, and returns true to make that log flush its own file instead.
//
// The file system tells the stores of a process apart. The calls for one store never overlap.
var ForceBypass func(fs vfs.FS, offered int64) bool
