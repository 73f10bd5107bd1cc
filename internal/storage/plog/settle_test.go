package plog

import (
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

// uncaching is a file system that notes from where files are dropped from the page cache.
type uncaching struct {
	vfs.FS
	from []int64
}

type uncachingFile struct {
	vfs.File
	fs *uncaching
}

func (u *uncaching) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return uncachingFile{f, u}, nil
}

func (f uncachingFile) Uncache(off, n int64) error {
	f.fs.from = append(f.fs.from, off)
	return f.File.Uncache(off, n)
}

// TestCacheBelowTheMarkIsKept: without any index entry on disk, a start keeps the cached pages below the durable mark,
// and believes none above it (I15).
func TestCacheBelowTheMarkIsKept(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 16 << 20 })
	const flushed = 10
	for seq := range int32(2 * flushed) {
		if _, err := r.log.Append(in(values(1, 0, seq, 0, strings.Repeat("v", folioMax/4)))); err != nil {
			t.Fatal(err)
		}
		if seq == flushed-1 {
			r.sync()
			r.marks.persist(MarkDurable, flushed)
		}
	}
	r.mem.FailSync(testDir+"/*.log", 1, errIO)
	r.sync()
	r.kill()
	u := &uncaching{FS: r.fs}
	r.fs = u
	r.open(false)
	if high := r.log.Offsets().High; high != flushed || !slices.Equal(u.from, []int64{2 * folioMax}) {
		t.Errorf("high watermark %d, pages dropped from %v", high, u.from)
	}
}
