package sim

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"

	"sekali/batch"
	"sekali/fuzz/model"
	"sekali/internal/storage/plog"
	"sekali/pidmap"
)

// keyHorizon is delete.retention.ms of compacted topics.
const keyHorizon = 10_000

// keyedLog is a compacted partition beside its model: what it has shown, as it was before compaction came to it.
type keyedLog struct {
	m     *model.Keyed
	raw   []batch.View // as m.Entries
	log   *plog.Log    // as compared last
	stale bool         // compaction has gone on since
	dirty int64        // told by a compaction that came to its end
}

func newKeyedLog() *keyedLog { return &keyedLog{m: model.NewKeyed(keyHorizon)} }

// fill adds the records of a batch of a name. With keys there are up to three, some of them tombstones, and the name
// stands in their headers.
func fill(b *batch.Builder, name string, keyed bool) {
	if !keyed {
		b.Add(batch.Record{Value: []byte(name)})
		return
	}
	h := fnv.New64a()
	h.Write([]byte(name))
	r := rand.New(rand.NewPCG(h.Sum64(), 1))
	for i := range recordsIn(name, keyed) {
		x := batch.Record{
			Key: fmt.Append(nil, "k", r.IntN(6)), TimeDelta: int64(i), Headers: []batch.Header{{Key: name}},
		}
		if r.IntN(4) > 0 {
			x.Value = fmt.Append(nil, name, "#", i)
		}
		b.Add(x)
	}
}

// recordsIn is how many records a batch of a name has. Those of plain producers have one.
func recordsIn(name string, keyed bool) int32 {
	if !keyed || name[0] != 'T' {
		return 1
	}
	return 1 + int32(name[len(name)-1])%3
}

// entry is a stored batch of a partition as the model sees it.
func (w *txnWorld) entry(p *txnPart, x batch.View) *model.Entry {
	e, err := entryOf(x)
	if err != nil {
		w.fail("%s: %v", p.key(), err)
	}
	return e
}

