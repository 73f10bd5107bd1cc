package workload

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The kinds of violation.
var (
	ErrLost       = errors.New("lost")        // an acknowledged record is not there
	ErrDoubled    = errors.New("doubled")     // a record is there twice
	ErrTorn       = errors.New("torn")        // a part of a transaction is visible, or an aborted one
	ErrChanged    = errors.New("changed")     // a record has another offset, order or content than a client saw
	ErrOffsetBack = errors.New("offset back") // a group's offset is below one that was acknowledged
	ErrRejected   = errors.New("rejected")    // an idempotent producer got a fatal error
)

// Violations lists the kinds, the worst first.
var Violations = []error{ErrLost, ErrDoubled, ErrTorn, ErrChanged, ErrOffsetBack, ErrRejected}

type partition struct {
	topic string
	index int32
}

func (p partition) String() string { return fmt.Sprint(p.topic, "-", p.index) }

type place struct {
	partition partition
	offset    int64
}

func placeOf(r *kgo.Record) place { return place{partition{r.Topic, r.Partition}, r.Offset} }

func (p place) String() string { return fmt.Sprint("offset ", p.offset, " of ", p.partition) }

// position names one committed offset.
type position struct {
	group     string
	partition partition
}

// transaction is records, and an offset of a group of its own. It belongs to its producer until the clients have ended.
type transaction struct {
	group     string
	keys      []string
	mayCommit bool // a commit was requested
}

// nameHeader names a record whose key is not unique.
const nameHeader = "name"

// producerMark precedes the producer in a name if several share the partition. Only each one's records have an order.
const producerMark = " by "

func nameOf(r *kgo.Record) string {
	if len(r.Headers) > 0 && r.Headers[0].Key == nameHeader {
		return string(r.Headers[0].Value)
	}
	return string(r.Key)
}

// history is all that the clients have sent and were told. Records go by their names.
type history struct {
	mu           sync.Mutex
	sent         map[string]uint32 // the checksum of the value
	acked        map[string]place
	seen         map[place]string // by an acknowledgement or a reader
	committed    map[position]int64
	transactions []*transaction
	sharedKeys   map[string]string // of the records that compaction may remove
	invoiced     map[string]bool   // the orders whose invoice has committed, or may have
	excused      []Range

	violations struct {
		sync.Mutex
		first map[error]string
		count map[error]int
		known map[string]bool
	}
}

func newHistory() *history {
	h := &history{sent: map[string]uint32{}, acked: map[string]place{}, seen: map[place]string{},
		committed: map[position]int64{}, sharedKeys: map[string]string{}, invoiced: map[string]bool{}}
	h.violations.first, h.violations.count, h.violations.known = map[error]string{}, map[error]int{}, map[string]bool{}
	return h
}

func (h *history) report(kind error, format string, args ...any) {
	v := &h.violations
	v.Lock()
	defer v.Unlock()
	if text := fmt.Sprintf(format, args...); !v.known[text] {
		v.known[text], v.first[kind] = true, cmp.Or(v.first[kind], text)
		v.count[kind]++
	}
}

func (h *history) err() (err error) {
	v := &h.violations
	v.Lock()
	defer v.Unlock()
	for _, kind := range Violations {
		if n := v.count[kind]; n > 0 {
			err = errors.Join(err, fmt.Errorf("%w (%d in all): %s", kind, n, v.first[kind]))
		}
	}
	return err
}

func (h *history) send(records []*kgo.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range records {
		name := nameOf(r)
		if h.sent[name] = crc32.ChecksumIEEE(r.Value); name != string(r.Key) {
			h.sharedKeys[name] = string(r.Key)
		}
	}
}

// owed returns those of the records that are acknowledged.
func (h *history) owed(records ...*kgo.Record) []*kgo.Record {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(records, func(r *kgo.Record) bool {
		_, acked := h.acked[nameOf(r)]
		return !acked
	})
}

func (h *history) begin(group string, records []*kgo.Record) *transaction {
	h.send(records)
	t := &transaction{group: group}
	for _, r := range records {
		t.keys = append(t.keys, string(r.Key))
	}
	h.transactions = append(h.transactions, t)
	return t
}

