package cut

import (
	"errors"
	"slices"

	"sekali/batch"
	"sekali/coord"
)

// producer is a producer id at one epoch.
type producer struct {
	pid   int64
	epoch int16
}

// txn is one transaction as the transaction log shows it.
type txn struct {
	id string
	producer
	startedMs  int64
	version2   bool
	prepared   string
	partitions []Partition
	legs       []*leg

	state                 *log
	began, decided, ended int64 // offsets in state; only a commit counts as decided
	preparedAt            int64 // likewise, of the first record with its token; never once it aborts
	endSerial             int64 // the latest round that had begun when its end was read

	split *Partition // where a repeated marker may have committed a part of it early
}

// leg is a decision's share in one tracked partition.
type leg struct {
	txn  *txn
	log  *log
	span *span // once it is paired
	lost bool  // it will never be
}

func (t *txn) endedBefore(r *round) bool { return t.ended < r.S1[t.state.Partition] }
func (t *txn) decidedIn(r *round) bool   { return t.decided < r.S2[t.state.Partition] }
func (t *txn) openIn(r *round) bool      { return t.began < r.S2[t.state.Partition] && !t.endedBefore(r) }

// inFlight reports whether t is a decision that a round has seen, and that may have markers above D.
func (t *txn) inFlight(r *round) bool {
	return t.decided < r.S3[t.state.Partition] && !t.endedBefore(r)
}

func (t *txn) obstacle(kind Kind, p Partition) *Obstacle {
	return &Obstacle{Kind: kind, Partition: p, TransactionalID: t.id, ProducerID: t.pid}
}

// continuedBy reports whether a record of its transactional id is still about t. A decision is written again when
// sekali shortens the log, and compaction may have removed the record that ended t.
func (t *txn) continuedBy(rec *coord.Logged) bool {
	if t.decided == never {
		return underWay(rec) && rec.PID == t.pid
	}
	return rec.State == coord.PrepareCommit && t.producer == producer{rec.PID, rec.Epoch} && t.startedMs == rec.StartedMs
}

func underWay(rec *coord.Logged) bool {
	return rec.State == coord.Ongoing || rec.State == coord.PrepareCommit || rec.State == coord.PrepareAbort
}

func (f *Finder) readStates(l *log, v batch.View) error {
	return v.Records(func(r batch.Record) error {
		rec, err := coord.DecodeRecord(coord.Record{Key: r.Key, Value: r.Value})
		if errors.Is(err, coord.ErrKey) {
			return nil
		}
		if err == nil {
			f.readState(l, v.BaseOffset()+int64(r.OffsetDelta), &rec)
		}
		return err
	})
}

// readState applies one record of the transaction log, which may end a transaction, begin or extend one, or decide it.
func (f *Finder) readState(l *log, offset int64, rec *coord.Logged) {
	t := l.current[rec.TxnID]
	if t != nil && !t.continuedBy(rec) {
		t.ended, t.endSerial = offset, f.serial
		delete(l.current, t.id)
		f.noteTopics(t)
		t = nil
	}

	alreadyDecided := t != nil && t.decided != never
	if !underWay(rec) || alreadyDecided {
		return
	}

	if t == nil {
		t = &txn{id: rec.TxnID, state: l, began: offset, decided: never, ended: never, preparedAt: never, endSerial: never}
		l.current[t.id] = t
		f.txns = append(f.txns, t)
		f.added++
	}

	t.producer = producer{rec.PID, rec.Epoch}
	t.startedMs = rec.StartedMs
	t.version2 = rec.ClientTV >= 2
	if token := rec.Prepared.Token; !token.IsZero() {
		t.prepared = token.String()
		t.preparedAt = min(t.preparedAt, offset)
	}
	if rec.State == coord.PrepareAbort {
		t.preparedAt = never
	}

	t.partitions = t.partitions[:0]
	for _, tp := range rec.TPs {
		// A topic that was re-created during the transaction is listed under both its ids.
		if p := (Partition{tp.Topic, tp.Partition}); len(t.partitions) == 0 || t.partitions[len(t.partitions)-1] != p {
			t.partitions = append(t.partitions, p)
		}
	}

	if rec.State == coord.PrepareCommit {
		f.decide(t, offset)
	}
}

func (f *Finder) decide(t *txn, offset int64) {
	t.decided = offset
	f.added += len(t.partitions)
	f.noteTopics(t)

	for _, p := range t.partitions {
		if l := f.logs[p]; l != nil {
			l.expect(t)
		} else if !f.failed[p.Topic] && f.needs(p.Topic) {
			f.missing[p] = t
		}
	}
}

// noteTopics remembers, for each topic of a decision, the one that ends last.
func (f *Finder) noteTopics(t *txn) {
	if t.decided == never {
		return
	}

	f.noteOutside(t)
	// The partitions of a topic are listed together.
	for i, p := range t.partitions {
		first := i == 0 || t.partitions[i-1].Topic != p.Topic
		if first && f.needs(p.Topic) && f.reachesBeyond(t, p.Topic) {
			f.named[p.Topic] = t
		}
	}
}

// reachesBeyond reports whether a cut without a topic would still have a part of a transaction.
func (f *Finder) reachesBeyond(t *txn, topic string) bool {
	return slices.ContainsFunc(t.partitions, func(p Partition) bool {
		return p.Topic != topic && !f.failed[p.Topic] && f.needs(p.Topic)
	})
}

// noteOutside remembers the topics that the target lacks of a decision, if it gets any part. Whether the decision has
// mirrored group offsets shows only once it is paired with its marker.
func (f *Finder) noteOutside(t *txn) {
	if t.decided == never {
		return
	}

	records := func(p Partition) bool { return f.mirrors(p.Topic) }
	offsets := func(g *leg) bool { return g.span != nil && len(g.span.staged) > 0 }
	if !slices.ContainsFunc(t.partitions, records) && !slices.ContainsFunc(t.legs, offsets) {
		return
	}

	for _, p := range t.partitions {
		if f.logs[p] == nil && !f.needs(p.Topic) {
			f.unmirrored[p.Topic] = true
		}
	}
}
