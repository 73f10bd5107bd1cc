package cut

import (
	"errors"
	"fmt"
	"math"
	"sort"

	"sekali/batch"
)

// never is the offset of what has not happened.
const never = math.MaxInt64

// log is what is remembered of one partition.
type log struct {
	Partition
	from, next int64 // what has been fed
	atBegin    int64 // next when the latest round began
	reported   int64 // its end in the latest round
	lastCut    int64
	plainEnd   int64 // of the last batch outside transactions, in a mirrored partition
	err        error // why it cannot be read further
	counted    bool  // nothing was missed since a round was counted
	unjudged   bool  // a marker below from may have split a transaction that the first count finds open

	open       map[int64]*span // by producer id
	lastMarker map[int64]int64 // by producer id; old entries may be missing
	lastCommit map[int64]*span // by producer id, the latest with sameEpoch that has left commits; likewise
	commits    []*span         // by marker
	tallies    map[producer]*tally

	current map[string]*txn // StateTopic: by transactional id, until they end

	plain   []offsetRecord             // OffsetsTopic: commits outside transactions that a round may leave out
	offsets map[OffsetKey]offsetRecord // OffsetsTopic: what every future cut includes
}

// span is the records of one transaction in one partition.
type span struct {
	pid        int64
	first, end int64 // never and 0 without records
	marker     int64
	markedMs   int64
	epoch      int16 // of the last batch
	sameEpoch  bool  // it may have records of its marker's epoch, so that marker could be a repeat
	partial    bool  // it may have records below the offset where reading began
	staged     []offsetRecord
	txn        *txn // once it is paired
}

func (s *span) empty() bool { return s.first == never }

func (s *span) mayHaveRecords() bool { return !s.empty() || s.partial }

func newLog(p Partition, from int64) *log {
	return &log{
		Partition: p, from: from, next: from, open: map[int64]*span{}, lastMarker: map[int64]int64{},
		lastCommit: map[int64]*span{},
		tallies:    map[producer]*tally{}, current: map[string]*txn{}, offsets: map[OffsetKey]offsetRecord{},
	}
}

// Feed reads the next batches of a partition, whose checksums the caller has verified. It skips those that it has seen,
// and keeps no reference to them. After a batch that cannot be decoded there is no cut until Track, Fail or Forget.
func (f *Finder) Feed(p Partition, batches []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	l := f.logs[p]
	if l == nil {
		return fmt.Errorf("%s is not tracked", p)
	}

	for len(batches) > 0 && l.err == nil {
		v, rest, err := batch.Next(batches)
		if err == nil && v.LastOffset() >= l.next {
			err = f.read(l, v)
		}
		if err != nil {
			l.err = fmt.Errorf("%s at offset %d: %w", p, l.next, err)
			f.recount(l, Unreadable)
		}

		batches = rest
		if f.added > max(trimEvery, f.kept/4) {
			f.trim()
		}
	}
	return l.err
}

func (f *Finder) read(l *log, v batch.View) (err error) {
	f.noteCompaction(l, v)
	switch {
	case v.Count() == 0 && (v.Attrs().Control() || Internal(l.Topic)):
	case v.Attrs().Control():
		err = f.readMarker(l, v)
	case l.Topic == StateTopic:
		err = f.readStates(l, v)
	case l.Topic == OffsetsTopic:
		err = f.readOffsets(l, v)
	case v.Attrs().Transactional():
		l.extend(v)
	default:
		l.plainEnd = v.LastOffset() + 1
	}
	if err == nil {
		l.next = v.LastOffset() + 1
	}
	return err
}

// noteCompaction applies M10: a record may have been removed in favor of one above the ends of a round that has begun.
func (f *Finder) noteCompaction(l *log, v batch.View) {
	thinned := v.Count() <= v.LastOffsetDelta()
	switch {
	case v.BaseOffset() > l.next, v.GivenUp(), thinned && (v.Attrs().Control() || Internal(l.Topic)):
		f.recount(l, Compacted)
	case thinned && !f.deduplicated[l.Topic]:
		for _, r := range f.rounds {
			r.noteThinned(l.Partition, v.BaseOffset())
		}
		if f.begun != nil {
			f.begun.noteThinned(l.Partition, v.BaseOffset())
		}
	}
}

// commitsBelow returns how many of l.commits have their marker below an offset.
func (l *log) commitsBelow(offset int64) int {
	return sort.Search(len(l.commits), func(i int) bool { return l.commits[i].marker >= offset })
}

// spanOf returns a producer's open span, which it creates if there is none.
func (l *log) spanOf(pid int64) *span {
	s := l.open[pid]
	if s == nil {
		_, marked := l.lastMarker[pid]
		s = &span{pid: pid, first: never, marker: never, partial: l.from > 0 && !marked}
		l.open[pid] = s
	}
	return s
}

// extend adds a transactional batch to its span.
func (l *log) extend(v batch.View) *span {
	pid, epoch := v.Producer()
	s := l.spanOf(pid)
	s.first, s.end = min(s.first, v.BaseOffset()), v.LastOffset()+1
	s.epoch = epoch
	return s
}

func (f *Finder) readMarker(l *log, v batch.View) error {
	m, err := batch.ParseMarker(v)
	if errors.Is(err, batch.ErrNoMarker) {
		return nil
	}
	if err != nil {
		return err
	}

	s := l.spanOf(m.PID)
	delete(l.open, m.PID)
	s.marker = v.BaseOffset()
	l.lastMarker[m.PID] = s.marker
	f.added++

	if m.Commit {
		s.markedMs = m.Time
		s.sameEpoch = s.mayHaveRecords() && (s.empty() || s.epoch == m.Epoch)
		l.commits = append(l.commits, s)
		t := l.tallyOf(producer{m.PID, m.Epoch})
		t.markers = append(t.markers, s)
		t.pairByEpoch()
	}
	return nil
}
