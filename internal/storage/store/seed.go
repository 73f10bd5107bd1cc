package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"sekali/internal/feature"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// Marks is what the offset files are to say about a seeded copy: the fields of its plog.Image, and the recovery point
// that Image.Files returned.
type Marks struct{ Start, End, Recovery, FirstDirty int64 }

// A copy is written in pieces that go to the disk at once, and waits for them every so often: dirty pages that pile up
// would hold up the flushes that acknowledgements wait for.
const (
	seedBufferBytes = 256 << 10
	seedFlushBytes  = 32 * seedBufferBytes
)

// Seed replaces a copy, lost or not, by the files of another replica's plog.Image. The node must be outside the
// partition's in-sync set (R6). fill puts the files into a directory of a temporary name, a name that comes again
// starting over, and one without content being removed; no lock is held meanwhile, and it must return before Close. If
// it fails nothing has changed; after a later error the copy is in Lost.
func (s *Store) Seed(tp TP, fill func(put plog.PutFile) (Marks, error)) error {
	p, err := s.copyOf(tp)
	if err != nil {
		return err
	}

	id, err := newID(s.c.Rand)
	if err != nil {
		return err
	}
	dir := path.Join(s.c.Dir, movedName(p.tp.Topic, p.tp.Partition, id, dirFuture))

	evictions := p.evictions.Load()
	marks, err := s.build(p, dir, fill)
	if err == nil {
		err = s.install(p, evictions, dir, marks)
	}
	if err != nil {
		s.report("removing an unfinished copy", vfs.RemoveAll(s.c.FS, dir))
	}
	return err
}

// build makes a whole partition directory, durably.
func (s *Store) build(p *part, dir string, fill func(plog.PutFile) (Marks, error)) (Marks, error) {
	if err := s.c.FS.MkdirAll(dir, 0o755); err != nil {
		return Marks{}, fmt.Errorf("store: %w", err)
	}

	buffer := make([]byte, seedBufferBytes)
	m, err := fill(func(name string, size int64, content io.Reader) error {
		if strings.ContainsAny(name, `/\`) || !ourFile(name) || name == TopicIDFile || size < 0 {
			return fmt.Errorf("store: %q of %d bytes is no file of a partition's image", name, size)
		}
		if content == nil {
			return vfs.IgnoreMissing(s.c.FS.Remove(path.Join(dir, name)))
		}
		if _, isRun := idmap.ParseRunName(name); isRun {
			if err := s.UseFeature(feature.IDRuns); err != nil {
				return err
			}
		}
		return s.receive(path.Join(dir, name), size, content, buffer)
	})
	if err != nil {
		return m, err
	}
	if min(m.Start, m.Recovery, m.FirstDirty) < 0 || max(m.Start, m.Recovery) > m.End {
		return m, fmt.Errorf("store: the image of %s has impossible offsets: %+v", p.tp, m)
	}

	// From level 5 on, every sender has verified its transaction indexes. Without this file the copy is read for that.
	features, err := Features(s.c.FS, s.c.Dir)
	if slices.Contains(features, feature.ClusterLevel5) {
		err = vfs.WriteFileAtomic(s.c.FS, dir, plog.AbortedFile, checkpoint.Encode[int](nil, nil))
	}
	if err != nil {
		return m, fmt.Errorf("store: %w", err)
	}
	if err := WritePartitionID(s.c.FS, dir, p.tp.ID); err != nil { // flushes the directory too
		return m, fmt.Errorf("store: %w", err)
	}
	return m, nil
}

// receive writes one file and flushes it. It leaves the blocks alone that are reserved for a full disk.
func (s *Store) receive(name string, size int64, content io.Reader, buffer []byte) (err error) {
	f, err := s.c.FS.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	for at := int64(0); at < size && err == nil; at += int64(len(buffer)) {
		piece := buffer[:min(size-at, int64(len(buffer)))]
		if _, err = io.ReadFull(content, piece); err == nil {
			err = s.MayGrow()
		}
		if err == nil {
			_, err = f.WriteAt(piece, at)
		}
		switch end := at + int64(len(piece)); {
		case err != nil || end == size:
		case end%seedFlushBytes == 0:
			err = f.Datasync()
		default:
			err = f.StartWriteback(at, end-at)
		}
	}

	if err == nil {
		err = f.Datasync()
	}
	if err != nil {
		return fmt.Errorf("store: copying to %s: %w", name, err)
	}
	return nil
}

// install puts a directory that build made in the place of the present copy, and opens it.
func (s *Store) install(p *part, evictions int64, dir string, marks Marks) error {
	if !s.lockDisk() {
		return ErrClosed
	}
	if now, _ := s.copyOf(p.tp); now != p {
		s.unlockDisk()
		return ErrUnknownTopicID
	}
	if p.evictions.Load() != evictions { // a log that has come since may have acknowledged more than the image holds
		s.unlockDisk()
		return ErrNotHosted
	}

	parts := []*part{p}
	err := s.vacate(parts, marks)
	if err == nil {
		err = s.c.FS.Rename(dir, p.dir)
	}
	if err == nil {
		err = s.c.FS.SyncDir(s.c.Dir)
	}

	var l *plog.Log

	// With best set, a log that has lost its producer snapshot opens all the same, instead of waiting for a seed.
	if err == nil {
		p.best.Store(true)
		l, _, err = s.openCopy(p, false)
		p.best.Store(false)
	}
	if err == nil {
		p.log.Store(l)
		_ = s.sync.flush(parts, false) // a log whose flush failed says so
		s.sync.bringBack(p)
		err = l.Err()
	}

	err = s.reveal(parts, []error{err}, nil)
	s.unlockDisk()
	s.announce(parts)
	return err
}
