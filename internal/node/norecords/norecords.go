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

// Table has, for each partition, the latest span of deleted offsets in which no record lay. Any goroutine may use it.
type Table struct {
	notes   notes.Store
	writing chan struct{} // holds an element during a write, so that no older span overwrites a newer one

	mu       sync.Mutex
	unstored map[string]Span // by key; they count on this node already
	written  bool            // since the last Prune
}

// New returns the table in the metadata.
func New(in notes.Store) *Table {
	return &Table{notes: in, writing: make(chan struct{}, 1), unstored: map[string]Span{}}
}

func keyOf(topic [16]byte, partition int32) string {
	return fmt.Sprintf("%s%x/%d", prefix, topic, partition)
}

// known returns the span of a key. It is empty if there is none, or none that can be read.
func (t *Table) known(key string) Span {
	// A span leaves unstored only when the metadata shows it, so this order misses none.
	t.mu.Lock()
	noted := t.unstored[key]
	t.mu.Unlock()

	state := t.notes.State()
	if state == nil {
		return noted
	}

	var stored Span
	item, ok := state.Get(key)
	if !ok || json.Unmarshal(item.Value, &stored) != nil {
		return noted
	}
	return stored.with(noted)
}

// Pass returns the end of a partition's span if an offset lies in it, and otherwise the offset.
func (t *Table) Pass(topic [16]byte, partition int32, offset int64) int64 {
	if s := t.known(keyOf(topic, partition)); s.From <= offset && offset < s.To {
		return s.To
	}
	return offset
}

// Note reports whether a span is news, and leaves that for Store.
func (t *Table) Note(topic [16]byte, partition int32, s Span) (news bool) {
	key := keyOf(topic, partition)
	known := t.known(key)
	if known.with(s) == known {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.unstored[key] = t.unstored[key].with(known.with(s))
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
		value, _ := json.Marshal(t.known(key)) // two numbers cannot fail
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
