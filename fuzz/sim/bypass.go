package sim

import (
	"sync/atomic"

	"sekali/internal/storage/wal"
	"sekali/internal/storage/wal/bypasstest"
	"sekali/internal/vfs"
)

// bypassCuts counts the power cuts that have met a forced bypass of the write-ahead log. Runs may share it.
type bypassCuts struct {
	during atomic.Int64
	after  atomic.Int64 // the process had gone back to the ring
}

// bypassingFS is the file system of a process whose bypass is forced on and off.
type bypassingFS struct {
	*vfs.Injector
	bypass *bypasstest.Switch
	cuts   *bypassCuts
}

// No other process of the simulator would bypass the ring, since its rounds are too small and take no time.
func init() {
	wal.ForceBypass = func(fs vfs.FS, offered int64) bool {
		forced, ok := fs.(*bypassingFS)
		return ok && forced.bypass.Takes(offered)
	}
}

func newBypassingFS(inj *vfs.Injector, seed uint64, cuts *bypassCuts) *bypassingFS {
	const longest = 8 // a process lives for few rounds, of few logs
	return &bypassingFS{inj, bypasstest.New(seed, longest), cuts}
}

func (f *bypassingFS) countCut() {
	switch f.bypass.State() {
	case bypasstest.Bypassing:
		f.cuts.during.Add(1)
	case bypasstest.Returned:
		f.cuts.after.Add(1)
	}
}
