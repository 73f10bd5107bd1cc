//go:build sekali_bypass

package main

import (
	"fmt"
	"os"

	"sekali/internal/storage/wal"
	"sekali/internal/storage/wal/bypasstest"
	"sekali/internal/vfs"
)

// This build is for fuzz/power. It turns the bypass of the write-ahead log on and off every few rounds, and logs each
// new state. The line is written at once, so the last one tells what a power cut has met.
func init() {
	const longest = 500 // a round of that test has up to about a hundred logs
	bypass := bypasstest.New(uint64(os.Getpid()), longest)

	wal.ForceBypass = func(_ vfs.FS, offered int64) bool {
		before := bypass.State()
		takes := bypass.Takes(offered)
		if state := bypass.State(); state != before {
			fmt.Fprintf(os.Stderr, `{"msg":"forced bypass","bypass":%d}`+"\n", state)
		}
		return takes
	}
}
