package cut

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/group"
)

// logs is a source whose batches have one offset each.
type logs map[Partition][]batch.View

func (s logs) partitions() []Partition { return slices.SortedFunc(maps.Keys(s), Partition.Compare) }
func (s logs) end(p Partition) int64   { return int64(len(s[p])) }

func (s logs) add(p Partition, v batch.View) {
	v.Stamp(s.end(p), 0)
	s[p] = append(s[p], v)
}

var nobody = producer{-1, -1}

func (s logs) write(p Partition, by producer, key, value []byte) {
	var b batch.Builder
	b.Add(batch.Record{Key: key, Value: value})
	if by == nobody {
		s.add(p, b.Done(0, -1, -1, -1))
	} else {
		s.add(p, b.Done(batch.AttrTransactional, by.pid, by.epoch, 0))
	}
}

func (s logs) mark(p Partition, by producer, commit bool) {
	s.add(p, batch.AppendMarker(nil, 0, 0, batch.Marker{PID: by.pid, Epoch: by.epoch, Commit: commit}))
}

func (s logs) state(p Partition, id string, by producer, version int16, state coord.State, parts ...Partition) {
	s.stateAt(0, p, id, by, version, state, parts...)
}

func (s logs) stateAt(
	ms int64, p Partition, id string, by producer, version int16, state coord.State, parts ...Partition,
) {
	l := coord.Logged{
		Info:    coord.Info{TxnID: id, State: state, PID: by.pid, Epoch: by.epoch},
		PrevPID: -1, NextPID: -1, LastEpoch: -1, NextEpoch: -1, RemainingMs: -1, ClientTV: version, UpdatedMs: ms,
	}
	for _, q := range slices.SortedFunc(slices.Values(parts), Partition.Compare) {
		l.TPs = append(l.TPs, coord.TP{Topic: q.Topic, Partition: q.Index})
	}
	r := l.Record()
	s.write(p, nobody, r.Key, r.Value)
}

// commitOffset writes a tombstone for a negative offset.
func (s logs) commitOffset(p Partition, by producer, key OffsetKey, offset int64) {
	l := group.Logged{Type: 1, Group: key.Group, Topic: key.Topic, Partition: key.Index}
	if offset >= 0 {
		l.Value = &kmsg.OffsetCommitValue{Version: 3, Offset: offset}
	}
	r, _ := l.Record()
	s.write(p, by, r.Key, r.Value)
}

// ends makes the requests of a round, each step in the given order.
func (s logs) ends(order []Partition, end func(Partition) int64) Ends {
	step := func(asks func(topic string) bool) map[Partition]int64 {
		got := map[Partition]int64{}
		for _, p := range order {
			if asks(p.Topic) {
				got[p] = end(p)
			}
		}
		return got
	}
	e := Ends{Topics: map[string]int32{}}
	e.S1 = step(Internal)
	e.D = step(func(topic string) bool { return topic != StateTopic })
	e.S2 = step(func(topic string) bool { return topic == StateTopic })
	moved := func(p Partition) bool { return p.Topic == StateTopic && e.S1[p] != e.S2[p] }
	if e.D2, e.S3 = e.D, e.S2; slices.ContainsFunc(order, moved) {
		e.D2 = step(func(topic string) bool { return !Internal(topic) })
		e.S3 = step(func(topic string) bool { return topic == StateTopic })
	}
	for p := range s {
		e.Topics[p.Topic]++
	}
	return e
}

func (s logs) feed(f *Finder, p Partition, end int64) {
	if l := f.logs[p]; l != nil && l.next < end {
		if err := f.Feed(p, slices.Concat(s[p][l.next:end]...)); err != nil {
			panic(err)
		}
	}
}

// visible returns the offsets of committed records from one offset to another, and those of open transactions by
// producer id.
func (s logs) visible(p Partition, from, end int64) (committed []int64, open map[int64][]int64) {
	open = map[int64][]int64{}
	for _, v := range s[p][from:end] {
		switch pid, _ := v.Producer(); {
		case v.Attrs().Control():
			if m, _ := batch.ParseMarker(v); m.Commit {
				committed = append(committed, open[pid]...)
			}
			delete(open, pid)
		case v.Attrs().Transactional():
			open[pid] = append(open[pid], v.BaseOffset())
		default:
			committed = append(committed, v.BaseOffset())
		}
	}
	slices.Sort(committed)
	return committed, open
}
