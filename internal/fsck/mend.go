package fsck

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"path"
	"slices"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

// breach is a place of a log without a sound batch: damaged ones, or some that are missing. The repair writes its
// segment anew with something else in that place, and gives up nothing else.
type breach struct {
	seg         int
	pos, to     int64       // its bytes; where batches are missing there are none
	first, next int64       // its offsets, [first, next)
	far         int64       // from here on the segment can hold none of them: others are made for the rest
	epoch       int32       // leader epoch of what takes its place, at first
	epochs      *epochCheck // later ones may begin in it

	sure bool       // whole batches were read behind it
	kept bool       // nothing is lost: the batch can be put right
	fill []byte     // batches that take its place; nil: the one there, with the right leader epoch
	ends []txnEnd   // the markers in fill
	ms   int64      // their time
	open []*openTxn // transactions that were open there, and the partition does not tell whether and how they ended in it

	aborted []index.AbortedTxn // whose markers are in fill
	writers []int64            // producers with a transaction open in front of it
}

const (
	// coverMax is how many offsets a repair covers in one place; that takes 512 segments. A mark that lies further above
	// the log than that is taken for a wrong one.
	coverMax = 1 << 40
	// segmentSpan is how many offsets a segment can hold, and a batch.
	segmentSpan = math.MaxInt32 + 1
)

// spot is where a batch lies, and its offsets.
type spot struct {
	seg         int
	pos, to     int64
	first, next int64
}

func (p *partCheck) placeOf(pos int64, v batch.View) spot {
	return spot{p.at, pos, pos + int64(len(v)), v.BaseOffset(), v.LastOffset() + 1}
}

// breach plans what the repair does about a place without a sound batch below the durable mark. behind: a whole batch
// was read behind it in the segment. What follows above the mark is cut: its producers may send again what is lost in
// front of it. mended is the batch, if all of it can be had back.
func (p *partCheck) breach(f vfs.File, at spot, behind bool) (mended batch.View, err error) {
	if p.below() {
		return nil, nil
	}
	above := at.next > p.guarded
	at.next = min(at.next, p.guarded)
	if at.next-at.first > coverMax {
		p.plan().cut(at.seg, at.pos, at.first)
		return nil, nil
	}
	w, mended, err := p.mend(f, at)
	if err != nil {
		return nil, err
	}
	p.plan().breached(w)
	switch {
	case above && behind:
		p.plan().cut(at.seg, at.to, at.next)
	case above:
		p.plan().cut(at.seg+1, 0, at.next)
	}
	return mended, nil
}

// lacks plans for offsets that are in no file, from the end of the log so far up to next. i is the first segment that
// was not read.
func (p *partCheck) lacks(i int, next int64) error {
	last := p.lastRead(i)
	before := &p.segs[last]
	_, err := p.breach(nil, spot{last, before.end, before.end, p.next, next}, false)
	p.plan().doubted(before.base)
	p.gap(next)
	return err
}

// lastRead is the segment below i with which the log ends so far.
func (p *partCheck) lastRead(i int) int {
	for i--; i > 0 && p.segs[i].base > p.next; {
		i-- // an empty one that continues nothing
	}
	return i
}

// falls judges a whole batch in its place whose leader epoch lies below that of the one before it, and lets the walk go
// on: what the checkpoint says of both tells which of them is wrong.
func (p *partCheck) falls(pos int64, v batch.View, r *segment.Reader, ix *indexes) error {
	r.Pos, r.Next, r.Epoch = pos, v.BaseOffset(), math.MinInt32
	says := p.epochs.at(v.BaseOffset())
	switch {
	case p.below():
	case p.blameUnsaved(v):
	case says >= 0 && says != v.LeaderEpoch():
		at := p.placeOf(pos, v)
		p.plan().misstamped(at, says)
		v.Stamp(at.first, says)
		r.Pos, r.Next = at.to, at.next
		return p.batch(pos, v, ix)
	case p.epochs.doubt != nil: // the one before it is blamed as soon as this one is read
	case p.newer != nil && p.epochs.at(p.newer.first) >= 0:
		p.plan().misstamped(*p.newer, p.epochs.at(p.newer.first))
	case p.newer != nil:
		p.plan().cut(p.newer.seg, p.newer.pos, p.newer.first)
	default:
		p.plan().cut(p.at, pos, p.next)
	}
	return nil
}

