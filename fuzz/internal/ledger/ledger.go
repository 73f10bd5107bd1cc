// Package ledger is the simulators' oracle for one topic with message ids. It deals out the messages that applications
// send, and send again, and requires three things: an id is committed in one place only, an acknowledged one is read,
// and a log's id table is what its batches say.
//
// An id is young from its first use for the length of the window, or under when.full=forget until nearly max.ids more
// were sent. Nothing is required of an old one, except that it is read if it was acknowledged while young.
//
// The ledger also looks at the id files: it checks them after a crash, damages them, and counts runs and merges.
package ledger

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
)

const (
	// Partitions is how many the topic has.
	Partitions = 2

	header = "message-id"
)

// ID names a message: its key, value and id header follow from it.
type ID int

type place struct {
	partition int32
	offset    int64
}

func (p place) String() string {
	return fmt.Sprintf("offset %d of partition %d", p.offset, p.partition)
}

type message struct {
	born       int64  // wall milliseconds
	after      int    // so many records were sent before it
	place      *place // as its first witness has it
	witness    string
	owed, read bool
}

// Ledger is safe for concurrent use.
type Ledger struct {
	plan             Plan
	windowMs, skewMs int64
	now              func() int64

	mu       sync.Mutex
	messages []message // by ID
	digests  map[idmap.Digest]ID
	sent     int // records
	harmed   map[runKey]bool
	census
}

// New returns the ledger of an empty topic. now is wall milliseconds, and differs by at most skew from a node's.
func New(plan Plan, short, skew time.Duration, now func() int64) *Ledger {
	if plan.Policy == KeepAll {
		short = 30 * 24 * time.Hour
	}
	return &Ledger{plan: plan, windowMs: short.Milliseconds(), skewMs: skew.Milliseconds(), now: now,
		digests: map[idmap.Digest]ID{}, harmed: map[runKey]bool{},
		census: census{met: map[string]int{}, latest: map[*plog.Log]*idmap.File{}, known: map[runKey]bool{}}}
}

func (id ID) text() []byte { return strconv.AppendInt(nil, int64(id), 10) }

// Fresh returns a message that nobody has sent.
func (l *Ledger) Fresh() ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := ID(len(l.messages))
	l.messages, l.digests[idmap.DigestOf(id.text())] = append(l.messages, message{born: l.now(), after: l.sent}), id
	return id
}

// Draw returns the messages of a batch: new ones, recent ones and any, perhaps one of them twice.
func (l *Ledger) Draw(r *rand.Rand) []ID {
	l.mu.Lock()
	n := len(l.messages)
	l.mu.Unlock()
	ids := make([]ID, 1+r.IntN(4))
	for i := range ids {
		switch dice := r.IntN(8); {
		case n == 0 || dice < 4:
			ids[i] = l.Fresh()
		case dice < 7:
			ids[i] = ID(n - 1 - r.IntN(min(n, 6)))
		default:
			ids[i] = ID(r.IntN(n))
		}
	}
	return ids
}

// Fill adds the records of messages to a batch. They share a few keys, so that compaction finds work.
func (l *Ledger) Fill(b *batch.Builder, ids []ID) {
	l.mu.Lock()
	l.sent += len(ids)
	l.mu.Unlock()

	for i, id := range ids {
		b.Add(batch.Record{OffsetDelta: int32(i), Key: []byte{'a' + byte(id%5)}, Value: id.text(),
			Headers: []batch.Header{{Key: header, Value: id.text()}}})
	}
}

func (l *Ledger) young(id ID) bool {
	m := &l.messages[id]
	pushedOut := l.plan.Forget && l.sent-m.after+settledLate >= l.plan.MaxIDs
	return !pushedOut && l.now()-m.born < l.windowMs-2*l.skewMs
}

// Stored returns the young messages that were read.
func (l *Ledger) Stored() (ids []ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, m := range l.messages {
		if m.read && l.young(ID(id)) {
			ids = append(ids, ID(id))
		}
	}
	return ids
}

// locate enters where a witness has a committed message.
func (l *Ledger) locate(id ID, at place, witness string) error {
	switch m := &l.messages[id]; {
	case m.place == nil:
		m.place, m.witness = &at, witness
	case *m.place != at && l.young(id):
		return fmt.Errorf("message %d is in two places: at %v, says %s; at %v, says %s", id, m.place, m.witness, at, witness)
	}
	return nil
}

// Acknowledge enters the response to a batch outside transactions, with the place that it gives for each message.
func (l *Ledger) Acknowledge(ids []ID, partition int32, out plog.AppendOut) error {
	l.Commit(ids)
	l.mu.Lock()
	defer l.mu.Unlock()
	drops := plog.Drops{Base: out.Base}
	if out.Drops != nil {
		drops = *out.Drops
	}
	for i, id := range ids {
		at := place{partition, drops.Base + int64(i)}
		if j := slices.IndexFunc(drops.List, func(d plog.Drop) bool { return int(d.Index) == i }); j >= 0 {
			at = place{drops.List[j].Partition, drops.List[j].Offset}
			if at.offset < l.inRuns[at.partition] {
				l.met[DropsInRuns]++
			}
		}
		if err := l.locate(id, at, "an acknowledgement"); err != nil {
			return err
		}
	}
	return nil
}

// Commit enters the messages of a transaction that has committed.
func (l *Ledger) Commit(ids []ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		l.messages[id].owed = l.messages[id].owed || l.young(id)
	}
}

// Conclude requires that every acknowledged message was read. Call it once all logs were read to their ends.
func (l *Ledger) Conclude() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id := slices.IndexFunc(l.messages, func(m message) bool { return m.owed && !m.read }); id >= 0 {
		return fmt.Errorf("message %d was acknowledged and is lost", id)
	}
	return nil
}
