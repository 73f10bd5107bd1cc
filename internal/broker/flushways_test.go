package broker

import (
	"slices"
	"syscall"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// flushWay is where a server flushes what it acknowledges.
type flushWay struct{ wal bool }

// bothWays runs a test with the write-ahead log, as the daemon has it, and without, as an embedded broker does.
func bothWays(t *testing.T, test func(*testing.T, flushWay)) {
	t.Run("ring", func(t *testing.T) { test(t, flushWay{wal: true}) })
	t.Run("segments", func(t *testing.T) { test(t, flushWay{}) })
}

func (w flushWay) config(c *Config) { c.Store.WAL = w.wal }

func (w flushWay) start(t *testing.T, change func(*Config)) *node {
	t.Helper()
	return start(t, func(c *Config) { w.config(c); change(c) })
}

// onFlushes applies a rule to every flush of records, in a segment file or in the ring.
func onFlushes(fs vfs.FS, rule vfs.Rule) vfs.FS {
	rule.Op = "datasync"
	segments, ring := rule, rule
	segments.Match, ring.Match = "*.log", "*.ring"
	return vfs.Inject(fs, segments, ring)
}

// failFlush is Mem.FailSync for the files of a log and for the ring, either of which can make its records durable.
func failFlush(fs *vfs.Mem, files string, nth int) (remove func()) {
	ofLog, ofRing := fs.FailSync(files, nth, syscall.EIO), fs.FailSync("/data/*.ring", nth, syscall.EIO)
	return func() { ofLog(); ofRing() }
}

// lastingFeatures are those that the directory keeps after a clean stop.
func lastingFeatures(fs vfs.FS) ([]string, error) {
	names, err := store.Features(fs, "/data")
	return slices.DeleteFunc(names, func(name string) bool { return name == "wal" }), err
}
