package plog

import (
	"bytes"
	"testing"

	"sekali/internal/vfs"
	"sekali/segment"
)

// The disk in memory keeps nothing behind the end of a file, so this looks at the calls that clear it on a real one.
func TestAStartWithoutFlushesRewritesTheLastBlock(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Written = true })
	r.fill()
	r.kill()

	name := segment.Name(0, segment.LogSuffix)
	before, flushed := r.file(name), false

	disk := vfs.Inject(r.fs)
	writes := disk.Add(vfs.Rule{Op: "writeat", Match: name})
	disk.Add(vfs.Rule{Op: "datasync", Match: name, Do: func() { flushed = writes.Hits() > 0 }})
	r.fs = disk
	succeeds(t, r.tryOpen(false))

	if same := bytes.Equal(r.file(name), before); !flushed || !same {
		t.Errorf("rewritten and flushed: %v; unchanged: %v", flushed, same)
	}
}
