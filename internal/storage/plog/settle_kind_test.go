package plog

import (
	"errors"
	"fmt"
	"testing"

	"sekali/internal/vfs"
)

type kindFS struct {
	vfs.FS
	kind string
}

func (k kindFS) Kind(string) (string, error) { return k.kind, nil }

// Pages that stay cached make a start copy the segment, unless they are all the storage there is.
func TestPagesThatStay(t *testing.T) {
	unsupported := fmt.Errorf("%w: %w", vfs.ErrCached, errors.ErrUnsupported)
	for name, c := range map[string]struct {
		kind, files    string
		err            error
		copies, faults int
	}{
		"overlay on tmpfs":               {"overlay", "", vfs.ErrCached, 0, 0},
		"overlay on a disk, file mapped": {"overlay", "*.log", vfs.ErrCached, 1, 1},
		"a disk":                         {"ext4", "", vfs.ErrCached, 1, 1},
		"a system that drops no pages":   {"overlay", "", unsupported, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.run(1, []step{{"first", 0, 0, 1, 0, false, ok}})
			r.kill()
			r.ev.faults = nil // of the dead process
			inj := vfs.Inject(r.fs, vfs.Rule{Op: "uncache", Match: c.files, Err: c.err})
			copies := inj.Add(vfs.Rule{Op: "rename", Match: "*.log.tmp", Do: func() {}})
			r.fs = kindFS{inj, c.kind}
			r.open(false)
			if copies.Hits() != c.copies || len(r.ev.faults) != c.faults || len(r.stored()) != 1 {
				t.Errorf("%d copies, faults %q, stored %v", copies.Hits(), r.ev.faults, r.stored())
			}
		})
	}
}
