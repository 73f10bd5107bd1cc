package console

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"sekali/batch"
	"sekali/internal/node/holes"
	"sekali/internal/storage/plog"
)

// What a page keeps of a record, and how much it reads.
const (
	valueBytesMax  = 4 << 10
	keyBytesMax    = 1 << 10
	headerBytesMax = 256
	headersMax     = 32
	readBytes      = 256 << 10
	readsMax       = 2 * pageRows

	// wholeBytesMax is how much a page keeps of the record that was asked for. Each header counts headerCost more.
	wholeBytesMax = 2 << 20
	headerCost    = 64
)

// RecordQuery asks the leader of a partition for a page of it.
type RecordQuery struct {
	TP      TP
	From    int64 // negative: the last page
	Content bool  // with keys, values and headers
	Whole   bool  // the record at From is not clipped like the others
}

// RecordPage is the entries from offset From up to Next.
type RecordPage struct {
	Start, Stable, High int64
	From, Next          int64
	Back                int64 // how many offsets before From the previous page begins; 0 from older releases
	Entries             []Entry
	Fault               string // why it ends early
}

// Kind is what lies at an offset.
type Kind string

// The kinds of entries.
const (
	Plain        Kind = "plain"
	InCommitted  Kind = "committed"
	InAborted    Kind = "aborted"
	InOpen       Kind = "open"
	InEnded      Kind = "ended" // its transaction has a marker further on, behind the last stable offset
	CommitMarker Kind = "commit"
	AbortMarker  Kind = "abort"
	Control      Kind = "control" // any other control record
	Hole         Kind = "hole"
)

// Entry is a record, a marker, or the offsets from Offset to Last that have no record.
type Entry struct {
	Kind         Kind
	Offset, Last int64
	Time         int64
	PID          int64 // -1: none
	Key, Value   Field
	Headers      []Header
	HeaderCount  int
}

// Field is the beginning of a key or value.
type Field struct {
	Bytes []byte
	Size  int // -1: null
}

// Cut reports whether only a part of the field is there.
func (f Field) Cut() bool { return f.Size > len(f.Bytes) }

// Header is a header of a record.
type Header struct {
	Name  string
	Value Field
}

var errPageFull = errors.New("console: page is full")

// pageReader fills one RecordPage.
type pageReader struct {
	*RecordPage
	content bool
	wholeAt *int64          // the offset of the record that is not clipped
	open    map[int64]int64 // first offsets of open transactions, by producer id
	fetch   plog.Fetch
}

// ReadFunc is plog.Log.Read, or a read that reaches the partition's tier too.
type ReadFunc func(plog.ReadIn, *plog.Fetch) error

// ReadRecords reads a page of a log. Without q.Content it copies nothing but sizes.
func ReadRecords(l *plog.Log, read ReadFunc, q *RecordQuery) *RecordPage {
	r := pageReader{content: q.Content, open: map[int64]int64{}}
	if q.Whole && q.Content {
		r.wholeAt = &q.From
	}

	at := plog.Tiered(l).Offsets()
	l.OpenTxns(func(pid int64, _ int16, first int64) bool {
		r.open[pid] = first
		return true
	})

	from := q.From
	if from < 0 {
		from = pageBefore(l, at.Start, at.High)
	}
	from = min(max(from, at.Start), at.High)
	r.RecordPage = &RecordPage{Start: at.Start, Stable: at.Stable, High: at.High, From: from, Next: from,
		Back: from - pageBefore(l, at.Start, from)}

	for reads := 0; r.Next < r.High && reads < readsMax; reads++ {
		if err := r.read(read); errors.Is(err, errPageFull) {
			break
		} else if err != nil {
			r.Fault = err.Error()
			break
		}
	}
	return r.RecordPage
}

// pageBefore returns where the page begins that ends at an offset. A hole is one entry, however long it is.
func pageBefore(l *plog.Log, start, end int64) int64 {
	for n := 0; n < pageRows && end > start; n++ {
		end = min(holes.End(l, start, end), end-1)
	}
	return end
}

// read adds the batches of one read. Below the last stable offset it reads committed, to learn what was aborted.
func (r *pageReader) read(read ReadFunc) error {
	defer r.fetch.Release()
	in := plog.ReadIn{From: r.Next, BytesMax: readBytes, Committed: r.Next < r.Stable, AtLeast1: true, Copy: true,
		Verify: true, SkipEmpty: true}
	if err := read(in, &r.fetch); err != nil {
		return err
	}

	if r.fetch.Size == 0 && in.Committed {
		r.skipTo(r.Stable)
	} else if r.fetch.Size == 0 {
		r.skipTo(r.High)
	}

	for rest := bytes.Join(r.fetch.Parts, nil); len(rest) > 0; {
		v, more, err := batch.Next(rest)
		if err != nil {
			return err
		}
		if v.BaseOffset() >= r.High {
			r.skipTo(r.High)
			return nil
		}
		if err := r.addBatch(v, r.kindOf(v, in.Committed)); err != nil {
			return err
		}
		rest = more
	}
	return nil
}

