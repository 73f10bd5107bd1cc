package store

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"syscall"

	"sekali/internal/storage/space"
	"sekali/internal/vfs"
)

// emptyLogBytes is about what a new partition takes: its directory and two small files.
const emptyLogBytes = 12 << 10

// Disks watches the free space of a node. Both guards are nil without Config.KeepFree.
type Disks struct {
	Data   *space.Guard
	Quorum *space.Guard // nil unless QuorumDir is on another device
}

// Disks may be called from any goroutine.
func (s *Store) Disks() Disks { return s.disks }

// DiskUsage is the space on the disks "data" and, if there is one, "quorum".
func (s *Store) DiskUsage() map[string]space.Usage {
	if s.disks.Data == nil {
		total, free, _ := s.c.FS.Free(s.c.Dir) // 0 if it is not known
		return map[string]space.Usage{"data": {Dir: s.c.Dir, Total: total, Free: free}}
	}

	all := map[string]space.Usage{"data": s.disks.Data.Usage()}
	if s.disks.Quorum != nil {
		all["quorum"] = s.disks.Quorum.Usage()
	}
	return all
}

func newDisks(c Config) (d Disks) {
	if !c.KeepFree {
		return d
	}

	if quorum := path.Join(c.Dir, QuorumDir); c.Cluster != nil && vfs.OtherDevice(c.FS, c.Dir, quorum) {
		d.Quorum = space.New(c.FS, quorum, true)
	}
	d.Data = space.New(c.FS, c.Dir, c.Cluster != nil && d.Quorum == nil)
	return d
}

// releaseSpares gives the spare blocks to a start on a full disk. If it cannot, the start may do without them.
func releaseSpares(c Config) {
	for _, dir := range []string{c.Dir, path.Join(c.Dir, QuorumDir)} {
		if err := space.Release(c.FS, dir); err != nil {
			c.notice(Notice{Kind: NoticeFault, Path: dir, Text: space.SpareFile, Err: err})
		}
	}
}

// Tend is space.Guard.Tend for both.
func (d Disks) Tend() error { return errors.Join(d.Data.Tend(), d.Quorum.Tend()) }

// mayAdd rejects more partitions of users while a disk is full.
func (d Disks) mayAdd() error {
	for _, g := range []*space.Guard{d.Data, d.Quorum} {
		if !g.Fits(space.Records) {
			return noSpace(g.Usage().Dir)
		}
	}
	return nil
}

// mayCreate is MayGrow for empty logs. The coordinators' topics, and replicas that the cluster has placed here, are
// created after records have stopped too.
func (s *Store) mayCreate(parts []*part) error {
	if s.cl == nil && slices.ContainsFunc(parts, func(p *part) bool { return !IsInternalName(p.tp.Topic) }) {
		return s.MayGrow()
	}
	if s.load.Refuses() || !s.disks.Data.Admit(space.Journal, len(parts)*emptyLogBytes) {
		return noSpace(s.c.Dir)
	}
	return nil
}

func noSpace(dir string) error { return fmt.Errorf("store: %s: %w", dir, syscall.ENOSPC) }
