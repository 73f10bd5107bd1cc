package unread

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"sekali/meta"
)

// A group that has read everything may stand before markers, aborted records or dropped duplicates for as long as its
// topic is quiet. Once those are deleted, nothing in the log tells them from lost records. So the coordinator that has
// seen them stores that in the metadata, for the coordinators after a restart or a failover.

const noRecordsPrefix = "norecords/"

// span is the offsets [From, To).
type span struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// with returns the union of two spans if they meet, and otherwise the later one.
func (s span) with(o span) span {
	switch {
	case s.To < o.From:
		return o
	case o.To < s.From:
		return s
	}
	return span{min(s.From, o.From), max(s.To, o.To)}
}

// noRecords has, for each partition, the latest span of deleted offsets in which a group stood and no record lay.
type noRecords struct {
	notes

	mu       sync.Mutex
	unstored map[partitionKey]span
}

func noRecordsKey(k partitionKey) string {
	return fmt.Sprintf("%s%x/%d", noRecordsPrefix, k.topic, k.number)
}

// stored returns the span of a partition. It is empty if there is none, or none that can be read.
func (n *noRecords) stored(k partitionKey) (s span) {
	state := n.state()
	if state == nil {
		return span{}
	}

	item, ok := state.Get(noRecordsKey(k))
	if !ok || json.Unmarshal(item.Value, &s) != nil {
		return span{}
	}
	return s
}

// pass returns the end of the stored span if an offset lies in it, and otherwise the offset.
func (n *noRecords) pass(k partitionKey, offset int64) int64 {
	if s := n.stored(k); s.From <= offset && offset < s.To {
		return s.To
	}
	return offset
}

// note reports whether a span is news, and leaves that for store.
func (n *noRecords) note(k partitionKey, s span) (news bool) {
	known := n.stored(k)
	if known.with(s) == known {
		return false
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.unstored[k] = n.unstored[k].with(known.with(s))
	return true
}

// store writes what was noted. What it fails to write, or another node overwrites, the next measurement notes again.
func (n *noRecords) store() {
	n.mu.Lock()
	spans := n.unstored
	n.unstored = map[partitionKey]span{}
	n.mu.Unlock()
	if len(spans) == 0 {
		return
	}

	ops := n.ofDeletedTopics()
	for k, s := range spans {
		if n.meta.Store.Catalog().ByID[k.topic] != nil {
			value, _ := json.Marshal(s) // two numbers cannot fail
			ops = append(ops, meta.Op{Key: noRecordsKey(k), Value: value})
		}
	}

	n.write(context.Background(), ops)
}

// ofDeletedTopics returns the deletions of the keys whose topics are gone.
func (n *noRecords) ofDeletedTopics() (ops []meta.Op) {
	state := n.state()
	if state == nil {
		return nil
	}

	exists := map[string]bool{}
	for id := range n.meta.Store.Catalog().ByID {
		exists[hex.EncodeToString(id[:])] = true
	}

	state.Range(noRecordsPrefix, func(item meta.Item) bool {
		if id, _, _ := strings.Cut(strings.TrimPrefix(item.Key, noRecordsPrefix), "/"); !exists[id] {
			ops = append(ops, meta.Op{Key: item.Key})
		}
		return true
	})
	return ops
}