// kindOf tells what the records of a batch are. committed says whether it came from a committed read, the only kind
// that lists the aborted transactions.
func (r *pageReader) kindOf(v batch.View, committed bool) Kind {
	pid, _ := v.Producer()
	first, open := r.open[pid]
	switch attrs := v.Attrs(); {
	case attrs.Control():
		if m, err := batch.ParseMarker(v); err != nil {
			return Control
		} else if m.Commit {
			return CommitMarker
		}
		return AbortMarker
	case !attrs.Transactional():
		return Plain
	case !committed && open && first <= v.BaseOffset():
		return InOpen
	case !committed:
		return InEnded
	}

	for _, a := range r.fetch.Aborted {
		if a.PID == pid && a.First <= v.BaseOffset() && v.BaseOffset() <= a.Last {
			return InAborted
		}
	}
	return InCommitted
}

func (r *pageReader) addBatch(v batch.View, kind Kind) error {
	pid, _ := v.Producer()
	err := v.Records(func(rec batch.Record) error {
		offset := v.BaseOffset() + int64(rec.OffsetDelta)
		if offset < r.Next {
			return nil
		}
		r.skipTo(offset)
		if len(r.Entries) >= pageRows {
			return errPageFull
		}
		r.add(Entry{Kind: kind, Offset: offset, Last: offset, Time: v.Time(rec), PID: pid}, &rec)
		return nil
	})
	if err == nil {
		r.skipTo(v.LastOffset() + 1)
	}
	return err
}

func (r *pageReader) add(e Entry, rec *batch.Record) {
	switch e.Kind {
	case CommitMarker:
		r.resolve(e.PID, InCommitted)
	case AbortMarker:
		r.resolve(e.PID, InAborted)
	case Control:
	default:
		e.HeaderCount = len(rec.Headers)
		if r.wholeAt != nil && *r.wholeAt == e.Offset {
			r.copyWhole(&e, rec)
		} else {
			r.copyClipped(&e, rec)
		}
	}

	r.Entries = append(r.Entries, e)
	r.Next = e.Offset + 1
}

func (r *pageReader) copyClipped(e *Entry, rec *batch.Record) {
	e.Key, e.Value = r.field(rec.Key, keyBytesMax), r.field(rec.Value, valueBytesMax)
	for i := 0; r.content && i < min(len(rec.Headers), headersMax); i++ {
		h := &rec.Headers[i]
		name := string([]byte(h.Key[:min(len(h.Key), headerBytesMax)]))
		e.Headers = append(e.Headers, Header{name, r.field(h.Value, headerBytesMax)})
	}
}

// copyWhole gives the value what the key and the headers leave of wholeBytesMax, and those at most half of it.
func (r *pageReader) copyWhole(e *Entry, rec *batch.Record) {
	e.Key = r.field(rec.Key, wholeBytesMax/2)
	used := len(e.Key.Bytes)
	for _, h := range rec.Headers {
		size := len(h.Key) + len(h.Value) + headerCost
		if used+size > wholeBytesMax/2 {
			break
		}
		used += size
		e.Headers = append(e.Headers, Header{strings.Clone(h.Key), r.field(h.Value, size)})
	}
	e.Value = r.field(rec.Value, wholeBytesMax-used)
}

// resolve gives a marker's outcome to the records before it whose outcome the log could not tell.
func (r *pageReader) resolve(pid int64, outcome Kind) {
	for i := range r.Entries {
		if e := &r.Entries[i]; e.PID == pid && e.Kind == InEnded {
			e.Kind = outcome
		}
	}
}

func (r *pageReader) field(b []byte, most int) Field {
	switch {
	case b == nil:
		return Field{Size: -1}
	case !r.content:
		return Field{Size: len(b)}
	}
	return Field{Bytes: slices.Clone(b[:min(len(b), most)]), Size: len(b)}
}

// skipTo notes that there is no record before offset.
func (r *pageReader) skipTo(offset int64) {
	if offset <= r.Next {
		return
	}
	if n := len(r.Entries); n > 0 && r.Entries[n-1].Kind == Hole {
		r.Entries[n-1].Last = offset - 1
	} else {
		r.Entries = append(r.Entries, Entry{Kind: Hole, Offset: r.Next, Last: offset - 1, PID: -1})
	}
	r.Next = offset
}