// mend makes out what takes the place of a breach. v is the batch put right, if it can be; then it counts as read.
func (p *partCheck) mend(f vfs.File, at spot) (w breach, v batch.View, err error) {
	w = breach{seg: at.seg, pos: at.pos, to: at.to, first: at.first, next: at.next, epochs: &p.epochs}
	w.far = min(w.next, p.segs[at.seg].base+segmentSpan)
	w.epoch = max(p.epochs.at(at.first), p.leader, -1)
	if v, err = single(f, at); err != nil {
		return w, nil, err
	}
	if v != nil {
		if _, bad := v.Validate(batch.Limits{}); bad == nil {
			w.kept = true
		} else if m, ok := batch.MendMarker(v); ok {
			v, w.fill, w.kept = m, m, true
		}
	}
	if w.kept {
		v.Stamp(w.first, w.epoch)
		return w, v, nil
	}
	if p.lossy && p.prods.since == at.first && slices.Contains(p.snaps, at.first) {
		// Between two breaches it may have a transaction as open of which nothing is left, and which gets no marker.
		p.plan().dropSnapshot(at.first)
	}
	if w.ends, err = p.ends(&w); err != nil {
		return w, nil, err
	}
	w.ms = p.newest
	w.refill()
	return w, nil, nil
}

// refill makes what takes the place of lost batches: the markers that were among them, and batches without records.
func (w *breach) refill() {
	slices.SortFunc(w.ends, func(a, b txnEnd) int { return cmp.Compare(a.at, b.at) })
	w.fill = []byte{}
	next := w.first
	epoch := func(offset int64) int32 { return max(w.epoch, w.epochs.at(offset)) }
	for _, m := range w.ends {
		if m.at >= w.far {
			break
		}
		if next < m.at {
			w.fill = batch.AppendEmpty(w.fill, next, m.at-1, epoch(next))
		}
		w.fill = batch.AppendMarker(w.fill, m.at, epoch(m.at), batch.Marker{PID: m.pid, Epoch: m.epoch, CoordEpoch: -1,
			Commit: m.commit, Time: w.ms})
		next = m.at + 1
	}
	if next < w.far {
		w.fill = batch.AppendEmpty(w.fill, next, w.far-1, epoch(next))
	}
}

// single is what lies in a place, if that was one batch: its header says so, or it is as long as a marker. One with
// another base offset may have been written there by mistake.
func single(f vfs.File, at spot) (batch.View, error) {
	n, records := at.to-at.pos, at.next-at.first
	if n < batch.HeaderLen {
		return nil, nil
	}
	h := make(batch.View, batch.HeaderLen)
	if _, err := f.ReadAt(h, at.pos); err != nil {
		return nil, err
	}
	says := lengthOf(h) == n && int64(h.LastOffsetDelta())+1 == records
	if h.BaseOffset() != at.first || !says && (n != batch.MarkerLen || records != 1) {
		return nil, nil
	}
	v := make(batch.View, n)
	_, err := f.ReadAt(v, at.pos)
	return v, err
}

// lengthOf is the size of a whole batch as its header, of any value, says.
func lengthOf(h batch.View) int64 { return int64(int32(binary.BigEndian.Uint32(h[8:]))) + 12 }

// txnEnd is the end of a transaction at an offset.
type txnEnd struct {
	at, pid int64
	epoch   int16
	commit  bool
}

// freeOffset is the first one from an offset on that no marker has.
func freeOffset(ends []txnEnd, from int64) int64 {
	for slices.ContainsFunc(ends, func(m txnEnd) bool { return m.at == from }) {
		from++
	}
	return from
}

