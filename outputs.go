package sekali

import (
	"slices"
	"sync"

	"sekali/internal/check"
	"sekali/internal/front"
)

const (
	// recordMemory and headerMemory are what a buffered record and each of its headers take beyond their bytes.
	recordMemory, headerMemory = 128, 40
	// blockBytes is the largest block of memory that the copies of small records share.
	blockBytes = 64 << 10
)

// outputs buffers copies of the records that a function gives to Job.Append or Tx.Add, in one write for each topic.
type outputs struct {
	mu     sync.Mutex
	writes []front.Write
	memory int    // that the writes take
	block  []byte // its free capacity takes the next copy
	ended  bool

	room []front.Record // empty; the next write begins in its capacity
}

// add returns the memory that the buffer then takes.
func (o *outputs) add(topic string, rs []Record) (memory int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended {
		check.Fail("sekali: Job.Append or Tx.Add after its function has returned, or after Tx.Prepare")
	}

	at := slices.IndexFunc(o.writes, func(w front.Write) bool { return w.Topic == topic })
	if at < 0 {
		at = len(o.writes)
		o.writes = append(o.writes, front.Write{Topic: topic, Records: o.room})
		o.room = nil
	}

	w := &o.writes[at]
	before := len(w.Records)
	if cap(w.Records) < before+len(rs) { // append would grow a long slice by only a quarter
		w.Records = slices.Grow(w.Records, max(len(rs), before))
	}
	w.Records = w.Records[:before+len(rs)]
	added := appendFront(w.Records[before:before], rs)
	for i := range added {
		o.detach(&added[i])
	}
	return o.memory
}

// detach replaces all that a record shares with the caller by copies.
func (o *outputs) detach(r *front.Record) {
	o.memory += recordMemory + len(r.ID)
	r.Key, r.Value = o.copyOf(r.Key), o.copyOf(r.Value)
	if r.Partition != nil {
		r.Partition = new(*r.Partition)
	}
	for n, h := range r.Headers {
		o.memory += headerMemory + len(h.Name)
		r.Headers[n].Value = o.copyOf(h.Value)
	}
}

// copyOf keeps nil and empty apart. The blocks grow with the buffer, so that a job with one record takes little.
func (o *outputs) copyOf(b []byte) []byte {
	o.memory += len(b)
	if len(b) == 0 || len(b) > blockBytes/8 {
		return front.Clone(b)
	}

	if cap(o.block)-len(o.block) < len(b) {
		o.block = make([]byte, 0, min(o.memory, blockBytes))
	}
	start := len(o.block)
	o.block = append(o.block, b...)
	return slices.Clip(o.block[start:])
}

// drain empties the buffer into use. Other calls wait meanwhile, so no later record overtakes these.
func (o *outputs) drain(use func([]front.Write)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if writes := o.writes; len(writes) > 0 {
		o.writes, o.memory = nil, 0
		use(writes)
	}
}

// end makes every later add panic, since its records would be lost.
func (o *outputs) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ended = true
}
