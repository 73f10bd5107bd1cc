package idrun

import (
	"runtime/debug"
	"slices"
	"sort"
	"sync"

	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

const (
	// touchAhead is how many lines are loaded before the first of them is looked at. Loads that do not depend on each
	// other wait for memory side by side.
	touchAhead = 32
	// probesKept is the most ids that a pooled Search keeps room for.
	probesKept = 1 << 14
)

// Search looks for the ids of one batch, in one run after the other. One goroutine uses it.
type Search struct {
	digests []idmap.Digest
	masks   []mask
	maybe   []int // the places of the ids that the current run's filter lets through
	page    [pageBytes]byte
	touched byte // keeps loads from being optimised away

	reading idmap.Reading // from the first page until Release, so it covers what the caller reads for the hits
}

var searches = sync.Pool{New: func() any { return new(Search) }}

// NewSearch prepares a search, which the caller releases.
func NewSearch(ids []idmap.ID) *Search {
	s := searches.Get().(*Search)
	s.digests = slices.Grow(s.digests[:0], len(ids))[:len(ids)]
	s.masks = slices.Grow(s.masks[:0], len(ids))[:len(ids)]
	clear(s.masks)

	for i := range ids {
		s.digests[i] = ids[i].Digest
		s.masks[i].add(ids[i].Digest)
	}
	return s
}

// Release ends the use of s, which may be nil.
func (s *Search) Release() {
	if s == nil {
		return
	}

	s.reading.End()
	if cap(s.masks) <= probesKept {
		searches.Put(s)
	}
}

// In calls hit with each copy that a run has of each id, and the id's place. The error wraps ErrDamaged: a page that
// one of the ids needs is not sound, so it is not known whether that id is new.
func (s *Search) In(r *Run, hit func(i int, e idmap.Entry)) error {
	if r.blind.Load() || !s.filter(r) {
		s.maybe = s.maybe[:0]
		for i := range s.digests {
			s.maybe = append(s.maybe, i)
		}
	}

	s.announce(r)
	for _, i := range s.maybe {
		if err := s.read(r, i, hit); err != nil {
			return err
		}
	}
	return nil
}

// announce precedes the reading of the pages that maybe needs. One after the other, a disk that takes a millisecond
// would allow only 1,000 duplicates a second.
func (s *Search) announce(r *Run) {
	if len(s.maybe) == 0 {
		return
	}
	if r.dir != nil {
		s.reading.Begin(r.dir.node)
	}

	for _, i := range s.maybe[1:] { // the first is read at once
		home := int64(scale(r.key(s.digests[i]), r.homes))
		vfs.Prefetch(r.file, r.pageAt+home*pageBytes, pageBytes)
	}
}

// filter fills maybe, and returns false if the mapping cannot be read: the disk has failed, or the file was shortened.
func (s *Search) filter(r *Run) (read bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			r.blind.Store(true)
			r.flawed.Store(true)
		}
	}()

	s.maybe = s.maybe[:0]
	for from := 0; from < len(s.digests); from += touchAhead {
		s.probe(r, from, min(from+touchAhead, len(s.digests)))
	}
	return true
}

// probe asks the filter for the ids [from, to), at most touchAhead.
func (s *Search) probe(r *Run, from, to int) {
	var numbers [touchAhead]uint64
	for i, d := range s.digests[from:to] {
		numbers[i] = scale(r.key(d), r.lines)
	}

	// This loop does nothing else, so that the processor has many of its loads under way at once.
	file, touched := r.mapping.Bytes(), byte(0)
	for _, number := range numbers[:to-from] {
		touched += file[headerBytes+number*lineBytes]
	}
	s.touched = touched

	for i, number := range numbers[:to-from] {
		lacks, sound := lineAt(file, number).probe(&s.masks[from+i], r.salt+number)
		if !sound {
			r.flawed.Store(true)
		}
		if !lacks || !sound {
			s.maybe = append(s.maybe, from+i)
		}
	}
}

// read searches the home page of an id, and the next ones as long as they are full and have no higher key.
func (s *Search) read(r *Run, i int, hit func(int, idmap.Entry)) error {
	digest, page := s.digests[i], s.page[:]
	key := r.key(digest)

	for number := int64(scale(key, r.homes)); number < r.info.Pages; number++ {
		if r.dir != nil {
			r.dir.reads.Add(1)
		}
		if err := r.readPages(page, number); err != nil {
			return err
		}
		n, err := r.count(page, number)
		if err != nil {
			return err
		}

		at := sort.Search(n, func(at int) bool { return r.key(entryAt(page, at).digest()) >= key })
		for ; at < n && r.key(entryAt(page, at).digest()) == key; at++ {
			if e := entryAt(page, at); e.digest() == digest {
				hit(i, e.get())
			}
		}
		if at < pageSlots {
			break
		}
	}
	return nil
}