// ends works out which transactions were aborted in a breach: the transaction indexes name them. Of the others that
// were open in front of it, the first producer snapshot behind names those that went on. The rest is left in w.open.
func (p *partCheck) ends(w *breach) (out []txnEnd, err error) {
	aborted, err := p.aborted()
	if err != nil {
		return nil, err
	}
	later, laterAt, err := p.stateBehind(w.next)
	if err != nil {
		return nil, err
	}
	indexed, err := p.indexed(w.first)
	if err != nil {
		return nil, err
	}
	trail := &p.txns.trail
	p.followOpen()
	named := map[int64]bool{} // producers whose open transaction was aborted
	for _, t := range aborted {
		o := trail.open[t.PID]
		if o == nil || o.first < t.First || o.first >= t.Last {
			continue // it ends nothing that is left, or it is what is wrong with its index
		}
		if named[t.PID] = true; t.Last < w.next && t.Last >= w.first {
			out = append(out, txnEnd{t.Last, t.PID, o.epoch, false})
			w.aborted = append(w.aborted, t)
		}
	}
	w.writers = slices.Sorted(maps.Keys(trail.open))
	for _, pid := range w.writers {
		o := trail.open[pid]
		if named[pid] || o.goesOn(later) {
			continue
		}
		o.overAt, o.unnamed = laterAt, indexed && later != nil
		if o.unnamed && p.sums == sumsRead {
			o.ruling = &ruling{decided: true, commit: true, complete: true}
		}
		trail.await(o)
		w.open = append(w.open, o)
	}
	for _, m := range out {
		trail.add(batch.Marker{PID: m.pid, Epoch: m.epoch, CoordEpoch: -1, Commit: m.commit}, m.at)
	}
	return out, nil
}

// stateBehind is the first sound producer snapshot at or above an offset below which the transaction indexes are
// complete, and its offset; nil and never: there is none.
func (p *partCheck) stateBehind(offset int64) (*pidmap.Map, int64, error) {
	for _, at := range p.snaps {
		if at < offset || at > p.recovery && !p.k.clean {
			continue
		}
		b, err := vfs.ReadFile(p.k.fs, path.Join(p.dir, segment.Name(at, snapshotSuffix)))
		if err != nil {
			return nil, never, err
		}
		m := pidmap.New(pidmap.Options{ProducersMax: foldMax})
		if m.Load(b, 0, 0) == nil {
			return m, at, nil
		}
	}
	return nil, never, nil
}

// aborted are all transactions that the indexes name, also those of segments that are missing.
func (p *partCheck) aborted() (out []index.AbortedTxn, err error) {
	names := []string{}
	for _, s := range p.segs {
		names = append(names, segment.Name(s.base, segment.TxnSuffix+s.suffix))
	}
	for _, base := range p.strays {
		names = append(names, segment.Name(base, segment.TxnSuffix))
	}
	for _, name := range names {
		list, err := readAborted(p.k.fs, path.Join(p.dir, name))
		if err != nil {
			return nil, err
		}
		out = append(out, list...)
	}
	return ascending(out), nil
}

// readAborted reads a transaction index as far as it makes sense; nil: there is none.
func readAborted(fs vfs.FS, name string) (out []index.AbortedTxn, err error) {
	b, err := vfs.ReadFile(fs, name)
	for i := range len(b) / index.TxnEntryLen {
		if version, t := index.TxnAt(b, i); version == 0 {
			out = append(out, t)
		}
	}
	return out, vfs.IgnoreMissing(err)
}

// ascending sorts by the marker, of which each has one entry.
func ascending(list []index.AbortedTxn) []index.AbortedTxn {
	slices.SortFunc(list, func(a, b index.AbortedTxn) int { return cmp.Compare(a.Last, b.Last) })
	return slices.CompactFunc(list, func(a, b index.AbortedTxn) bool { return a.Last == b.Last })
}

// search looks for the place behind damage from which a log goes on.
type search struct {
	f     vfs.File
	base  int64 // of the segment
	size  int64
	from  int64 // the damage begins here
	next  int64 // offset that must come next
	upper int64 // the next segment's base offset; math.MaxInt64: there is none
	holes int64 // up to this base offset compaction may have left some
}

