package sekali

import (
	"context"
	"fmt"
	"math"
	"time"

	"sekali/internal/front"
)

// ScanOptions are the options of [DB.Scan].
type ScanOptions struct {
	// Uncommitted also lends the records of open and of aborted transactions.
	Uncommitted bool

	// Follow waits for new records at the end, until ctx ends.
	Follow bool
}

// Lent is a record that [DB.Scan] lends. Its fields are those of [Stored].
//
// It and its bytes are valid only until the function that received it returns; keep a [Lent.Copy] instead. Afterwards
// they show other records of the same scan, but their use cannot crash the process or change what is stored. Under
// the race detector they are overwritten at once, and a later use is reported as a race.
type Lent struct {
	ID         []byte
	Key, Value []byte
	Headers    []Header
	Time       time.Time
	At         Position
}

// Copy returns the record as one that belongs to the caller.
func (l *Lent) Copy() Stored {
	s := Stored{Record{ID: string(l.ID), Key: front.Clone(l.Key), Value: front.Clone(l.Value), Time: l.Time}, l.At}
	if len(l.Headers) > 0 {
		s.Headers = make([]Header, len(l.Headers))
		for i, h := range l.Headers {
			s.Headers[i] = Header{h.Name, front.Clone(h.Value)}
		}
	}
	return s
}

// fill makes l the record r of a partition.
func (l *Lent) fill(of *Position, r *front.Lent) {
	l.ID = r.ID
	l.Key, l.Value = r.Key, r.Value
	l.Time = r.Time
	l.At.Topic, l.At.Partition = of.Topic, of.Partition
	l.At.Offset = r.Offset

	l.Headers = l.Headers[:0]
	for _, h := range r.Headers {
		l.Headers = append(l.Headers, Header{h.Key, h.Value})
	}
}

// fill makes s a copy of the record r of a partition. It leaves the Partition of its Record alone.
func (s *Stored) fill(of *Position, r *front.Lent) {
	s.Key, s.Value = front.Clone(r.Key), front.Clone(r.Value)
	s.Time = r.Time
	s.At.Topic, s.At.Partition = of.Topic, of.Partition
	s.At.Offset = r.Offset

	s.ID = ""
	if r.ID != nil {
		s.ID = string(r.ID)
	}

	s.Headers = nil
	if len(r.Headers) > 0 {
		s.Headers = make([]Header, len(r.Headers))
		for i, h := range r.Headers {
			s.Headers[i] = Header{h.Key, front.Clone(h.Value)}
		}
	}
}

// Scan lends fn the committed records of a partition, from a position to the end that the partition had when the scan
// began. The offset -1 stands for the oldest record. Like [DB.ReadTopic] it waits for open transactions that hold back
// some of those records, or fails with [ErrPending].
//
// Scan allocates nothing for a record, and needs about 1 MiB, or the size of the largest batch. fn may take its time
// and call the DB: the scan holds up neither retention nor Close. It looks at ctx about once for each MiB.
//
// Scan returns where to go on, also with an error. If fn returns one, Scan returns that, and the position of its
// record. Other errors are those of [DB.Follow].
func (db *DB) Scan(ctx context.Context, from Position, o ScanOptions, fn func(*Lent) error) (next Position, err error) {
	if fn == nil {
		return from, fmt.Errorf("%w: Scan needs a function", ErrInvalid)
	}

	s := scan{at: from, until: endless, o: front.ReadOptions{Uncommitted: o.Uncommitted}, buffer: new([]byte)}
	if !o.Follow {
		if err := s.findEnd(ctx, db); err != nil {
			return from, err
		}
	}

	var lent Lent
	var failed error
	err = s.run(ctx, db, func(r *front.Lent) bool {
		lent.fill(&from, r)
		failed = lend(&lent, fn)
		return failed == nil
	})
	if failed != nil {
		return s.at, failed
	}
	return s.at, err
}

const endless = math.MaxInt64

// scan is one pass over a partition.
type scan struct {
	at     Position
	until  int64
	o      front.ReadOptions
	buffer *[]byte // see front.Borrower

	heldBack bool // as the last page had it
	blocked  bool // that page has ended where an open transaction holds back the rest
}

// findEnd makes the scan stop at the present end of its partition, behind committed and uncommitted records alike.
func (s *scan) findEnd(ctx context.Context, db *DB) error {
	end, topic, err := db.caller.End(ctx, front.Position(s.at))
	s.until, s.o.TopicID = end, topic.ID
	return readError(err)
}

// copies runs the scan for an iterator: it yields a copy of each record, and reports whether the iterator wants more.
func (s *scan) copies(ctx context.Context, db *DB, yield func(Stored, error) bool) (more bool, err error) {
	var record Stored
	of, more := s.at, true
	err = s.run(ctx, db, func(r *front.Lent) bool {
		record.fill(&of, r)
		more = yield(record, nil)
		return more
	})
	return more, err
}

// run passes on the records below s.until, until take returns false.
func (s *scan) run(ctx context.Context, db *DB, take func(*front.Lent) bool) error {
	to := front.Borrower{Buffer: s.buffer, Take: take, Until: s.until}
	s.o.Whole = true
	if s.until == endless {
		s.o.Wait = time.Minute
	}

	for {
		if done, err := s.step(ctx, db, to); done || err != nil {
			return err
		}
	}
}

// step reads one page, and reports whether the scan is over.
func (s *scan) step(ctx context.Context, db *DB, to front.Borrower) (done bool, _ error) {
	if s.blocked {
		if none, err := db.caller.AwaitRecords(ctx, front.Position(s.at), s.until); none || err != nil {
			return true, readError(err)
		}
	}

	page, err := db.read(ctx, s.at, s.o, to)
	if err != nil {
		return true, err
	}
	moved := page.Next.Offset != s.at.Offset
	s.at, s.o.TopicID, s.heldBack = Position(page.Next), page.TopicID, page.HeldBack

	if s.until != endless {
		s.blocked, s.o.Wait = page.HeldBack && s.at.Offset >= page.End, 0
		if !moved && !s.blocked {
			s.o.Wait = 100 * time.Millisecond // a new leader may not serve up to the bound yet
		}
	}
	return page.Stopped || s.at.Offset >= s.until, nil
}