func (h *history) acknowledge(records ...*kgo.Record) {
	for _, r := range records {
		h.see(r)
		h.mu.Lock()
		h.acked[nameOf(r)] = placeOf(r)
		h.mu.Unlock()
	}
}

// see notes a record that the cluster calls committed.
func (h *history) see(r *kgo.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at, key := placeOf(r), nameOf(r)
	if sum, sent := h.sent[key]; !sent || sum != crc32.ChecksumIEEE(r.Value) {
		h.report(ErrChanged, "%v holds %q, which was not sent like this", at, key)
	}
	if before, taken := h.seen[at]; taken && before != key {
		h.report(ErrChanged, "%v held %s, and now holds %s", at, before, key)
	}
	h.seen[at] = key
}

func (h *history) commit(p position, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.committed[p] = offset
}

// seeOffset checks offsets that were fetched after the latest commit of p.
func (h *history) seeOffset(p position, stored map[position]int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	want, committed := h.committed[p]
	if got, found := stored[p]; committed && !found {
		h.report(ErrOffsetBack, "group %s committed %d for %v, and has no offset", p.group, want, p.partition)
	} else if got < want {
		h.report(ErrOffsetBack, "group %s committed %d for %v, and has %d", p.group, want, p.partition, got)
	}
}

// groups lists all that may have an offset. The clients must have ended.
func (h *history) groups() []string {
	var groups []string
	for p := range h.committed {
		groups = append(groups, p.group)
	}
	for _, t := range h.transactions {
		groups = append(groups, t.group)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// judge compares the history with what a read_committed reader gets after the clients have ended. A partition that
// could not be read is missing from logs, and offsets is nil if they could not: nothing is concluded from those.
func (h *history) judge(logs map[partition][]*kgo.Record, offsets map[position]int64) {
	stored := map[string]place{}
	for _, log := range logs {
		latest := map[string]string{} // by producer
		for _, r := range log {
			_, producer, _ := strings.Cut(nameOf(r), producerMark)
			h.see(r)
			if first, twice := stored[nameOf(r)]; twice {
				h.report(ErrDoubled, "%s is at %v and at %v", nameOf(r), first, placeOf(r))
			} else if latest[producer] > nameOf(r) && r.Topic != Invoices { // a queue has no order
				h.report(ErrChanged, "%s follows %s at %v", nameOf(r), latest[producer], placeOf(r))
			}
			stored[nameOf(r)], latest[producer] = placeOf(r), nameOf(r)
		}
	}
	h.forgetExcused(logs, stored)
	for _, key := range slices.Sorted(maps.Keys(h.acked)) {
		_, read := logs[h.acked[key].partition]
		if _, found := stored[key]; read && !found {
			h.report(ErrLost, "%s was acknowledged at %v", key, h.acked[key])
		}
	}
	for at, key := range h.seen {
		if _, read := logs[at.partition]; read && stored[key] != at {
			h.report(ErrChanged, "%v held %s, and does not now", at, key)
		}
	}
	if offsets == nil {
		return
	}
	for p := range h.committed {
		h.seeOffset(p, offsets)
	}
	for p := range int32(otherPartitions) {
		if _, read := logs[partition{Transfers, p}]; !read {
			return
		}
	}
	for _, t := range h.transactions {
		h.judgeTransaction(t, stored, offsets)
	}
}

func (h *history) judgeTransaction(t *transaction, stored map[string]place, offsets map[position]int64) {
	visible := 0
	for _, key := range t.keys {
		if _, found := stored[key]; found {
			visible++
		}
	}
	_, hasOffset := offsets[position{t.group, marked}]
	if all, none := visible == len(t.keys) && hasOffset, visible == 0 && !hasOffset; !none && (!all || !t.mayCommit) {
		h.report(ErrTorn, "%s shows %d of %d records; offset stored: %v; commit requested: %v",
			t.group, visible, len(t.keys), hasOffset, t.mayCommit)
	}
}