func (p *partCheck) search(f vfs.File, size, from int64) *search {
	s := &search{f: f, base: p.segs[p.at].base, size: size, from: from, next: p.next, upper: math.MaxInt64,
		holes: p.left.Below}
	if p.at+1 < len(p.segs) {
		s.upper = p.segs[p.at+1].base
	}
	return s
}

// behindHole tells whether a whole batch behind a hole that compaction may have left lies in its place:
// segment.ErrBase, if the next one knows better.
func (p *partCheck) behindHole(f vfs.File, size, pos int64, v batch.View) error {
	sure, err := p.search(f, size, pos).sure(pos, v)
	if err == nil && !sure {
		err = segment.ErrBase
	}
	return err
}

// run finds the next whole batch whose offset is sure: its base offset at or above next, and below upper. Behind damage
// nothing tells where it begins, so every place is tried, within a bound.
func (s *search) run() (pos int64, v batch.View, err error) {
	const magicAt = 16
	r := segment.NewReader(s.f, s.base, s.size)
	buf := make([]byte, min(resyncLen, max(s.size-s.from, 0)))
	effort := resyncFactor * (s.size - s.from)
	for at := s.from; s.size-at >= batch.HeaderLen; {
		b := buf[:min(int64(len(buf)), s.size-at)]
		if n, err := s.f.ReadAt(b, at); n < len(b) {
			return 0, nil, err
		}
		last := len(b) - batch.HeaderLen // where a header can begin
		for i := 0; i <= last; i++ {
			k := bytes.IndexByte(b[i+magicAt:last+magicAt+1], 2)
			if k < 0 {
				break
			}
			i += k
			h := batch.View(b[i : i+batch.HeaderLen])
			n := lengthOf(h)
			if n < batch.HeaderLen || n > s.size-at-int64(i) || h.BaseOffset() < s.next || h.LastOffset() >= s.upper {
				continue
			}
			if effort -= n; effort < 0 {
				return 0, nil, nil
			}
			r.Pos, r.Next, r.Epoch, r.Holes = at+int64(i), s.next, math.MinInt32, math.MaxInt64
			v, err := r.Read()
			if err != nil && !isReason(err) {
				return 0, nil, err
			}
			if err != nil {
				continue
			}
			if sure, err := s.sure(at+int64(i), v); sure || err != nil {
				return at + int64(i), v, err
			}
		}
		at += int64(last) + 1
	}
	return 0, nil, nil
}

// sure tells whether the base offset of a whole batch is right. It lies outside the checksum, so a neighbour must say
// the same: the batch in front of the damage, the header of the damaged one, or the batch behind.
func (s *search) sure(pos int64, v batch.View) (bool, error) {
	base, next := v.BaseOffset(), v.LastOffset()+1
	if base == s.next || pos == s.from && base > s.holes {
		return base == s.next && pos == s.from, nil // whatever lies in front of it had an offset
	}
	h := make(batch.View, batch.HeaderLen)
	if _, err := s.f.ReadAt(h, s.from); err != nil {
		return false, err
	}
	if s.from+lengthOf(h) == pos && s.next+int64(h.LastOffsetDelta())+1 == base {
		return true, nil
	}
	behind := s.upper
	if at := pos + int64(len(v)); s.size-at >= batch.HeaderLen {
		if _, err := s.f.ReadAt(h, at); err != nil {
			return false, err
		}
		if h.Magic() == 2 { // else zeros written ahead
			behind = h.BaseOffset()
		}
	}
	return behind == next || behind > next && (base <= s.holes || behind == math.MaxInt64), nil
}

// breached notes a place that is written anew.
func (r *repair) breached(w breach) {
	if !r.cuts() {
		r.breaches = append(r.breaches, w)
	}
}

// misstamped notes a batch that is whole but for its leader epoch.
func (r *repair) misstamped(at spot, epoch int32) {
	for _, w := range r.breaches {
		if w.seg == at.seg && w.pos == at.pos {
			return
		}
	}
	r.breached(breach{seg: at.seg, pos: at.pos, to: at.to, first: at.first, next: at.next, far: at.next,
		epoch: epoch, kept: true})
}
