package space

import (
	"errors"
	"os"
	"path"
	"time"

	"sekali/internal/vfs"
)

const (
	// SpareFile is empty, and holds reserved blocks. It stays while the node is down.
	SpareFile = "sekali.spare"
	// TendEvery is how often Tend is to be called.
	TendEvery = 200 * time.Millisecond

	// startBytes is the free space with which a start needs no spare blocks.
	startBytes = 64 << 20

	// Spare blocks are freed only when the free space has fallen by less than restBytes over restTends calls of Tend.
	// A program that is still filling the disk would take them too.
	restBytes = 64 << 10
	restTends = 10
)

// Release frees the spare blocks in dir if a start may need them. The caller holds the data directory's lock.
func Release(fs vfs.FS, dir string) error {
	name := path.Join(dir, SpareFile)
	if there, err := vfs.Exists(fs, name); !there {
		return err
	}
	if _, free, err := fs.Free(dir); err == nil && free >= startBytes {
		return nil
	}
	return reserve(fs, name, 0)
}

// Tend measures the disk. It frees spare blocks if etcd and the coordinators are short of space, and takes them back
// when they are not. The last ones are kept for a start.
func (g *Guard) Tend() error {
	if g == nil {
		return nil
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	free, known := g.measure()
	if !known {
		return nil
	}

	// The file holds whatever lies above the floor of the journals, up to its whole size. least is kept for a start.
	p, all := g.plan, free+g.held
	least := min(4*p.unit, max(g.held, all/4))
	want := min(max(all-p.floors[Journal], least), p.spare)

	// Blocks are freed only after the free space has been at rest for restTends calls.
	g.rested++
	if want > g.held-p.unit || g.restsAt-all >= restBytes {
		g.rested, g.restsAt = 0, all
	}
	if want < g.held && g.rested < restTends {
		return nil
	}

	change := max(want-g.held, g.held-want)
	negligible := change < p.unit && want != p.spare
	if change == 0 || negligible {
		return nil
	}

	err := reserve(g.fs, path.Join(g.dir, SpareFile), want)
	if err == nil {
		g.held = want
	} else if vfs.IsNoSpace(err) {
		g.held, err = 0, nil
	}
	g.measure()
	return err
}

// reserve makes a file hold size bytes of blocks, or none if the disk lacks them. It frees the present ones first: XFS
// wants free space for a whole reservation, also for the part that the file has.
func reserve(fs vfs.FS, name string, size int64) error {
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}

	if err = f.Truncate(0); err == nil {
		if err = f.Allocate(size); err != nil {
			err = errors.Join(err, f.Truncate(0)) // ext4 keeps what it found before it failed
		}
	}
	return errors.Join(err, f.Close())
}
