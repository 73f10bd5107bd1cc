package plog

import (
	"bytes"
	"runtime"
	"slices"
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

// The high watermark of an idle log stays a position in the rolled segment until the round ends, and compaction may
// replace that segment before then: by a shorter one, or by one that has another base.
func TestACompactionOvertakesARound(t *testing.T) {
	for name, transactions := range map[string]int{"shortened": 3, "merged": 20} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 900 })
			for range transactions {
				r.transaction(50, true, "early")
			}
			l, rolled := r.log, r.log.active

			endRound := r.rollInRound()
			defer endRound()
			for range 4 {
				l.Tick(r.clk.Wall())
			}

			l.cfg.Compact, l.cfg.SegmentBytes = true, 1<<20
			_, err := l.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100})
			succeeds(t, err)
			if slices.Contains(l.segs, rolled) {
				t.Fatal("the rolled segment was not replaced")
			}

			l.cfg.Compact = false
			r.openTransaction(50, "unflushed")

			var f Fetch
			defer f.Release()
			succeeds(t, l.Read(ReadIn{BytesMax: 1 << 20, Committed: true, Copy: true}, &f))
			if want := l.segs[0].Size(); int64(f.Size) != want {
				t.Errorf("%d bytes were read, and %d lie below the open transaction", f.Size, want)
			}
		})
	}
}

// rollInRound rolls the log, and begins the round that flushes the roll.
func (r *rig) rollInRound() (end func()) {
	r.log.mu.Lock()
	r.log.rollIdle()
	r.log.unlock()

	var round Round
	r.log.BeginSync(&round)
	return func() { r.log.EndSync(&round, round.Datasync()) }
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
