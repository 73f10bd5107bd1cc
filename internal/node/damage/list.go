// Package damage keeps the list of a single node's damaged records, and reports them as findings.
//
// A log knows of damage only from the moment in which it reads it, and forgets it when it is closed. After a restart,
// the scrub can take hours to come to the same place. The list is therefore stored, and its ranges are read again at
// once. A cluster needs no list of its own, since its metadata marks each damaged replica.
//
// The list only says where to look. If it is stale or lost, no record is hidden or deleted.
package damage

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/segment"
)

// Config is what a List needs.
type Config struct {
	Store *store.Store
	FS    vfs.FS
	Dir   string // the data directory
	Log   *slog.Logger
}

// List is the damage that a node has found, in this run or an earlier one. Any goroutine may call Findings.
// The other methods belong to one.
type List struct {
	cfg    Config
	ranges atomic.Pointer[[]span] // sorted; a published slice is never changed
	file   file
}

// span is a damaged range of offsets, without Next.
type span struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first"`
	Next      int64  `json:"next"`
}

func compare(a, b span) int {
	return cmp.Or(comparePartitions(a, b), cmp.Compare(a.First, b.First), cmp.Compare(a.Next, b.Next))
}

func comparePartitions(a, b span) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.TopicID, b.TopicID), cmp.Compare(a.Partition, b.Partition))
}

// Open reads the list that the last run has left.
func Open(c Config) *List {
	l := &List{cfg: c, file: file{fs: c.FS, dir: c.Dir, log: c.Log}}
	l.publish(l.file.read())
	return l
}

// Empty reports whether the list has no range, in memory or in its file.
func (l *List) Empty() bool {
	return len(*l.ranges.Load()) == 0 && !l.file.stale && len(l.file.holds) == 0
}

// Verify reads each listed range that its log does not know, and takes it off the list if it is whole or gone. It
// reads no further range once stop is closed.
func (l *List) Verify(stop <-chan struct{}) {
	var kept []span
	found := l.found()
	for _, s := range *l.ranges.Load() {
		if _, known := found[s]; known || stopped(stop) {
			kept = append(kept, s)
		} else if s, damaged := l.verify(s); damaged {
			kept = append(kept, s)
		}
	}
	l.add(kept)
}

func stopped(stop <-chan struct{}) bool {
	select {
	case <-stop:
		return true
	default:
		return false
	}
}

// verify returns a range as its log sees it now. A range that cannot be read, for whatever reason, counts as damaged.
func (l *List) verify(s span) (_ span, damaged bool) {
	log, deleted := l.logOf(s)
	if log == nil {
		return s, !deleted
	}

	err := log.VerifyRange(s.First, s.Next)
	if d, ok := errors.AsType[*segment.DamageError](err); ok {
		s.First, s.Next = d.First, d.Next
	}
	return s, err != nil
}

// logOf returns the log of a range's partition. It is nil if that is offline, or deleted from this node.
func (l *List) logOf(s span) (_ *plog.Log, deleted bool) {
	t := l.cfg.Store.Catalog().ByName[s.Topic]
	if t == nil || t.ID.String() != s.TopicID {
		return nil, true
	}

	log, err := t.Partition(s.Partition)
	if err != nil || log.Err() != nil {
		return nil, errors.Is(err, store.ErrUnknownPartition) || errors.Is(err, store.ErrNotHosted)
	}
	return log, false
}

// Save adds what the logs have found, and stores the list if it has changed or its last write has failed.
func (l *List) Save() {
	l.add(slices.Clone(*l.ranges.Load()))
	l.file.write(*l.ranges.Load())
}

// add publishes some ranges together with those that the logs know.
func (l *List) add(ranges []span) {
	for s := range l.found() {
		ranges = append(ranges, s)
	}
	l.publish(ranges)
}

func (l *List) publish(ranges []span) {
	slices.SortFunc(ranges, compare)
	ranges = slices.Compact(ranges)
	l.ranges.Store(&ranges)
}

// found returns the ranges that the logs know to be damaged, each with the path of its segment.
func (l *List) found() map[span]string {
	paths := map[span]string{}
	for name, t := range l.cfg.Store.Catalog().ByName {
		for i, log := range t.Partitions {
			if log == nil {
				continue
			}

			for _, d := range log.Damage() {
				paths[span{name, t.ID.String(), int32(i), d.First, d.Next}] = d.Path
			}
		}
	}
	return paths
}
