package plog

import (
	"bytes"
	"runtime"
	"testing"
)

// A read's limit is a position in a segment. Here compaction merges that segment away before the read has pinned one.
func TestAReadKeepsItsLimitAcrossAMerge(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 900 })
	for range 20 {
		r.transaction(50, true, "early")
	}
	succeeds(t, r.sync())
	l := r.log
	rewind := l.moment()

	for range 19 { // they leave room in the active segment
		r.transaction(50, true, "late")
	}
	succeeds(t, r.sync())
	r.ticks(3)
	l.cfg.Compact, l.cfg.SegmentBytes = true, 1<<20
	cleaned, err := l.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100})
	if err != nil || cleaned.FirstDirty < 60 {
		t.Fatalf("%+v, %v", cleaned, err)
	}

	l.cfg.Compact = false
	r.openTransaction(50, "unflushed")
	resume := l.moment()

	// The read takes the early limit, and then waits for a segment that is not retired.
	var f Fetch
	defer f.Release()
	ended := make(chan error, 1)
	rewind()
	go func() { ended <- l.Read(ReadIn{BytesMax: 1 << 20, Copy: true}, &f) }()
	for turns := 0; turns < 1000 && len(ended) == 0; runtime.Gosched() {
		if l.readers.Load() > 0 {
			turns++
		}
	}
	resume()
	err = <-ended

	if shown := bytes.Contains(bytes.Join(f.Parts, nil), []byte("unflushed")); shown || err != nil || f.High != 78 {
		t.Errorf("high watermark %d, want 78; the unflushed record is shown: %t; error %v", f.High, shown, err)
	}
}

// moment returns what gives readers the present limits and segments again.
func (l *Log) moment() (restore func()) {
	high, stable, start := l.lim.get()
	v := l.view.Load()

	return func() {
		l.lim.set(high, stable, start)
		l.view.Store(v)
	}
}
