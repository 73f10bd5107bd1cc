package embedded_test

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// store is one log in a directory.
type store interface {
	// writer returns a function for one goroutine. It appends the values, all or none if the store can do that.
	writer() func(values [][]byte) error

	// unwaited returns functions for one goroutine: add appends a value, and flush returns when all are durable.
	unwaited() (add func(value []byte) error, flush func() error)

	// scan passes the values to fn in order, until the log ends or fn returns false. Owned values may be kept.
	scan(owned bool, fn func(value []byte) bool) error

	Close() error
}

// mode tells a store which of its writes must be durable.
type mode int

const (
	flushEach mode = iota // every call of a writer
	flushLast             // what unwaited's flush covers
	// A peer need flush nothing, since that does not change what it stores. sekali's batches depend on the flushes.
	forReading
)

// load is how records are appended.
type load struct{ goroutines, perCall, size int }

func (l load) String() string { return fmt.Sprintf("%dx%dx%dB", l.goroutines, l.perCall, l.size) }

// noise is the source of all values. It repeats only after more bytes than any side compresses together.
var noise = func() []byte {
	b := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}()

func valueOf(record int64, size int) []byte {
	at := int(record * int64(size) % int64(len(noise)-size))
	return noise[at : at+size : at+size]
}

// tally counts values and adds up their checksums. It ignores their order, which concurrent writers leave open.
type tally struct {
	records int64
	sum     uint64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (t *tally) add(value []byte) {
	t.records++
	t.sum += uint64(crc32.Checksum(value, castagnoli))
}

func (t *tally) check(want tally) error {
	if *t != want {
		return fmt.Errorf("read %d records with the sum %x, want %d with %x", t.records, t.sum, want.records, want.sum)
	}
	return nil
}

// expected is the tally of a log's first records.
func expected(records int64, size int) (t tally) {
	for i := range records {
		t.add(valueOf(i, size))
	}
	return t
}

// log is a side's open store, and what was written to it.
type log struct {
	side
	store
	size    int
	records atomic.Int64
}

// openLogs opens an empty log for each side, which is removed when b ends.
func openLogs(b *testing.B, sides []side, m mode, size int) (logs []*log) {
	if len(sides) == 0 {
		b.Skip("no chosen side takes part in this row")
	}
	for _, s := range sides {
		st, err := s.open(b.TempDir(), m)
		if err != nil {
			b.Fatalf("%s: %v", s.name, err)
		}
		b.Cleanup(func() {
			if err := st.Close(); err != nil {
				b.Errorf("%s: %v", s.name, err)
			}
		})
		logs = append(logs, &log{side: s, store: st, size: size})
	}
	return logs
}

// limit ends a run of writes when the log has so many records, or else after a time if that is not zero.
type limit struct {
	records int64
	time    time.Duration
}

// oneTurn also bounds the bytes of a turn, which keeps a row under 4 GiB however fast the disk is.
func (l *log) oneTurn() limit { return limit{l.records.Load() + 64<<20/int64(l.size), *turn} }

// start returns a flag that is set when the time is over. Reading the clock for each record would slow the fast sides.
func (lim limit) start() (over *atomic.Bool) {
	over = new(atomic.Bool)
	if lim.time > 0 {
		time.AfterFunc(lim.time, func() { over.Store(true) })
	}
	return over
}

// write runs a load, and returns the number of records that it added.
func (l *log) write(ld load, lim limit) (int64, error) {
	before, perCall, over := l.records.Load(), int64(ld.perCall), lim.start()
	err := together(ld.goroutines, func(int) error {
		write, values := l.writer(), make([][]byte, perCall)
		for !over.Load() {
			first := l.records.Load()
			if first >= lim.records {
				break
			}
			if !l.records.CompareAndSwap(first, first+perCall) {
				continue
			}
			for i := range values {
				values[i] = valueOf(first+int64(i), l.size)
			}
			if err := write(values); err != nil {
				return err
			}
		}
		return nil
	})
	return l.records.Load() - before, err
}

// writeUnwaited returns the number of records that it added, once they are durable.
func (l *log) writeUnwaited(lim limit) (int64, error) {
	before, over := l.records.Load(), lim.start()
	add, flush := l.unwaited()
	n := before
	for ; n < lim.records && !over.Load(); n++ {
		if err := add(valueOf(n, l.size)); err != nil {
			return 0, err
		}
	}
	l.records.Store(n)
	return n - before, flush()
}

// readAll scans the whole log, and fails unless it holds what is wanted.
func (l *log) readAll(owned bool, want tally) error {
	var got tally
	err := l.scan(owned, func(value []byte) bool {
		got.add(value)
		return true
	})
	return errors.Join(err, got.check(want))
}

// fill writes the same records to each log.
func fill(b *testing.B, logs []*log, ld load, records int64) {
	for _, l := range logs {
		if _, err := l.write(ld, limit{records: records}); err != nil {
			b.Fatalf("%s: %v", l.name, err)
		}
	}
}

// verify fails unless each log holds exactly the records that were counted for it.
func verify(b *testing.B, logs []*log) {
	for _, l := range logs {
		if err := l.readAll(false, expected(l.records.Load(), l.size)); err != nil {
			b.Fatalf("%s: %v", l.name, err)
		}
	}
}

// together runs fn in n goroutines, and returns the error of the first that has one.
func together(n int, fn func(i int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		wg.Go(func() { errs[i] = fn(i) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}
