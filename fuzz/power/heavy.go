//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"time"

	"sekali/internal/storage/recycle"
	"sekali/internal/vfs"
)

// profile is what differs between the ordinary load and the heavy one.
type profile struct {
	topics     []topicPlan // beside those of plan; each has a consumer
	ringSizes  []int       // of the write-ahead log, one for each start: the load wraps them, and fills them at times
	recycles   bool        // most cuts wait until segments have recycled files
	imageBytes int64       // mkfs.xfs wants 300 MiB at least; the file has holes
}

var (
	ordinaryLoad = profile{ringSizes: []int{1 << 20, 1 << 20, 2 << 20}, imageBytes: 512 << 20}

	// The heavy load keeps about 10 MB in flight over 128 partitions, in batches of 16 KiB on average, and larger batches
	// on a few more. Commit rounds then read bytes back, take several rounds of the ring, and flush some files directly.
	// Consumers follow all of them. The segments of "long" live for long enough to be written past the page cache many
	// times, both behind the ring and for their own flushes.
	heavyLoad = profile{
		topics: []topicPlan{
			{"heavy", 128, 1, 13 << 10, 0, oneMiB}, {"large", 4, 1, 64 << 10, 0, oneMiB},
			{"long", 4, 2, 48 << 10, 0, eightMiB},
		},
		ringSizes: []int{16 << 20, 32 << 20, 64 << 20, 128 << 20}, imageBytes: 4 << 30, recycles: true,
	}

	oneMiB   = map[string]string{"internal.segment.bytes": "1048576", "retention.bytes": "1048576"}
	eightMiB = map[string]string{"internal.segment.bytes": "8388608", "retention.bytes": "8388608"}
)

// recycledFiles counts the segment files that have old batches behind their end.
func recycledFiles(data string) (n int) {
	names, _ := filepath.Glob(filepath.Join(data, "*", "*.log")) // the pattern is valid
	view := recycle.View(vfs.OS())
	for _, name := range names {
		if whole, err := vfs.OS().Stat(name); err == nil && whole.Size%4096 == 0 {
			if st, err := view.Stat(name); err == nil && st.Size < whole.Size {
				n++
			}
		}
	}
	return n
}

// awaitRecycling waits, for some seconds at the most, until a running daemon writes to several recycled files.
func awaitRecycling(data string) {
	for begin := time.Now(); recycledFiles(data) < 8 && time.Since(begin) < 8*time.Second; {
		time.Sleep(200 * time.Millisecond)
	}
}

// awaitRetention waits until half of the volume is free. A daemon that is cut within seconds of each start deletes less
// than a heavy load writes.
func (v *volume) awaitRetention() error {
	for begin := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		total, free, err := vfs.OS().Free(v.at)
		if err != nil || free >= total/2 {
			return err
		}
		if time.Since(begin) > drainWithin {
			return fmt.Errorf("retention leaves only %d of %d bytes free", free, total)
		}
	}
}
