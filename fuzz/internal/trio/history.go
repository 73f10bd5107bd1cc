package trio

import (
	"fmt"

	"sekali/batch"
	"sekali/fuzz/internal/ledger"
	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
)

// record is one record at its offset.
type record struct {
	content
	offset int64
	epoch  int32 // of the leader that appended it; -1: only its acknowledgement was seen
}

type content struct {
	origin
	key, value string
	tombstone  bool

	transactional bool
	ends          verdict // of a marker
}

type origin struct {
	producer      int64 // -1: none
	producerEpoch int16
	sequence      int32 // below 0: none
}

func (c content) String() string {
	return fmt.Sprintf("{producer %d/%d, sequence %d, %q=%q}", c.producer, c.producerEpoch, c.sequence, c.key, c.value)
}

// decode returns the records of whole batches from an offset on.
func decode(raw []byte, from int64) (records []record, err error) {
	records = make([]record, 0, len(raw)/64)
	for len(raw) > 0 && err == nil {
		var v batch.View
		if v, raw, err = batch.Next(raw); err != nil {
			break
		}
		c := content{transactional: v.Attrs().Transactional()}
		c.producer, c.producerEpoch = v.Producer()
		first, _ := v.Sequence()
		if v.Attrs().Control() && v.Count() > 0 {
			m, err := batch.ParseMarker(v)
			if err != nil {
				return nil, err
			}
			c.ends = verdictOf(m.Commit)
		}
		err = v.Records(func(r batch.Record) error {
			if offset := v.BaseOffset() + int64(r.OffsetDelta); offset >= from {
				if c.sequence = first; first >= 0 {
					c.sequence += r.OffsetDelta
				}
				c.key, c.value, c.tombstone = string(r.Key), string(r.Value), r.Value == nil
				records = append(records, record{c, offset, v.LeaderEpoch()})
			}
			return nil
		})
	}
	return records, err
}

// history is all that anybody has called committed in one partition. world.mu guards it.
type history struct {
	harmed bool // planted damage may not be healed yet

	w       *world
	place   place
	records []*record // by offset; nil: nobody has seen it
	offsets map[origin]int64
	newest  map[string]int64 // offset by key, of the records that consumers get

	transactions map[origin]*transaction // of all that was sent
	judged       int64                   // up to where the markers are applied
	open         map[int64][]*record     // by producer: below judged, and not ended

	deletable, deleted int64 // the highest log start that was requested, and acknowledged

	counted int64               // the end at the last audit
	audited map[*plog.Log]int64 // up to where each log was read
	leaders map[int32]*plog.Log // by epoch
}

func newHistory(w *world, at place) *history {
	return &history{w: w, place: at, offsets: map[origin]int64{}, newest: map[string]int64{},
		transactions: map[origin]*transaction{}, open: map[int64][]*record{},
		audited: map[*plog.Log]int64{}, leaders: map[int32]*plog.Log{}}
}

func (h *history) compacted() bool {
	return h.place.topic == compactedTopic || h.place.topic == idTopic && h.w.script.idPlan.Policy == ledger.Compaction
}

// end is the offset below which everything is committed.
func (h *history) end() int64 { return int64(len(h.records)) }

func (h *history) extend(end int64) {
	for h.end() < end {
		h.records = append(h.records, nil)
	}
}

func (h *history) failf(format string, args ...any) {
	h.w.failf("%v: %s", h.place, fmt.Sprintf(format, args...))
}

// commit enters a record that a witness calls committed.
func (h *history) commit(r record, witness string) {
	h.extend(r.offset + 1)
	if old := h.records[r.offset]; old != nil {
		if old.content != r.content || old.epoch != r.epoch && min(old.epoch, r.epoch) >= 0 {
			h.failf("committed offset %d has changed from %v of epoch %d to %v of epoch %d, says %s",
				r.offset, old.content, old.epoch, r.content, r.epoch, witness)
		}
		old.epoch = max(old.epoch, r.epoch)
		return
	}
	h.records[r.offset] = new(r)
	if !r.transactional {
		h.newest[r.key] = max(h.newest[r.key], r.offset)
	}
	if r.producer < 0 || r.sequence < 0 {
		return
	}
	if at, ok := h.offsets[r.origin]; ok {
		h.failf("%v is doubled, at %d and %d, says %s", r.content, at, r.offset, witness)
	}
	h.offsets[r.origin] = r.offset
	before, hasBefore := h.offsets[origin{r.producer, r.producerEpoch, r.sequence - 1}]
	behind, hasBehind := h.offsets[origin{r.producer, r.producerEpoch, r.sequence + 1}]
	if hasBefore && before > r.offset || hasBehind && behind < r.offset {
		h.failf("%v at %d is out of its producer's order, says %s", r.content, r.offset, witness)
	}
}

// admit enters what was read from a log, and checks that only compaction has left anything out. A tombstone may go only
// with all earlier records of its key.
func (h *history) admit(x extract, witness string) {
	for _, r := range x.records {
		h.commit(r, witness)
	}
	h.extend(x.high)
	if h.judge(x.high); x.isolated {
		h.isolate(x.records, x.aborted, witness)
	}
	rest, present := x.records, map[string]bool{}
	for offset := x.from; offset < x.high; offset++ {
		switch r := h.records[offset]; {
		case len(rest) > 0 && rest[0].offset == offset:
			if rest = rest[1:]; h.compacted() && !h.dispensable(r) {
				present[r.key] = !r.tombstone
			}
		case r == nil && h.place.topic == idTopic: // a dropped record
		case !h.compacted():
			h.failf("committed offset %d is missing, says %s", offset, witness)
		case r == nil, h.judged < x.decided:
		case h.dispensable(r):
			h.w.count(compactedTxns)
		case h.newest[r.key] > offset:
			h.w.count(compactedRecords)
		case r.tombstone && !present[r.key]:
			h.w.count(droppedTombs)
		default:
			h.failf("committed offset %d, the newest of key %q, is missing, says %s", offset, r.key, witness)
		}
	}
	if len(rest) > 0 {
		h.failf("offset %d is out of order or above the high watermark %d, says %s", rest[0].offset, x.high, witness)
	}
}

// acknowledge enters a batch at the offset that its producer was told.
func (w *world) acknowledge(tp cluster.TP, v batch.View, out plog.AppendOut) {
	records, err := decode(v, 0)
	if err != nil {
		w.failf("a client's batch is invalid: %v", err)
	}
	if w.count(acknowledged); out.Duplicate {
		w.count(duplicates)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.histories[tp]
	if h.place.topic == idTopic { // the ledger knows which records must be where
		return
	}
	if out.Base < 0 {
		h.failf("%v is acknowledged without an offset", records[0].content)
		return
	}
	w.trace.printf("%v: offsets %d to %d are acknowledged in epoch %d", h.place, out.Base, out.Last, out.Epoch)
	for _, r := range records {
		r.offset += out.Base
		h.commit(r, "an acknowledgement")
	}
}
