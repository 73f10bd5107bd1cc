package front

import (
	"math/bits"
	"sync"

	"sekali/batch"
	"sekali/internal/share"
)

const (
	// recordBound and headerBound are the most that a record and a header take in a batch, beyond their bytes.
	recordBound, headerBound = 36, 10
	// openRecordsMax keeps the offset deltas of a shared batch within two bytes, which readers decode fastest.
	openRecordsMax = 8192
)

// openBatch is a batch into which calls encode their records as they arrive. Nothing else is kept of those records, so
// a call costs little more than one copy.
type openBatch struct {
	builder batch.Builder
	buffer  *[]byte // of the builder; nil: it is not from a pool
	count   int32
	calls   int
	write   DirectWrite
}

// portion is the records of a call that go to one partition.
type portion struct {
	partition int32
	indexes   []int // in the call; nil: all of its records
	count     int32
	bound     int // of what they add to a batch
	ids       bool
}

// fit returns the one portion of an ordinary call: it goes to one partition, and is surely within the rules. For any
// other call it returns false, and plan has to judge that.
func (to *route) fit(records []Record, o *AppendOptions) (all portion, ok bool) {
	if len(records) == 0 || o.Expect != nil || checkRecords(to.Name, records, o) != nil {
		return all, false
	}

	all, ok = to.fitAt(o.ownPartition(to), records, o)
	if !ok {
		to.returnTurn()
	}
	return all, ok
}

// fitAt is fit for a call that has taken its turn, and so has its own partition.
func (to *route) fitAt(own int32, records []Record, o *AppendOptions) (all portion, ok bool) {
	all.partition, all.count = o.place(&records[0], to, own), int32(len(records))
	for i := range records {
		r := &records[i]
		elsewhere := i > 0 && o.place(r, to, own) != all.partition
		if elsewhere || isDelayed(r) {
			return all, false
		}
		all.bound += to.bound(r)
		all.ids = all.ids || r.ID != ""
	}

	exists := all.partition >= 0 && int(all.partition) < len(to.leaders)
	idsAllowed := !all.ids || to.Dedup.WindowMs > 0
	return all, exists && idsAllowed && batch.HeaderLen+all.bound <= to.openBytesMax()
}

func isDelayed(r *Record) bool {
	for i := range r.Headers {
		if r.Headers[i].Name == share.NotBeforeHeader {
			return true
		}
	}
	return false
}

// bound is the most that a record takes at any place in a batch.
func (to *route) bound(r *Record) int {
	n := recordBound + len(r.Key) + len(r.Value)
	if r.ID != "" {
		n += headerBound + len(to.Dedup.Header) + len(r.ID)
	}
	for i := range r.Headers {
		n += headerBound + len(r.Headers[i].Name) + len(r.Headers[i].Value)
	}
	return n
}

func (to *route) openBytesMax() int { return min(int(to.BatchBytesMax), splitBytes) }

// takes reports whether the batch has room for a portion beside the records of other calls.
func (b *openBatch) takes(to *route, s *portion) bool {
	return b.builder.Len()+s.bound <= to.openBytesMax() && b.count+s.count <= openRecordsMax
}

// add encodes a portion of a call into the part's open batch, and returns the number there of its first record.
func (p *part) add(to *route, records []Record, s *portion, now int64) (first int32) {
	b := &p.open
	b.reserve(s.bound)

	for n := range int(s.count) {
		if s.indexes != nil {
			n = s.indexes[n]
		}
		encode(&b.builder, &records[n], to.Dedup.Header, now)
	}

	first = b.count
	b.count += s.count
	b.calls++
	p.ids = p.ids || s.ids
	p.indexes = nil
	if b.calls == 1 {
		p.indexes = s.indexes // so that a rejection names the call's record
	}
	return first
}

// encode adds a record to a batch. now is its timestamp if it has none.
func encode(b *batch.Builder, r *Record, idHeader string, now int64) {
	ms := timestamp(r, now)
	if b.Len() == batch.HeaderLen {
		b.BaseTime = ms
	}

	if r.ID == "" && len(r.Headers) == 0 {
		b.Add(batch.Record{TimeDelta: ms - b.BaseTime, Key: r.Key, Value: r.Value})
		return
	}

	headers := make([]batch.Header, 0, 8)
	if r.ID != "" {
		headers = append(headers, batch.Header{Key: idHeader, Value: []byte(r.ID)})
	}
	for _, h := range r.Headers {
		headers = append(headers, batch.Header{Key: h.Name, Value: h.Value})
	}
	b.Add(batch.Record{TimeDelta: ms - b.BaseTime, Key: r.Key, Value: r.Value, Headers: headers})
}

// seal returns the batch with a producer's numbers. It lies in the memory of the open batch, which can be sealed again.
func (b *openBatch) seal(pid int64, epoch int16, sequence int32) batch.View {
	builder := b.builder
	return builder.Done(0, pid, epoch, sequence)
}

// deal copies each record into the batch that pick returns for its number, or leaves it out for nil.
func (b *openBatch) deal(pick func(n int32) *openBatch) {
	_ = b.seal(-1, -1, -1).Records(func(r batch.Record) error { // what was encoded here can be decoded
		to := pick(r.OffsetDelta)
		if to == nil {
			return nil
		}

		ms := b.builder.BaseTime + r.TimeDelta
		if to.count == 0 {
			to.builder.BaseTime = ms
		}
		r.OffsetDelta, r.TimeDelta = 0, ms-to.builder.BaseTime
		to.builder.Add(r)
		to.count++
		return nil
	})
}

// The memory of open batches comes in powers of two, so that a batch never holds much more than it needs.
const openShiftMin, openShiftMax = 10, 20

var openBuffers [openShiftMax + 1]sync.Pool

// reserve makes room for n more bytes.
func (b *openBatch) reserve(n int) {
	need := b.builder.Len() + n
	if b.buffer != nil && need <= cap(*b.buffer) {
		return
	}

	shift := max(bits.Len(uint(need-1)), openShiftMin)
	if shift > openShiftMax { // only a call of its own is that large
		b.builder.Grow(n)
		return
	}

	larger, _ := openBuffers[shift].Get().(*[]byte)
	if larger == nil {
		larger = new(make([]byte, 0, 1<<shift))
	}
	b.builder.MoveTo(*larger)
	b.giveBack()
	b.buffer = larger
}

func (b *openBatch) giveBack() {
	if b.buffer != nil {
		openBuffers[bits.Len(uint(cap(*b.buffer)-1))].Put(b.buffer)
		b.buffer = nil
	}
}

// release gives up the records of a part. Its outcome stays.
func (p *part) release() {
	p.open.giveBack()
	p.open.builder = batch.Builder{}
	p.open.write.Batch, p.batch = nil, nil
}

// sendingOpen returns the call that sends open batches of a topic.
func (c Caller) sendingOpen(to *route, parts ...*part) *appending {
	return &appending{Caller: c, topic: to.Name, idHeader: to.Dedup.Header, parts: parts}
}

// hideRejection is for a batch that is not sent again, since it may be stored. If the last response was a rejection,
// that may speak of another call's record.
func (p *part) hideRejection() {
	if p.open.calls > 1 && p.err != nil && p.done {
		p.err = errorf(ErrRejected, "a batch with other calls' records got no response, and its repeat failed (%v)",
			p.err.Kind)
	}
}

// needsOwnAttempts reports whether a shared batch is surely not stored. Each of its calls then goes on alone, so that
// none gets the error, or waits for the id, of another.
func (p *part) needsOwnAttempts() bool { return p.err != nil && !p.uncertain && p.open.calls > 1 }
