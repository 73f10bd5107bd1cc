package idrun

import (
	"errors"
	"slices"

	"sekali/internal/storage/idmap"
)

// growth is how many times the ids of a run the newer ones must hold before it is merged with them. Each id is then
// written five or six times, and a partition has about 11 runs.
const growth = 3

// Policy says which runs to merge. Only neighbours are, so that a run holds the ids of one stretch of time and can be
// removed whole when they have expired.
type Policy struct {
	Span  uint32 // in seconds: a run whose dates are so far apart is merged no more
	Floor int64  // nor is one with offsets below this, whose ids have begun to go

	Busy func(*Run) bool        // it must be left alone
	Fits func(bytes int64) bool // the disk has space for a new run
}

// Choose returns the runs to merge next, or nil. runs is oldest first.
func (p *Policy) Choose(runs []*Run) []*Run {
	fits := func(in []*Run) bool { return p.Fits(Bytes(merged(in))) }
	free := func(r *Run) bool { return r.Damage() == nil && !p.Busy(r) }

	open := 0
	for i, r := range runs {
		if r.Flawed() && free(r) && fits(runs[i:i+1]) {
			return runs[i : i+1]
		}
		if !free(r) || p.spans(r.info) || r.info.Low < p.Floor {
			open = i + 1
		}
	}

	for in := runs[open:]; len(in) > 1; in = in[1:] {
		all := merged(in)
		outgrown := all.IDs-in[0].info.IDs >= growth*in[0].info.IDs
		if (outgrown || p.spans(all)) && fits(in) {
			return in
		}
	}
	return nil
}

func (p *Policy) spans(info idmap.RunInfo) bool { return info.Last-info.First >= p.Span }

// merged describes the run that some would be merged into.
func merged(in []*Run) idmap.RunInfo {
	all := in[0].info
	all.Pages = 0
	for _, r := range in[1:] {
		all.IDs += r.info.IDs
		all.Low, all.High = min(all.Low, r.info.Low), max(all.High, r.info.High)
		all.First, all.Last = min(all.First, r.info.First), max(all.Last, r.info.Last)
		all.Serial = r.info.Serial
	}
	return all
}

// Merge writes the entries of several runs as one, a step at a time. The filter is made anew from the entries. One
// goroutine at a time uses it.
type Merge struct {
	In []*Run // stay open until it ends

	w       *writer
	cursors []cursor // of the runs that have entries left
	keys    []uint64 // of their current entries
}

// Merge begins to merge open runs of the directory that have one secret, oldest first.
func (d *Dir) Merge(in []*Run) (*Merge, error) {
	w, err := d.create(merged(in))
	if err != nil {
		return nil, err
	}

	m := &Merge{In: slices.Clone(in), w: w, keys: make([]uint64, len(in))}
	for _, r := range in {
		d.share(r)
		m.cursors = append(m.cursors, cursor{run: r})
	}
	for i := len(in) - 1; i >= 0; i-- {
		if err := m.load(i); err != nil {
			return nil, errors.Join(err, m.Abort())
		}
	}
	return m, nil
}

// load gives a cursor whose page is used up its next entry, or removes it at the end of its run.
func (m *Merge) load(i int) error {
	c := &m.cursors[i]
	if err := c.fill(); err != nil {
		return err
	}

	if len(c.rest) == 0 {
		m.cursors, m.keys = slices.Delete(m.cursors, i, i+1), slices.Delete(m.keys, i, i+1)
	} else {
		m.keys[i] = m.w.key(entryAt(c.rest, 0).digest())
	}
	return nil
}

// Step writes and flushes up to n entries. The merge has ended if it returns the new run, which is durable and open, or
// an error, after which no file is left.
func (m *Merge) Step(n int) (*Run, error) {
	err := m.copy(n)
	if err == nil && len(m.cursors) == 0 {
		defer m.closeInputs()
		return m.w.finish()
	}

	if err == nil {
		err = m.w.flush()
	}
	if err != nil {
		return nil, errors.Join(err, m.Abort())
	}
	return nil, nil
}

func (m *Merge) copy(n int) error {
	for ; n > 0 && len(m.keys) > 0; n-- {
		least, lowest := 0, m.keys[0]
		for i, key := range m.keys {
			if key < lowest {
				least = i
			}
			lowest = min(lowest, key)
		}

		c := &m.cursors[least]
		e := entryAt(c.rest, 0)
		*m.w.add(e.digest()) = *e
		c.rest = c.rest[entryBytes:]

		if len(c.rest) > 0 {
			m.keys[least] = m.w.key(entryAt(c.rest, 0).digest())
		} else if err := m.load(least); err != nil {
			return err
		}
	}
	return nil
}

// Abort ends a merge that has not ended, and removes its file.
func (m *Merge) Abort() error {
	m.closeInputs()
	return m.w.abort()
}

func (m *Merge) closeInputs() {
	for _, r := range m.In {
		r.Close()
	}
}
