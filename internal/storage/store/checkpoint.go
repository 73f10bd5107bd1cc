package store

import (
	"bytes"
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"sekali/internal/storage/checkpoint"
	"sekali/internal/vfs"
)

// The offset files at the top of the data directory; all have the form of EncodeOffsets.
const (
	RecoveryFile = "recovery-point-offset-checkpoint" // flushed with indexes and snapshot
	StartFile    = "log-start-offset-checkpoint"      // log start, where it was raised
	MarkFile     = "replication-offset-checkpoint"    // the durable mark
	CleanerFile  = "cleaner-offset-checkpoint"        // first dirty offset of compaction
	HighFile     = "sekali.high"                      // durability=written: last high watermarks
	ScrubFile    = "sekali.scrub"                     // the segment at which the scrub goes on
)

// Place names a partition inside an offset file.
type Place struct {
	Topic     string
	Partition int32
}

// Offsets is the content of an offset file.
type Offsets map[Place]int64

// EncodeOffsets is Kafka's checkpoint form: a line with the version 0, one with the number of entries, then a line
// "topic partition offset" each, here sorted, the last one with a checksum in blanks.
func EncodeOffsets(o Offsets) []byte {
	list := make([]checkpoint.Offset, 0, len(o))
	for p, at := range o {
		list = append(list, checkpoint.Offset{Topic: p.Topic, Partition: p.Partition, Offset: at})
	}
	slices.SortFunc(list, func(a, b checkpoint.Offset) int {
		if c := strings.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition) - int(b.Partition)
	})
	return checkpoint.EncodeOffsets(list)
}

// DecodeOffsets reads what EncodeOffsets and Kafka write. An empty file has no entries.
func DecodeOffsets(b []byte) (Offsets, error) {
	list, fault := checkpoint.DecodeOffsets(b)
	if fault != nil {
		return nil, fault
	}
	o := make(Offsets, len(list))
	for _, e := range list {
		o[Place{e.Topic, e.Partition}] = e.Offset
	}
	return o, nil
}

// ReadOffsets reads an offset file of a data directory. A missing file has no entries; a damaged one is an error, and
// what follows from it is the caller's decision.
func ReadOffsets(fs vfs.FS, dir, name string) (Offsets, error) {
	b, err := vfs.ReadFile(fs, path.Join(dir, name))
	if errors.Is(err, iofs.ErrNotExist) {
		return Offsets{}, nil
	}
	if err == nil {
		var o Offsets
		if o, err = DecodeOffsets(b); err == nil {
			return o, nil
		}
	}
	return nil, fmt.Errorf("store: %s: %w", path.Join(dir, name), err)
}

// WriteOffsets replaces an offset file; it returns when the new one is durable.
func WriteOffsets(fs vfs.FS, dir, name string, o Offsets) error {
	if err := vfs.WriteFileAtomic(fs, dir, name, EncodeOffsets(o)); err != nil {
		return fmt.Errorf("store: %s: %w", path.Join(dir, name), err)
	}
	return nil
}

// offsetFile is one offset file of an open store. Any goroutine may ask for it to be written: calls that meet share a
// write. A failed write leaves the file of before; the next one uses a new descriptor.
type offsetFile struct {
	fs        vfs.FS
	dir, name string

	mu    sync.Mutex
	free  sync.Cond // of mu: a write has ended
	asked uint64    // calls so far
	done  uint64    // calls whose values the last ended write held
	busy  bool
	err   error // of the last ended write
}

func newOffsetFile(fs vfs.FS, dir, name string) *offsetFile {
	f := &offsetFile{fs: fs, dir: dir, name: name}
	f.free.L = &f.mu
	return f
}

// write returns when everything that was to be seen by render before the call is durable. render runs without a
// lock of the file.
func (f *offsetFile) write(render func() Offsets) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked++
	mine := f.asked
	for f.busy {
		f.free.Wait()
		if f.done >= mine {
			return f.err
		}
	}
	f.busy = true
	holds, failed := f.asked, f.err != nil
	f.mu.Unlock()
	err := f.store(render(), failed)
	f.mu.Lock()
	f.busy, f.done, f.err = false, holds, err
	f.free.Broadcast()
	return err
}

// store makes the file hold o, durably. Most starts and stops change nothing in it, and to flush a clean file costs a
// fraction of replacing it. It does need the flush, since it may be a fresh copy. After a failure the file is always
// replaced: a failed flush is never repeated (I15).
func (f *offsetFile) store(o Offsets, afterFailure bool) error {
	name, content := path.Join(f.dir, f.name), EncodeOffsets(o)

	var err error
	if !afterFailure && f.holds(content) {
		err = f.flush()
	} else {
		err = vfs.WriteFileAtomic(f.fs, f.dir, f.name, content)
	}

	if err != nil {
		return fmt.Errorf("store: %s: %w", name, err)
	}
	return nil
}

func (f *offsetFile) holds(content []byte) bool {
	name := path.Join(f.dir, f.name)
	if st, err := f.fs.Stat(name); err != nil || st.Size != int64(len(content)) {
		return false
	}

	stored, err := vfs.ReadFile(f.fs, name)
	return err == nil && bytes.Equal(stored, content)
}

func (f *offsetFile) flush() error {
	file, err := f.fs.OpenFile(path.Join(f.dir, f.name), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(file.Datasync(), file.Close()); err != nil {
		return err
	}
	return f.fs.SyncDir(f.dir)
}
