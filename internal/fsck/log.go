package fsck

import (
	"errors"
	"fmt"
	"io"
	"math"
	"syscall"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/segment"
)

const (
	// decodedMax is what a stored batch may decompress to: the most a topic can allow.
	decodedMax = math.MaxInt32 - 8
	// resyncLen is how many bytes are looked through at once for the next whole batch.
	resyncLen = 256 << 10
	// resyncFactor bounds the bytes summed up on the way, in multiples of those looked through.
	resyncFactor = 4
)

// reasons are what a segment reader says about bytes, as against a failure to read them.
var reasons = []error{
	segment.ErrShort, segment.ErrLength, segment.ErrMagic, segment.ErrBase, segment.ErrEpoch, segment.ErrDelta,
	segment.ErrChecksum,
}

func isReason(err error) bool {
	for _, r := range reasons {
		if errors.Is(err, r) {
			return true
		}
	}
	return false
}

// reasonText is a reason without the name of the package it comes from.
func reasonText(err error) string {
	for _, r := range reasons {
		if errors.Is(err, r) {
			return r.Error()[len("segment: "):]
		}
	}
	return err.Error()
}

// segment reads one segment, p.segs[p.at], whole.
func (p *partCheck) segment() error {
	s := &p.segs[p.at]
	if on, err := p.joins(s); !on || err != nil {
		return err
	}
	f, size, err := p.open(segment.Name(s.base, segment.LogSuffix+s.suffix))
	if err != nil {
		return err
	}
	defer f.Close()
	if size > segment.SizeMax {
		p.segDamage(segment.SizeMax, p.next, "I2", "the file is larger than a segment can be", p.logHelp())
		size = segment.SizeMax
	}
	ix, err := p.openIndexes(s)
	if err != nil {
		return err
	}
	defer ix.close()
	r := segment.NewReader(f, s.base, size)
	r.Next, r.Epoch, r.Holes, r.Ahead = p.next, p.leader, p.holesTo(), !p.k.clean
	if s.size = size; r.Ahead {
		s.size, err = segment.Written(f, size)
		if errors.Is(err, syscall.EIO) {
			s.size, err = size, nil // the walk comes there too
		}
		if err != nil {
			return err
		}
	}
	if err := p.walk(f, r, size, ix); err != nil {
		return err
	}
	return ix.end(p.next)
}

// joins decides, as the next start will, whether a segment continues the log.
func (p *partCheck) joins(s *segFile) (on bool, err error) {
	name := segment.Name(s.base, segment.LogSuffix+s.suffix)
	switch {
	case p.next < 0:
		p.next = s.base
		p.prods.from(s.base)
		p.txns.trail.lose(0, max(s.base, p.left.Below)) // deleted or compacted
		return true, nil
	case s.base == p.next, (p.k.gaps || !p.k.ours) && s.base > p.next && s.base <= p.holesTo():
		p.next = s.base
		return true, nil
	case s.base <= p.start && s.base > p.next:
		p.note(name, ruleFiles, fmt.Sprintf("what lies in front of it, below the log start %d, is not all there: the next "+
			"start removes it", p.start), "")
		p.lose(s.base)
		return true, nil
	case s.size == 0:
		p.note(name, ruleFiles, "an empty segment that continues nothing, the next start removes it", "")
		return false, nil
	case p.next >= p.guarded && s.base >= min(p.next, p.guarded):
		p.cutTail(0, errors.New("it does not continue the log"))
		return false, nil
	case s.base < p.next:
		p.damage(name, 0, s.base, "I4", fmt.Sprintf("it begins at %d, but offsets below %d are in the segments before",
			s.base, p.next), p.logHelp())
		p.plan().cut(p.at, 0, p.next)
		return false, nil
	}
	before := &p.segs[p.lastRead(p.at)]
	p.damage(segment.Name(before.base, segment.LogSuffix+before.suffix), before.size, p.next, "I4", fmt.Sprintf(
		"%s are missing: the segment ends, and the next one is %s", span(p.next, s.base-1), name), p.logHelp())
	return true, p.lacks(p.at, s.base)
}

// holesTo is the base offset up to which compaction may have left holes, as the next start sees it (plog.Open).
func (p *partCheck) holesTo() int64 {
	if !p.k.ours {
		return p.left.Below
	}
	return min(p.left.Below, p.mark)
}