// entryOf is a stored batch as the model sees it.
func entryOf(x batch.View) (*model.Entry, error) {
	e := &model.Entry{Txn: x.Attrs().Transactional(), Marker: x.Attrs().Control()}
	e.Base, e.Last, e.CRC, e.Time, e.Leader = x.BaseOffset(), x.LastOffset(), x.CRC(), x.MaxTime(), x.LeaderEpoch()
	e.PID, e.Epoch = x.Producer()
	if e.Marker {
		m, err := batch.ParseMarker(x)
		if err != nil {
			return nil, fmt.Errorf("marker at %d: %w", e.Base, err)
		}
		e.Commit = m.Commit
		return e, nil
	}
	e.First, e.End = x.Sequence()
	err := x.Records(func(r batch.Record) error {
		e.Records = append(e.Records, model.Record{
			Offset: e.Base + int64(r.OffsetDelta), Time: x.Time(r), Key: string(r.Key), Value: string(r.Value),
			Tombstone: r.Value == nil,
		})
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("batch at %d: %w", e.Base, err)
	}
	return e, nil
}

// lookKeyed learns what is new in a compacted partition, and compares the rest where compaction or a start may have
// changed it.
func (w *txnWorld) lookKeyed(p *txnPart, l *plog.Log, o plog.Offsets) {
	k := p.keyed
	if o.High < k.m.End() {
		w.fail("%s: the high watermark is %d, everything below %d was shown", p.key(), o.High, k.m.End())
	}
	if o.High > k.m.End() {
		w.each(p, l, k.m.End(), false, func(x batch.View) {
			if err := k.m.Add(w.entry(p, x)); err != nil {
				w.fail("%s: %v", p.key(), err)
			}
			k.raw = append(k.raw, x)
		})
		k.stale = true
	}
	w.lookAtStart(p, o.Start)
	if k.stale || l != k.log {
		w.compare(p, l)
		k.log, k.stale = l, false
	}
	if o.High == o.End {
		if err := k.m.SameProducers(producersOf(l)); err != nil {
			w.fail("%s: %v (I14)", p.key(), err)
		}
	}
}

// compare reads all of a compacted partition, and as a read_committed client from every offset on.
func (w *txnWorld) compare(p *txnPart, l *plog.Log) {
	k := p.keyed
	var all []*model.Entry
	w.each(p, l, l.Offsets().Start, false, func(x batch.View) { all = append(all, w.entry(p, x)) })
	err := k.m.Same(all)
	if err == nil && k.dirty > 0 {
		err = k.m.Clean(k.dirty)
	}
	if err != nil {
		w.fail("%s: %v", p.key(), err)
	}
	for from := l.Offsets().Start; from < l.Offsets().Stable; from++ {
		w.readFrom(p, l, from, pick(rand.New(rand.NewPCG(w.seed, uint64(from))), 1, 300, 1000))
	}
}

// readFrom does one fetch of a read_committed client: it drops what the answer itself calls aborted.
func (w *txnWorld) readFrom(p *txnPart, l *plog.Log, from int64, size int) {
	var f plog.Fetch
	defer f.Release()
	if err := l.Read(plog.ReadIn{From: from, BytesMax: size, AtLeast1: true, Committed: true}, &f); err != nil {
		w.fail("%s: read at %d: %v", p.key(), from, err)
	}
	var got []int64
	to, pending, gone := f.Stable, f.Aborted, map[int64]bool{}
	for _, part := range f.Parts {
		for len(part) > 0 {
			x, rest, err := batch.Next(part)
			if err != nil {
				w.fail("%s: read at %d: %v", p.key(), from, err)
			}
			for part, to = rest, x.LastOffset()+1; len(pending) > 0 && pending[0].First < to; pending = pending[1:] {
				gone[pending[0].PID] = true
			}
			pid, _ := x.Producer()
			if x.Attrs().Control() {
				if m, err := batch.ParseMarker(x); err == nil && !m.Commit {
					delete(gone, pid)
				}
				continue
			}
			if x.Attrs().Transactional() && gone[pid] {
				continue
			}
			_ = x.Records(func(r batch.Record) error {
				if at := x.BaseOffset() + int64(r.OffsetDelta); at >= from {
					got = append(got, at)
				}
				return nil
			})
		}
	}
	if want := p.keyed.m.Committed(from, to); !slices.Equal(got, want) {
		w.fail("%s: read_committed from %d to %d shows %v, must show %v", p.key(), from, to, got, want)
	}
}

// sendAgain sends the last batches of every producer of a compacted partition again. Each is answered with its place,
// also where compaction has emptied it (I6).
func (w *txnWorld) sendAgain(p *txnPart, l *plog.Log) {
	o := l.Offsets()
	if o.High != o.End || o.End != p.keyed.m.End() {
		return // of some it is not known whether they are the last
	}
	for _, i := range p.keyed.m.Window() {
		e, v := p.keyed.m.Entries[i], batch.View(slices.Clone(p.keyed.raw[i]))
		v.Stamp(0, -1)
		checked, err := v.Validate(batch.Limits{Deep: true})
		if err != nil {
			w.fail("a client's batch is refused: %v", err)
		}
		out, err := l.Append(plog.AppendIn{Batch: v, Checked: checked, Version: 11})
		if w.node.dead() {
			return
		}
		if verdict, _ := verdictIn(err); verdict == pidmap.TxnUnverified || errors.Is(err, plog.ErrUnsettled) {
			continue // its coordinator is to be asked first
		}
		if err != nil || !out.Duplicate || out.Base != e.Base || out.Last != e.Last {
			w.fail("%s: the batch at %d..%d of producer %d sent again: %+v", p.key(), e.Base, e.Last, e.PID, out)
		}
		w.stats.Retried++
	}
}
