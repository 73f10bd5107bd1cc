package fsck

import (
	"cmp"
	"errors"
	"fmt"
	iofs "io/fs"
	"math"
	"os"
	"path"

	"sekali/internal/storage/offsetlist"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/segment"
)

// loadHoles learns what compaction has left, as the next start will (plog.Open). Files that do not bear the topic's id
// may have been compacted elsewhere.
func (p *partCheck) loadHoles() error {
	if p.cleaned || p.cfg.Compact && (!p.k.ours || p.k.gaps || p.unnamed) {
		p.left.Below = math.MaxInt64
	}
	b, err := vfs.ReadFile(p.k.fs, path.Join(p.dir, plog.HolesFile))
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if p.left, err = plog.DecodeHoles(b); err != nil {
		p.damage(plog.HolesFile, 0, -1, ruleFormat, err.Error(), "the next start makes it anew")
	}
	if err != nil || !p.k.ours || p.left.Outdated(p.k.cleaned[p.place()]) {
		p.left = plog.Holes{Below: math.MaxInt64}
	}
	p.holes = p.holes || p.left.Below > 0
	return nil
}

// checkSizes holds the segments, once they were read, against the sizes that compaction left them with. Where the walk
// has found the place of the loss, that says more.
func (p *partCheck) checkSizes() {
	sizes := map[int64]int64{}
	for _, s := range p.segs {
		sizes[s.base] = cmp.Or(s.end, s.size) // the walk may not have come to its end
	}
	for _, s := range p.left.Sizes {
		size := sizes[s.Base]
		if s.End <= p.start || size >= s.Bytes || p.fix != nil && p.fix.losesIn(s) {
			continue
		}
		p.damage(segment.Name(s.Base, segment.LogSuffix), size, s.Base, "I4", fmt.Sprintf("batches are missing among %s: "+
			"it holds %d bytes, compaction left %d", span(s.Base, s.End-1), size, s.Bytes), p.logHelp())
		s.Bytes -= size
		p.plan().shrunk = append(p.plan().shrunk, s)
	}
}

// checkOffsets holds the segments against their lists of offsets. Nothing that it finds needs a repair.
func (p *partCheck) checkOffsets() error {
	for i := 0; i+1 < len(p.segs) && p.segs[i].base < p.left.Below; i++ {
		id := offsetlist.ID{Base: p.segs[i].base, End: p.segs[i+1].base, Size: p.segs[i].size}
		list, err := offsetlist.Read(p.k.fs, p.dir, id)
		if err != nil {
			p.note(id.Name(), ruleFormat, err.Error(), "the node makes it anew")
		}
		if list == nil {
			continue
		}
		name := segment.Name(id.Base, segment.LogSuffix)
		f, err := p.k.fs.OpenFile(path.Join(p.dir, name), os.O_RDONLY, 0)
		if err != nil {
			continue // the walk has read it under the name of a swap
		}
		moves, _, _ := list.Compare(f) // the walk reports all other damage
		for _, m := range moves {
			p.note(name, "I4", fmt.Sprintf("the base offset %d at position %d has turned into %d", m.Base, m.Pos, m.Found),
				"the node restores it before it serves the batch; check the disk")
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	return nil
}

// losesIn tells whether the plan already has a loss among the offsets of a segment.
func (r *repair) losesIn(s plog.SegmentSize) bool {
	for _, b := range r.breaches {
		if !b.kept && b.first < s.End && b.next > s.Base {
			return true
		}
	}
	return r.cuts() && r.to < s.End
}

// forgetSizes lets segments get smaller, or stay so. The next start notes their sizes anew.
func (r *repair) forgetSizes(fs vfs.FS) error {
	if r.holes == 0 {
		return nil
	}
	return vfs.WriteFileAtomic(fs, r.dir, plog.HolesFile, plog.Holes{Below: r.holes}.Encode())
}

func (d *dumper) offsetList(id offsetlist.ID, b []byte) error {
	list, err := offsetlist.Decode(id, b)
	if err != nil {
		return d.damage(0, err.Error())
	}
	err = d.line(field{"base_offset", id.Base}, field{"end_offset", id.End}, field{"bytes", id.Size})
	for pos, last := range list.All {
		if err == nil {
			err = d.line(field{"position", pos}, field{"last_offset", last})
		}
	}
	return err
}
