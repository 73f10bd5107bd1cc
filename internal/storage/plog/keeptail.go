package plog

import (
	"bytes"
	"fmt"
	"math"
	"path"

	"sekali/internal/vfs"
	"sekali/segment"
)

// KeepTail copies the batches from an offset to the end of a log into a new .cut file beside the segments, and returns
// its path once it is durable.
func KeepTail(l *Log, from int64) (string, error) {
	defer l.rep.enterRead().leaveRead()

	var tail Fetch
	defer tail.Release()
	if err := l.retryReplaced(func() error { return l.copyTail(from, &tail) }); err != nil {
		return "", err
	}
	if tail.More {
		return "", fmt.Errorf("plog: only %d bytes from offset %d on can be read", tail.Size, from)
	}

	name, err := vfs.FreeName(l.o.FS, path.Join(l.o.Dir, segment.Name(from, segment.CutSuffix)))
	if err != nil {
		return "", err
	}
	return name, vfs.WriteFileAtomic(l.o.FS, l.o.Dir, path.Base(name), bytes.Join(tail.Parts, nil))
}

// copyTail reads the batches from an offset to the end of a replica's log.
func (l *Log) copyTail(from int64, out *Fetch) error {
	out.Release()
	if err := l.lockReplica(ErrNotFollower); err != nil {
		return err
	}
	v, end := l.written()
	l.mu.Unlock()

	in := ReadIn{From: from, BytesMax: math.MaxInt32, AtLeast1: true, Copy: true}
	_, err := l.collect(v, &in, from, end, out)
	return err
}

// WriteBuffered makes the files of a log hold all that it does, for a caller that reads them directly.
func WriteBuffered(l *Log) error {
	defer l.rep.enterRead().leaveRead()
	for _, s := range l.view.Load().segs {
		if !s.TryPin() {
			continue
		}
		err := s.WriteBuffered()
		s.Unpin()
		if err != nil {
			return err
		}
	}
	return nil
}