// below tells whether the whole segment lies below the log start, where nobody can ask for it.
func (p *partCheck) below() bool { return p.at+1 < len(p.segs) && p.segs[p.at+1].base <= p.start }

// segDamage is damage in the .log that is read; below the log start a note: the next start removes the file.
func (p *partCheck) segDamage(pos, offset int64, rule, what, help string) {
	s := &p.segs[p.at]
	name := segment.Name(s.base, segment.LogSuffix+s.suffix)
	if p.below() {
		p.note(name, rule, fmt.Sprintf("position %d: %s; all of it lies below the log start %d", pos, what, p.start),
			"the next start removes it")
		return
	}
	p.damage(name, pos, offset, rule, what, help)
}

// lose goes on at an offset behind what cannot be read: who wrote what in between is not known.
func (p *partCheck) lose(next int64) {
	p.txns.trail.lose(p.next, next)
	p.next = next
	p.prods.lose(next)
	p.epochs.lose()
}

// gap goes on behind offsets that are lost, or were given up by a repair: whatever they said of producers, transactions
// and groups is not known.
func (p *partCheck) gap(next int64) {
	p.lossy = true
	p.txns.last = nil
	p.suspects = nil // a seal may be among them
	if p.journal != nil {
		p.journal.lose()
	}
	p.lose(next)
}

