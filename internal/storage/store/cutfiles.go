package store

import (
	"errors"
	"path"
	"slices"
	"strings"

	"sekali/internal/storage/space"
	"sekali/internal/vfs"
	"sekali/segment"
)

// CutDir holds, by partition, the .cut files of replicas that were moved or replaced. Only an operator removes them.
const CutDir = "sekali.cut"

// keepCutFiles moves the .cut files out of a replica that is about to go, since no other replica has their batches.
func (s *Store) keepCutFiles(p *part) error {
	names, err := s.c.FS.ReadDir(p.dir)
	if space.Shortage(err) {
		return err
	}
	s.report("looking for .cut files", vfs.IgnoreMissing(err)) // an unreadable replica must still be replaced

	names = slices.DeleteFunc(names, func(name string) bool {
		return !strings.Contains(name, segment.CutSuffix) || strings.HasSuffix(name, ".tmp")
	})
	if len(names) == 0 {
		return nil
	}

	fs, dir := s.c.FS, path.Join(s.c.Dir, CutDir, p.tp.String())
	if err := errors.Join(fs.MkdirAll(dir, 0o755), fs.SyncDir(path.Dir(dir)), fs.SyncDir(s.c.Dir)); err != nil {
		return err
	}
	for _, name := range names {
		to, err := vfs.FreeName(fs, path.Join(dir, name))
		if err == nil {
			err = errors.Join(fs.Rename(path.Join(p.dir, name), to), fs.SyncDir(dir))
		}
		if err != nil {
			return err
		}
	}

	s.c.notice(Notice{Kind: NoticeCutFiles, TP: p.tp, Path: dir})
	return nil
}
