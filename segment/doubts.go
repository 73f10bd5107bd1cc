package segment

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// Known is what a log knows of its batches besides their bytes: base offset and leader epoch lie outside the checksum
// and are held against it.
type Known struct {
	Holes int64                    // up to this base offset compaction may have left holes; 0: nowhere
	Epoch func(offset int64) int32 // the leader epoch at an offset, -1: not known. From any goroutine; nil: never known
	Keep  bool                     // damage that was found stays listed when the segment is doubted again
}

// doubts tells which bytes of a segment nobody has verified since it was opened: those below end, but for the regions
// that are done. Region i is the batches that begin in its regionLen bytes. Any goroutine reads; who verifies holds mu.
type doubts struct {
	end   int64 // a batch border
	next  int64 // offset of the batch there
	known Known

	done []atomic.Uint64 // a bit for each region
	left atomic.Int64    // regions that are not done
	bad  atomic.Pointer[[]*DamageError]

	mu sync.Mutex
}

func newDoubts(end, next int64, known Known) *doubts {
	regions := (end + regionLen - 1) / regionLen
	d := &doubts{end: end, next: next, known: known, done: make([]atomic.Uint64, (regions+63)/64)}
	d.left.Store(regions)
	return d
}

// below returns the doubts of a segment that was cut at a batch border. A replica keeps the damage before it listed.
func (d *doubts) below(end, next int64) *doubts {
	n := newDoubts(end, next, d.known)
	for _, e := range d.all() {
		if d.known.Keep && e.Pos < end {
			left := *e
			left.To, left.Next = min(e.To, end), min(e.Next, next)
			n.add(&left)
		}
	}
	return n
}

func (d *doubts) verified(region int64) bool { return d.done[region/64].Load()>>(region%64)&1 == 1 }

// settle notes that a region is done; mu is held.
func (d *doubts) settle(region int64) {
	d.done[region/64].Or(1 << (region % 64))
	d.left.Add(-1)
}

// all is what was found damaged, in order.
func (d *doubts) all() []*DamageError {
	if list := d.bad.Load(); list != nil {
		return *list
	}
	return nil
}

// from is the first damage that ends behind pos; nil if there is none.
func (d *doubts) from(pos int64) *DamageError {
	list := d.all()
	if i := sort.Search(len(list), func(i int) bool { return list[i].To > pos }); i < len(list) {
		return list[i]
	}
	return nil
}

// at is the damage that covers pos; nil: none that is known.
func (d *doubts) at(pos int64) *DamageError {
	if e := d.from(pos); e != nil && e.Pos <= pos {
		return e
	}
	return nil
}

// add notes damage, in place of what it covers: regions may be verified in any order; mu is held.
func (d *doubts) add(e *DamageError) {
	list := slices.DeleteFunc(slices.Clone(d.all()), func(o *DamageError) bool { return o.Pos >= e.Pos && o.To <= e.To })
	i := sort.Search(len(list), func(i int) bool { return list[i].Pos > e.Pos })
	list = slices.Insert(list, i, e)
	d.bad.Store(&list)
}

// Doubt lets nothing of a sealed segment be served from now on before its checksums were verified, again if they were;
// of one that takes appends what was not read in full when it was opened. Any goroutine.
func (s *Segment) Doubt(known Known) {
	old := s.old
	if s.sealed.Load() {
		old = border{s.size.Load(), s.next.Load()}
	}
	s.doubt(old, known)
}

// DoubtAll is Doubt for every published byte, also of a segment that takes appends. Owner.
func (s *Segment) DoubtAll(known Known) { s.doubt(border{s.size.Load(), s.next.Load()}, known) }

func (s *Segment) doubt(below border, known Known) {
	if below.pos == 0 {
		return
	}
	d := newDoubts(below.pos, below.next, known)
	if found := s.Damage(); known.Keep && len(found) > 0 {
		d.bad.Store(&found)
	}
	s.doubts.Store(d)
}

// Damage lists what was found damaged, in order. The caller does not change the list. Any goroutine.
func (s *Segment) Damage() []*DamageError {
	if d := s.doubts.Load(); d != nil {
		return d.all()
	}
	return nil
}

// Reverify reads a damaged stretch again after its bytes were restored. What is still wrong stays in Damage, and is not
// reported a second time. Only while pinned.
func (s *Segment) Reverify(e *DamageError) error {
	d := s.doubts.Load()
	if d == nil {
		return nil
	}
	n := d.without(func(o *DamageError) bool { return o == e })
	for region := e.Pos / regionLen; region*regionLen < min(e.To, n.end); region++ {
		if _, err := s.inspect(n, region, false); err != nil {
			return err
		}
	}
	s.doubts.CompareAndSwap(d, n)
	return nil
}

// Retry lets what the disk could not read be read again: it may have come back. What is damaged stays refused. One
// caller at a time.
func (s *Segment) Retry() {
	d := s.doubts.Load()
	if d == nil || !slices.ContainsFunc(d.all(), (*DamageError).unreadable) {
		return
	}
	s.doubts.CompareAndSwap(d, d.without((*DamageError).unreadable))
}

// without returns a copy in which some damage is forgotten and its regions are not verified.
func (d *doubts) without(forget func(*DamageError) bool) *doubts {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := newDoubts(d.end, d.next, d.known) // readers that hold d keep its list
	var again []*DamageError
	for _, e := range d.all() {
		if forget(e) {
			again = append(again, e)
		} else {
			n.add(e)
		}
	}
	for region := int64(0); region*regionLen < d.end; region++ {
		from, to := region*regionLen, (region+1)*regionLen
		if d.verified(region) && !slices.ContainsFunc(again, func(e *DamageError) bool { return e.Pos < to && e.To > from }) {
			n.settle(region)
		}
	}
	return n
}

// Unverified returns about how many bytes nobody has verified since the segment was opened, and how many are damaged.
// Any goroutine.
func (s *Segment) Unverified() (unverified, damaged int64) {
	d := s.doubts.Load()
	if d == nil {
		return 0, 0
	}
	for _, e := range d.all() {
		damaged += e.To - e.Pos
	}
	return min(d.left.Load()*regionLen, d.end), damaged
}
