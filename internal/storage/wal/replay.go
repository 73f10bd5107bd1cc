package wal

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path"
	"sync"

	"sekali/internal/vfs"
)

// windowBytes is how much data a replay collects before it writes, each file with one call.
const windowBytes = 12 << 20

// Outcome is what a replay did for one partition.
type Outcome struct {
	// End is the offset that the partition's log must reach, damaged rounds included; 0 if Err is set.
	End int64
	// Base and Size are the segment of the last entry and the position behind it: up to there that file is flushed. Both
	// are 0 if any round is damaged.
	Base, Size int64
	// Err says why the ring may still hold the only copy.
	Err error
}

// Replayed is the result of Replay.
type Replayed struct {
	Report
	Partitions map[Key]Outcome // those that have entries and were not skipped
}

// Locate returns the directory of a partition: "" to skip it, or an error that becomes its Outcome.
type Locate func(Key) (string, error)

// target is a segment file, and the entries that are still to be written to it.
type target struct {
	key     Key
	name    string
	entries []Entry
	missing bool
	err     error
}

type segmentID struct {
	Key
	base int64
}

type replay struct {
	fs      vfs.FS
	locate  Locate
	dirs    map[Key]string
	out     map[Key]Outcome
	byID    map[segmentID]*target
	targets []*target

	window    []byte
	windowMax int
}

func newReplay(fs vfs.FS, locate Locate) *replay {
	return &replay{fs: fs, locate: locate, dirs: map[Key]string{}, out: map[Key]Outcome{}, byID: map[segmentID]*target{}}
}

// Replay writes the entries into the segment files and flushes those, workers at a time. It writes bytes that a file
// seems to have too: after a failed flush the page cache shows what the disk lacks (I15). It creates no file, since a
// segment's name is durable before its first entry: a missing one was removed by retention, or is a loss that the
// recovery of its log reports. The error is that of Scan; those of segment files are in the outcomes.
func (r *Reader) Replay(locate Locate, workers int) (Replayed, error) {
	p := newReplay(r.fs, locate)
	p.windowMax = int(min(r.Size, windowBytes))
	rep, err := r.Scan(p.add)
	if err != nil {
		return Replayed{}, err
	}

	p.writeWindow()
	p.each(workers, func(f vfs.File) error { return f.StartWriteback(0, 1<<31) }) // so that the flushes overlap
	p.each(workers, vfs.File.Datasync)

	for _, t := range p.targets {
		if t.err != nil {
			p.out[t.key] = Outcome{Err: fmt.Errorf("replaying the write-ahead log: %w", t.err)}
		}
	}
	return p.result(rep), nil
}

func (p *replay) result(rep Report) Replayed {
	if len(rep.Damage) > 0 {
		for k, o := range p.out {
			p.out[k] = Outcome{End: o.End, Err: o.Err}
		}
	}
	return Replayed{rep, p.out}
}

// targetOf notes an entry in the outcome of its partition and returns its file; nil if it has none.
func (p *replay) targetOf(e Entry) *target {
	dir, known := p.dirs[e.Key]
	if !known {
		var err error
		if dir, err = p.locate(e.Key); err != nil {
			dir, p.out[e.Key] = "", Outcome{Err: err}
		}
		p.dirs[e.Key] = dir
	}
	if dir == "" {
		return nil
	}

	p.out[e.Key] = Outcome{End: e.End, Base: e.Base, Size: e.Pos + int64(len(e.Data))}
	t := p.byID[segmentID{e.Key, e.Base}]
	if t == nil {
		t = &target{key: e.Key, name: SegmentPath(dir, e.Base)}
		p.byID[segmentID{e.Key, e.Base}] = t
		p.targets = append(p.targets, t)
	}
	return t
}

func (p *replay) add(e Entry) error {
	t := p.targetOf(e)
	if t == nil || e.Data == nil {
		return nil
	}

	if p.window == nil {
		p.window = make([]byte, 0, p.windowMax)
	} else if len(p.window)+len(e.Data) > p.windowMax {
		p.writeWindow()
	}

	at := len(p.window)
	p.window = append(p.window, e.Data...)
	e.Data = p.window[at:]
	t.entries = append(t.entries, e)
	return nil
}

// SegmentPath is the .log file of the segment with this base offset in a partition's directory.
func SegmentPath(dir string, base int64) string {
	return path.Join(dir, fmt.Sprintf("%020d.log", base))
}

func (p *replay) writeWindow() {
	for _, t := range p.targets {
		if len(t.entries) > 0 {
			p.use(t, t.write)
			t.entries = t.entries[:0]
		}
	}
	p.window = p.window[:0]
}

// write stores each run of adjacent entries with one call.
func (t *target) write(f vfs.File) error {
	var run [][]byte
	length := int64(0)
	for i, e := range t.entries {
		run = append(run, e.Data)
		length += int64(len(e.Data))
		end := e.Pos + int64(len(e.Data))
		if i+1 < len(t.entries) && t.entries[i+1].Pos == end {
			continue
		}
		if _, err := f.WritevAt(run, end-length); err != nil {
			return err
		}
		run, length = run[:0], 0
	}
	return nil
}

// use calls fn with a target's file, unless that is missing or has failed.
func (p *replay) use(t *target, fn func(vfs.File) error) {
	if t.missing || t.err != nil {
		return
	}

	f, err := p.fs.OpenFile(t.name, os.O_RDWR, 0)
	switch {
	case err == nil:
		t.err = errors.Join(fn(f), f.Close())
	case errors.Is(err, iofs.ErrNotExist):
		t.missing = true
	default:
		t.err = err
	}
}

func (p *replay) each(workers int, fn func(vfs.File) error) {
	share := func(first int) {
		for i := first; i < len(p.targets); i += max(workers, 1) {
			p.use(p.targets[i], fn)
		}
	}

	var wg sync.WaitGroup
	for first := 1; first < min(workers, len(p.targets)); first++ {
		wg.Go(func() { share(first) })
	}
	share(0)
	wg.Wait()
}

// Resume returns the ring of a replay that skipped no partition. It takes no rounds, since its last one may be in the
// page cache alone, but its entries can be voided or replayed again.
func (r *Reader) Resume(done Replayed) *Ring {
	ring := &Ring{fs: r.fs, dir: r.dir, c: r.Control, next: done.next, last: map[Key]uint64{}}
	for k := range done.Partitions {
		ring.last[k] = done.next - 1
	}
	return ring
}