// walk reads the batches of a segment to its end, or to where the log ends.
func (p *partCheck) walk(f vfs.File, r *segment.Reader, size int64, ix *indexes) error {
	for unread := int64(0); ; {
		pos := r.Pos
		v, err := r.Read()
		if err == nil && v.BaseOffset() > p.next {
			if err = p.behindHole(f, size, pos, v); err != nil {
				r.Pos = pos
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			p.segs[p.at].end = pos
			p.k.bar.add(unread)
			return nil
		case errors.Is(err, syscall.EIO):
			p.segDamage(pos, p.next, "I2", "not all can be read from here on: "+err.Error(), p.logHelp())
			f = patchy{f}
			again := segment.NewReader(f, p.segs[p.at].base, size)
			again.Pos, again.Next, again.Epoch, again.Holes = pos, r.Next, r.Epoch, r.Holes
			r = again
			continue
		case err != nil && !isReason(err):
			return err
		case err != nil:
			if on, err := p.bad(f, r, size, err, ix); !on || err != nil {
				return err
			}
			continue
		}
		if err := p.batch(pos, v, ix); err != nil {
			return err
		}
		if unread += int64(len(v)); unread >= 1<<20 {
			p.k.bar.add(unread)
			unread = 0
		}
	}
}

// bad judges a place where no batch is. At or above the durable mark the log ends there; below it is damage, and the
// walk goes on at the next whole batch, if there is one.
func (p *partCheck) bad(f vfs.File, r *segment.Reader, size int64, reason error, ix *indexes) (on bool, err error) {
	pos := r.Pos
	if p.next >= p.guarded {
		p.cutTail(pos, reason)
		return false, nil
	}
	s := p.search(f, size, pos)
	to, behind, err := s.run()
	if err != nil {
		return false, err
	}
	what := reasonText(reason)
	if behind != nil && to == pos {
		p.segDamage(pos, p.next, ruleOf(reason), what+", though the batch there is whole", p.logHelp())
		return true, p.falls(pos, behind, r, ix)
	}
	hole := spot{p.at, pos, size, p.next, s.upper}
	if s.upper == math.MaxInt64 {
		hole.next = p.guarded
	}
	if behind != nil {
		hole.to, hole.next = to, behind.BaseOffset()
	}
	mended, err := p.breach(f, hole, behind != nil)
	if err != nil {
		return false, err
	}
	switch {
	case mended != nil:
		what += "; the repair can put the batch right"
	case behind != nil:
		what += fmt.Sprintf("; %s cannot be read, whole batches follow at position %d", span(p.next, hole.next-1), to)
	default:
		what += fmt.Sprintf("; %s cannot be read", span(p.next, hole.next-1))
	}
	p.segDamage(pos, p.next, ruleOf(reason), what, p.logHelp())
	switch {
	case mended != nil:
		err = p.batch(pos, mended, ix)
	case behind == nil:
		ix.skip(pos, size)
		p.gap(hole.next)
		return false, nil
	default:
		ix.skip(pos, to)
		p.gap(hole.next)
	}
	r.Pos, r.Next, r.Epoch = hole.to, hole.next, math.MinInt32
	return true, err
}

// span names a range of offsets.
func span(from, to int64) string {
	if from == to {
		return fmt.Sprintf("offset %d", from)
	}
	return fmt.Sprintf("offsets %d to %d", from, to)
}

func ruleOf(reason error) string {
	switch {
	case errors.Is(reason, segment.ErrBase), errors.Is(reason, segment.ErrDelta):
		return "I4"
	case errors.Is(reason, segment.ErrEpoch):
		return ruleEpoch
	case errors.Is(reason, segment.ErrShort):
		return "I7"
	}
	return "I2"
}

// cutTail ends the log at pos of the segment that is read, as the next start will.
func (p *partCheck) cutTail(pos int64, reason error) {
	s := &p.segs[p.at]
	bytes := s.size - pos
	for _, later := range p.segs[p.at+1:] {
		bytes += later.size
	}
	p.tail, p.tailAt, p.out.TailBytes = true, spot{seg: p.at, pos: pos}, bytes
	if p.fix != nil && p.fix.rewritten(s.base) {
		p.fix.cut(p.at, pos, p.next) // what is written anew ends there
	}
	name := segment.Name(s.base, segment.LogSuffix+s.suffix)
	what := fmt.Sprintf("a tail of %d bytes above the durable mark is no part of the log (%s)", bytes, reasonText(reason))
	if !p.k.clean {
		p.finds.add(Finding{levelNote, p.dir + "/" + name, pos, p.next, "I7", "unclean: " + what,
			"it will be cut at the next start"})
		return
	}
	p.damage(name, pos, p.next, "I7", what+" although the last stop was clean", "the next start cuts it")
}

// batch checks one batch whose frame and checksum are right and that lies in its place.
func (p *partCheck) batch(pos int64, v batch.View, ix *indexes) error {
	base, last := v.BaseOffset(), v.LastOffset()
	if err := p.prods.reach(base); err != nil {
		return err
	}
	p.out.Batches++
	p.out.Records += int64(v.Count())
	p.out.Bytes += int64(len(v))
	if p.fix != nil {
		p.fix.behind(v)
	}
	if v.GivenUp() {
		p.note(segment.Name(p.segs[p.at].base, segment.LogSuffix+p.segs[p.at].suffix), ruleFiles,
			span(base, last)+" were given up by a repair", "")
		p.leaderEpoch(pos, v)
		ix.batch(pos, v, nil)
		p.leader = v.LeaderEpoch()
		p.followOpen() // what ended in there has got its marker
		p.gap(last + 1)
		return nil
	}
	if p.records(pos, v) && p.journal != nil && !v.Attrs().Control() {
		p.journal.batch(pos, v)
	}
	p.leaderEpoch(pos, v)
	aborted := p.prods.batch(pos, v)
	ix.batch(pos, v, aborted)
	p.next, p.leader, p.newest = last+1, v.LeaderEpoch(), v.MaxTime()
	return nil
}

// records checks what lies inside a batch: the records as a walk finds them, their count, their largest time. It
// tells whether they can be walked.
func (p *partCheck) records(pos int64, v batch.View) (walked bool) {
	const help = "the bytes are as they were written: consumers cannot read past this batch; please report it"
	base := v.BaseOffset()
	found, err := v.Validate(batch.Limits{Deep: true, Stored: true, DecodedMax: decodedMax})
	if err != nil {
		what := err.Error()
		var r *batch.RecordError
		if errors.As(err, &r) {
			what = fmt.Sprintf("record %d: %s", r.Index, what)
		}
		p.segDamage(pos, base, "I3", what, help)
		return false
	}
	control := v.Attrs().Control()
	if n := int64(v.LastOffsetDelta()) + 1; !p.holes && !p.dropped && int64(v.Count()) != n {
		p.ownDamage(pos, base, "I4", fmt.Sprintf("%d records for %d offsets in a log that was never compacted", v.Count(), n),
			help)
	}
	if t := max(v.MaxTime(), -1); v.Count() > 0 && t != found.MaxTime {
		p.ownDamage(pos, base, "I3", fmt.Sprintf("the header says %d for the largest time of its records, it is %d", t,
			found.MaxTime), "searching by time may miss it; please report it")
	}
	if control {
		if _, err := batch.ParseMarker(v); err != nil && !errors.Is(err, batch.ErrNoMarker) {
			p.segDamage(pos, base, "I3", "control batch: "+err.Error(), help)
		}
	}
	return true
}
