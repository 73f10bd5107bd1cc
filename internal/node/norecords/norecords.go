// Package norecords remembers which deleted offsets had no record.
//
// Most consumers commit the offset after their last record. So a group that has read everything may stand before
// markers, aborted records or dropped duplicates for as long as its topic is quiet:
//
//	offset   3        4        5        6
//	         record   record   marker
//	                           ^ group  ^ log start after retention
//
// Once those are deleted, nothing in the log tells them from lost records. Offset 5 would be out of range, and a
// consumer with auto.offset.reset=latest would skip all that has come since. So the leader stores the span [5, 6) in
// the metadata before it deletes. A fetch in that span begins at the log start, and the group has no loss.
package norecords

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"

	"sekali/internal/clock"
	"sekali/internal/node/notes"
	"sekali/meta"
)

const prefix = "norecords/"

// Span is the offsets [From, To).
type Span struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// with returns the union of two spans if they meet, and otherwise the later one.
func (s Span) with(o Span) Span {
	switch {
	case s.To < o.From:
		return o
	case o.To < s.From:
		return s
	}
	return Span{min(s.From, o.From), max(s.To, o.To)}
}

// entry is what is known of one partition. A deletion that has been announced may be called off, so the span at the
// log start is kept beside the one that would follow it.
type entry struct {
	Span // reaches a log start; embedded, because release 0.6.0 reads and writes it as the whole value

	Next Span `json:"next"` // ends where the latest deletion was to put the log start
}

func (e entry) with(o entry) entry { return entry{e.Span.with(o.Span), e.Next.with(o.Next)} }

// announcing returns the entry with the span of a further deletion, in a log that has this start now.
func (e entry) announcing(next Span, start int64) entry {
	if e.Next.From < start {
		e.Span = e.Span.with(e.Next)
	}
	e.Next = e.Next.with(next)
	return e
}

// pass returns the first offset from this one on that lies in neither span.
func (e entry) pass(offset int64) int64 {
	for _, s := range []Span{e.Next, e.Span, e.Next} { // either may continue the other
		if s.From <= offset && offset < s.To {
			offset = s.To
		}
	}
	return offset
}

// Table has, for each partition, the latest spans of deleted offsets in which no record lay. Any goroutine may use it.
type Table struct {
	notes   notes.Store
	writing chan struct{} // holds an element during a write, so that no older span overwrites a newer one

	mu       sync.Mutex
	unstored map[string]entry // by key; they count on this node already
	written  bool             // since the last Prune
}

// New returns the table in the metadata.
func New(in notes.Store) *Table {
	return &Table{notes: in, writing: make(chan struct{}, 1), unstored: map[string]entry{}}
}

func keyOf(topic [16]byte, partition int32) string {
	return fmt.Sprintf("%s%x/%d", prefix, topic, partition)
}

// known returns the entry of a key. It is empty if there is none, or none that can be read.
func (t *Table) known(key string) entry {
	// A span leaves unstored only when the metadata shows it, so this order misses none.
	t.mu.Lock()
	noted := t.unstored[key]
	t.mu.Unlock()

	state := t.notes.State()
	if state == nil {
		return noted
	}
	return storedIn(state, key).with(noted)
}

// storedIn returns the entry that the metadata has for a key. It is empty if there is none that can be read.
func storedIn(state *meta.State, key string) (e entry) {
	item, ok := state.Get(key)
	if !ok || json.Unmarshal(item.Value, &e) != nil {
		return entry{}
	}
	return e
}

// PassIn is Table.Pass for the metadata of a stopped node.
func PassIn(state *meta.State, topic [16]byte, partition int32, offset int64) int64 {
	return storedIn(state, keyOf(topic, partition)).pass(offset)
}

// Pass returns the end of a partition's span if an offset lies in it, and otherwise the offset.
func (t *Table) Pass(topic [16]byte, partition int32, offset int64) int64 {
	return t.known(keyOf(topic, partition)).pass(offset)
}

// Note reports whether a span that reaches the log start is news, and leaves that for Store.
func (t *Table) Note(topic [16]byte, partition int32, s Span) (news bool) {
	if t.Pass(topic, partition, s.From) >= s.To {
		return false
	}
	return t.update(keyOf(topic, partition), func(e entry) entry { return e.with(entry{Span: s}) })
}

func (t *Table) update(key string, change func(entry) entry) (news bool) {
	known := t.known(key)
	changed := change(known)
	if changed == known {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.unstored[key] = t.unstored[key].with(changed)
	return true
}

// Store writes what was noted, within notes.Wait. What it fails to write is left for the next call.
func (t *Table) Store() {
	ctx, cancel := clock.WithTimeout(context.Background(), t.notes.Clock, notes.Wait)
	defer cancel()
	select {
	case t.writing <- struct{}{}:
		defer func() { <-t.writing }()
	case <-ctx.Done():
		return
	}

	t.mu.Lock()
	spans := maps.Clone(t.unstored)
	t.mu.Unlock()

	var ops []meta.Op
	for key := range spans {
		value, _ := json.Marshal(t.known(key)) // numbers cannot fail
		ops = append(ops, meta.Op{Key: key, Value: value})
	}
	stored := t.notes.Write(ctx, ops)

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, op := range ops[:stored] {
		t.written = true
		if t.unstored[op.Key] == spans[op.Key] {
			delete(t.unstored, op.Key)
		}
	}
}

// Prune deletes the spans of topics that are gone, if this node has stored any span since the last call.
func (t *Table) Prune(ctx context.Context) {
	t.mu.Lock()
	due := t.written
	t.written = false
	t.mu.Unlock()

	state := t.notes.State()
	if !due || state == nil {
		return
	}

	exists := map[string]bool{}
	for id := range t.notes.Meta.Store.Catalog().ByID {
		exists[hex.EncodeToString(id[:])] = true
	}

	var ops []meta.Op
	state.Range(prefix, func(item meta.Item) bool {
		if id, _, _ := strings.Cut(strings.TrimPrefix(item.Key, prefix), "/"); !exists[id] {
			ops = append(ops, meta.Op{Key: item.Key})
		}
		return true
	})
	t.notes.Write(ctx, ops)
}
