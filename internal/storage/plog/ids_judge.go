package plog

import (
	"errors"
	"fmt"
	"math"

	"sekali/batch"
	"sekali/internal/storage/idmap"
)

// The errors of a batch with message ids, besides a *batch.RecordError. Nothing was stored; all but the last may pass.
// Their texts go to clients.
var (
	// ErrIDPending means that an id's other copy is not safe yet, and may still vanish.
	ErrIDPending = errors.New("a message id is in another producer's open transaction, not yet committed in " +
		"another partition, or in a damaged batch; send the batch again")
	// ErrIDsUnavailable means that not all ids of the topic can be looked up here.
	ErrIDsUnavailable = errors.New("the topic's message ids are still loading, or not all of its partitions are " +
		"online and led by this node; send the batch again")
	// ErrIDsFull means that the batch's new ids do not fit until older ones expire.
	ErrIDsFull = errors.New("the partition's table of message ids is full; raise or unset " +
		"sekali.dedup.max.ids, or send the batch again later")
	// ErrIDsTooMany means that they never will.
	ErrIDsTooMany = errors.New("the batch, or its transaction, has more new message ids than " +
		"sekali.dedup.max.ids (500,000 where it is not set); raise that setting or send fewer at once")
)

// codeInvalidRecord is Kafka's INVALID_RECORD.
const codeInvalidRecord = 87

// Drop is a record that was not stored because its original is.
type Drop struct {
	Index     int32 // of the record in its batch
	Partition int32 // of the original
	Offset    int64
	Conflict  bool // the original has another key or value, so the log lacks this record's content
}

// Drops is the records that a batch has lost, in order. Every other record i is at offset Base+i.
type Drops struct {
	Base int64
	List []Drop
}

// Conflicts returns how many of the records differ from their originals. d may be nil.
func (d *Drops) Conflicts() (n int) {
	if d == nil {
		return 0
	}

	for _, drop := range d.List {
		if drop.Conflict {
			n++
		}
	}
	return n
}

// original is the stored copy of one id of a batch.
type original struct {
	found, same bool // same: in its content
	partition   int32
	offset      int64
	in          *dedup // nil: it is in the same batch
	verified    bool   // the log was found to have it
}

// idVerdict is what the ids say about a batch.
type idVerdict struct {
	err       error
	why       IDRejection
	originals []original // by place among the ids; nil: none is known
	lose      []int32    // the records to drop
	fresh     []idmap.ID // the ids of the others
	shrinkTo  int        // the limit that they would exceed unless older ids give way; 0: none
}

func rejectIDs(why IDRejection, err error) idVerdict {
	if why == IDConflict {
		err = idConflict{err}
	}
	return idVerdict{err: err, why: why}
}

func invalidRecord(index int32, format string, args ...any) error {
	return &batch.RecordError{Index: index, Code: codeInvalidRecord, Text: fmt.Sprintf(format, args...)}
}

// checkIDs tests what needs no table.
func checkIDs(ids *idmap.Batch, c *idmap.Config) error {
	switch {
	case ids.Malformed != idmap.None:
		return invalidRecord(ids.Malformed, "the message id in the header %q %s", ids.Header, ids.Flaw)
	case ids.Missing != idmap.None && c.Require:
		return invalidRecord(ids.Missing, "the record lacks the header %q, which sekali.dedup.require.id demands",
			ids.Header)
	case ids.Keyless != idmap.None && c.PerPartition:
		return invalidRecord(ids.Keyless, "with sekali.dedup.scope=partition a record with a message id needs a key, "+
			"so that it goes to the same partition when it is sent again")
	}
	return nil
}

// peers appends the dedups whose tables count for d, itself among them, or returns nil unless all of them can be
// trusted; under the id lock. On a replicated log that takes a leader whose gate is open.
func (d *dedup) peers(dst []*dedup) []*dedup {
	if !d.serves() {
		return nil
	}
	if !d.wide {
		return append(dst, d)
	}

	logs, own := d.group.logs.Load(), int(d.l.o.Partition)
	if logs == nil || own >= len(*logs) || (*logs)[own] != d.l {
		return nil
	}
	for _, l := range *logs {
		if l == nil || l.down.Load() != nil || !l.idGateOpen() {
			return nil
		}
		peer := l.ids.state.Load()
		if peer == nil || peer.mu != d.mu || peer.header != d.header || !peer.serves() {
			return nil
		}
		dst = append(dst, peer)
	}
	return dst
}

// witnesses returns the peers, if their tables and their runs can tell of every id whether it is new; under the id lock
// as runHits.lock has taken it.
func (d *dedup) witnesses(dst []*dedup, inRuns *runHits) ([]*dedup, error) {
	peers := d.peers(dst)
	if peers == nil || !inRuns.covers(peers) {
		return nil, ErrIDsUnavailable
	}
	if inRuns.metDamage(peers) {
		return nil, errIDsDamaged
	}
	return peers, nil
}

