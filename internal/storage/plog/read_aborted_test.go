package plog

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"sekali/internal/vfs"
)

// A read lists the aborted transactions after it has taken the batches. Here their segment goes between the two.
func TestAbortedRecordsStayHiddenWhileTheirSegmentGoes(t *testing.T) {
	for name, c := range map[string]struct {
		remove func(*rig)
		want   error
	}{
		"deletion": {func(r *rig) {
			succeeds(r.t, r.log.DeleteBefore(r.log.Offsets().High))
			r.ticks(3)
		}, ErrRange},
		// Compaction keeps the list along with the markers, so the read only has to succeed.
		"compaction": {func(r *rig) {
			_, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100})
			succeeds(r.t, err)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 900 })
			for range 20 {
				r.transaction(50, false, "aborted")
			}
			r.close()

			disk := vfs.Inject(r.fs)
			r.fs, r.o.Config.Compact = disk, true
			r.open(true)
			_, err := consume(r.log) // verifies the segments, which would hold up their removal
			succeeds(t, err)

			first := r.log.segs[0]
			disk.Add(vfs.Rule{Op: "readat", Match: "*.log", Nth: 1, Do: func() { c.remove(r) }})

			var f Fetch
			defer f.Release()
			err = r.log.Read(ReadIn{BytesMax: 500, Committed: true, Copy: true}, &f)
			if r.log.segs[0] == first {
				t.Fatal("the segment is still there")
			}

			records := bytes.Count(bytes.Join(f.Parts, nil), []byte("aborted"))
			if records > len(f.Aborted) || !errors.Is(err, c.want) {
				t.Errorf("%d aborted records, %d listed; error %v, want %v", records, len(f.Aborted), err, c.want)
			}
		})
	}
}

// A trim into an open transaction raises the start and the stable offset. A read that saw only the latter would take
// the records between them for decided.
func TestATrimShowsNoOpenTransaction(t *testing.T) {
	const records = 20_000
	r := newRig(t)
	for range records {
		r.openTransaction(50, "open")
	}
	succeeds(t, r.sync())

	var over atomic.Bool
	var reader sync.WaitGroup
	defer reader.Wait()
	defer over.Store(true)

	reader.Go(func() {
		var f Fetch
		defer f.Release()

		for !over.Load() {
			err := r.log.Read(ReadIn{From: r.log.Offsets().Start, BytesMax: 500, Committed: true}, &f)
			if f.Size > 0 || f.Stable != f.Start || (err != nil && !errors.Is(err, ErrRange)) {
				t.Errorf("%d bytes between the start %d and the stable offset %d: %v", f.Size, f.Start, f.Stable, err)
				return
			}
		}
	})

	for offset := range int64(records) {
		succeeds(t, r.log.DeleteBefore(offset))
	}
}
