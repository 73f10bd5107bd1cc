package plog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// idPins counts the images that need each id file. A pinned file is neither removed nor replaced, while checkpoints go
// on under other names.
type idPins struct {
	mu    sync.Mutex
	names map[string]int
}

func (p *idPins) add(names []string, by int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range names {
		if p.names == nil {
			p.names = map[string]int{}
		}
		p.names[name] += by
		if p.names[name] == 0 {
			delete(p.names, name)
		}
	}
}

func (p *idPins) has(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.names[name] > 0
}

// idImage is the id files that a log had just before its image was taken, so they reflect nothing after the image.
type idImage struct {
	d     *dedup // nil: the log had no window
	names []string
	err   error

	// superseded says that the table has come from the log, and has no file yet. The files there are an earlier table's,
	// and the rebuild has removed their runs, so one that is missing is no sign of damage.
	superseded bool
}

// pinIDFiles keeps the present id files until release.
func (l *Log) pinIDFiles() idImage {
	d := l.ids.state.Load()
	if d == nil {
		return idImage{}
	}

	l.chore.Lock()
	defer l.chore.Unlock()
	names, err := l.o.FS.ReadDir(l.o.Dir)
	names = slices.DeleteFunc(names, func(name string) bool { return !isIDFile(name) })
	l.ids.pins.add(names, 1)

	rebuilt := d.ready.Load() && d.filed.Load() <= 0
	rebuilding := !d.ready.Load() && l.ids.rebuild.Load() != nil
	return idImage{d, names, err, rebuilt || rebuilding}
}

func (m *idImage) release() {
	if m.d != nil {
		m.d.l.ids.pins.add(m.names, -1)
	}
}

// errLeftOut ends the copying of id files without failing the image.
var errLeftOut = errors.New("is left out of a copy")

// files puts the files that the newest one lists, and then that one. If any is damaged or stale, the newest is left
// out, so the copy rebuilds its table from the log.
func (m *idImage) files(put PutFile) error {
	offsets := idOffsets(m.names)
	if m.err != nil || len(offsets) == 0 || slices.Contains(m.names, idmap.StaleFile) {
		return m.err
	}

	err := m.putListed(offsets, put)
	if errors.Is(err, errLeftOut) {
		if !m.superseded {
			m.d.l.fault(opIDs, err)
		}
		return nil
	}
	return err
}

// leftOut returns what to report of a file that cannot be read.
func leftOut(err error) error {
	if scarce(err) {
		return err
	}
	return fmt.Errorf("the table of message ids %w: %w", errLeftOut, err)
}

func (m *idImage) putListed(offsets []int64, put PutFile) error {
	putFile := func(at int64, file *idmap.File) error {
		b := file.Encode()
		return put(idmap.Name(at), int64(len(b)), bytes.NewReader(b))
	}

	newest, err := m.d.findNewest(offsets)
	if err != nil {
		return leftOut(err)
	}

	for _, ref := range newest.Full {
		file, _, err := m.d.readFile(ref.Offset)
		if err != nil {
			return leftOut(err)
		}
		if err := putFile(ref.Offset, file); err != nil {
			return err
		}
	}
	for _, info := range newest.Listed {
		if err := m.putRun(info, put); err != nil {
			return err
		}
	}
	return putFile(newest.End, newest)
}

// putRun streams a run. Damage shows only on the way, and the log's own table learns of it too.
func (m *idImage) putRun(info idmap.RunInfo, put PutFile) error {
	run, err := m.d.l.ids.dir.Open(info)
	if err != nil {
		return leftOut(err)
	}
	defer run.Close()

	if err := put(idmap.RunName(info.Number), idrun.Bytes(info), run.Reader()); err != nil {
		return err
	}
	if err := run.Damage(); err != nil {
		return leftOut(err)
	}
	return nil
}