// lookUp finds the originals of a batch's ids; under the id lock. waits: one of them may still vanish while the batch
// stays, and is left out. That cannot happen to one in this partition, which lies before the batch, unless its
// transaction aborts. Copies in this partition from the offset end on are no originals: they came after the batch.
func (d *dedup) lookUp(
	peers []*dedup, v batch.View, ids []idmap.ID, inRuns *runHits, end int64,
) (originals []original, waits bool) {
	var own idmap.Producer
	own.PID, own.Epoch = v.Producer()
	txn := v.Attrs().Transactional()

	for _, peer := range peers {
		high := peer.l.lim.high.Load()
		consider := func(i int, h idmap.Hit, verified bool) {
			// A copy may still vanish if it is in an open transaction other than the batch's, or if it depends on
			// offsets above the high watermark of another partition.
			if h.Pending && (!txn || h.Producer != own) || peer != d && h.Needs >= high {
				waits = true
				return
			}
			if peer == d && h.Offset >= end {
				return
			}

			if originals == nil {
				originals = make([]original, len(ids))
			}

			// Of several copies, one with the same content is preferred, and among those the one in this partition.
			o, same := &originals[i], h.Content == ids[i].Content
			better := same && (!o.same || peer == d)
			if !o.found || better {
				*o = original{true, same, peer.l.o.Partition, h.Offset, peer, verified}
			}
		}

		inRuns.each(peer, consider)
		peer.table.Find(ids, func(i int, h idmap.Hit) { consider(i, h, false) })
	}
	return originals, waits
}

// judge decides about a batch by its ids, and changes nothing; under the id lock.
func (d *dedup) judge(v batch.View, ids *idmap.Batch, inRuns *runHits, c *idmap.Config, now int64) idVerdict {
	if err := checkIDs(ids, c); err != nil {
		return rejectIDs(IDInvalid, err)
	}
	if len(ids.IDs) == 0 {
		return idVerdict{}
	}

	var room [8]*dedup
	peers, err := d.witnesses(room[:0], inRuns)
	if err != nil {
		return rejectIDs(IDUnavailable, err)
	}
	originals, waits := d.lookUp(peers, v, ids.IDs, inRuns, math.MaxInt64)
	if waits {
		return rejectIDs(IDPending, ErrIDPending)
	}

	verdict := divide(ids.IDs, originals, c)
	if verdict.err == nil && len(verdict.fresh) > 0 {
		verdict.shrinkTo, err = d.fits(v, len(verdict.fresh), c, now)
		if err != nil {
			return rejectIDs(IDFull, err)
		}
	}
	return verdict
}

// divide sorts the records with ids into duplicates and new ones, unless one conflicts with its original.
func divide(ids []idmap.ID, originals []original, c *idmap.Config) idVerdict {
	v := idVerdict{originals: originals, fresh: ids}
	for i := range ids {
		id := &ids[i]
		known := originals != nil && originals[i].found
		switch mayDiffer := c.DropConflicts && !id.Strict; {
		case known && !originals[i].same && !mayDiffer:
			return rejectIDs(IDConflict, invalidRecord(id.Delta, "the message id is already stored with other content, "+
				"in partition %d at offset %d; a repeat needs the same key and value, and only another message a new id",
				originals[i].partition, originals[i].offset))
		case !known && id.Twin != idmap.None && ids[id.Twin].Content != id.Content && !mayDiffer:
			return rejectIDs(IDConflict, invalidRecord(id.Delta, "an earlier record of the batch (index %d) has this "+
				"message id with other content; a repeat needs the same key and value, and only another message a new id",
				ids[id.Twin].Delta))
		case known || id.Twin != idmap.None:
			if v.lose == nil {
				v.fresh = ids[:i:i] // appending copies
			}
			v.lose = append(v.lose, id.Delta)
		case v.lose != nil:
			v.fresh = append(v.fresh, *id)
		}
	}
	return v
}

// report puts into out the records that the batch stored at out.Base has lost, and the offset to respond with: the
// first original's, where the client can count on from it.
func (d *dedup) report(out *AppendOut, ids []idmap.ID, originals []original) {
	drops, here := Drops{Base: out.Base}, d.l.o.Partition
	for i := range ids {
		// The original is a stored record, or else the earlier record of this batch with the same id.
		o := original{found: ids[i].Twin != idmap.None, partition: here}
		if originals != nil && originals[i].found {
			o = originals[i]
		} else if o.found {
			twin := &ids[ids[i].Twin]
			o.offset, o.same = out.Base+int64(twin.Delta), twin.Content == ids[i].Content
		}
		if o.found && (o.partition != here || o.offset != out.Base+int64(ids[i].Delta)) {
			drops.List = append(drops.List, Drop{ids[i].Delta, o.partition, o.offset, !o.same})
		}
	}
	if drops.List == nil {
		return
	}

	out.Drops = &Drops{drops.Base, drops.List}

	// Only if the whole batch repeats consecutive records of this partition can their offsets stand for it.
	first := drops.List[0].Offset
	inOrder := int64(len(drops.List)) == out.Last-out.Base+1
	for i, drop := range drops.List {
		inOrder = inOrder && drop.Partition == here && drop.Offset == first+int64(i)
	}
	if inOrder {
		out.Base, out.Last = first, first+out.Last-out.Base
	}
}
