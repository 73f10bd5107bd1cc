package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
)

// settled stands in stored.producer for a message that is in no open transaction.
const settled = -1

// stored is a message in a log or in its table.
type stored struct {
	offset   int64
	id       ID
	producer int64 // of its open transaction
}

// Read enters what a replica has committed below its high watermark. If that is its end, the id table must agree with
// the batches, and compared is true. Nobody may write to the log meanwhile.
func (l *Ledger) Read(partition int32, log *plog.Log, witness string) (compared bool, err error) {
	at := log.Offsets()
	found, err := replay(log, at.Start)
	if err != nil {
		return false, fmt.Errorf("%s cannot read partition %d: %w", witness, partition, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range found {
		if s.producer != settled {
			continue
		}
		l.messages[s.id].read = true
		if err := l.locate(s.id, place{partition, s.offset}, witness); err != nil {
			return false, err
		}
	}
	runs, txns, loaded := log.IDs()
	if !loaded || at.High != at.End {
		return false, nil
	}
	if got, want := l.sorted(l.table(runs, txns)), l.sorted(found); !slices.Equal(got, want) {
		return true, fmt.Errorf("the id table of partition %d differs from its log, says %s; as {offset id producer} "+
			"only the table has %v, only the log %v", partition, witness, without(got, want), without(want, got))
	}
	return true, nil
}

// replay returns the messages of a log that are not aborted. It goes by the values, not by the id headers.
func replay(log *plog.Log, from int64) (found []stored, err error) {
	var f plog.Fetch
	defer f.Release()
	for next, more := from, true; more && err == nil; more = f.More {
		f.Release()
		err = log.Read(plog.ReadIn{From: next, BytesMax: 1 << 30, AtLeast1: true}, &f)
		for raw := slices.Concat(f.Parts...); len(raw) > 0 && err == nil; {
			var v batch.View
			if v, raw, err = batch.Next(raw); err != nil {
				break
			}
			if next = v.LastOffset() + 1; v.Count() > 0 {
				found, err = apply(found, v, from)
			}
		}
	}
	return found, err
}

func apply(found []stored, v batch.View, from int64) ([]stored, error) {
	producer := int64(settled)
	if v.Attrs().Transactional() {
		producer, _ = v.Producer()
	}
	if !v.Attrs().Control() {
		err := v.Records(func(r batch.Record) error {
			id, err := strconv.Atoi(string(r.Value))
			// Other clients' values are padded hexadecimal numbers, and one may happen to have no letter.
			isMessage := err == nil && slices.Equal(ID(id).text(), r.Value)
			if offset := v.BaseOffset() + int64(r.OffsetDelta); offset >= from && isMessage {
				found = append(found, stored{offset, ID(id), producer})
			}
			return nil // a record that is no message has no id either
		})
		return found, err
	}
	m, err := batch.ParseMarker(v)
	if !m.Commit {
		return slices.DeleteFunc(found, func(s stored) bool { return s.producer == producer }), err
	}
	for i := range found {
		if found[i].producer == producer {
			found[i].producer = settled
		}
	}
	return found, err
}

func (l *Ledger) table(runs []idmap.Run, txns []idmap.Txn) (all []stored) {
	add := func(entries []idmap.Entry, producer int64) {
		for _, e := range entries {
			all = append(all, stored{e.Offset, l.digests[e.Digest], producer})
		}
	}
	for _, r := range runs {
		add(r.Entries, settled)
	}
	for _, x := range txns {
		add(x.Entries, x.PID)
	}
	return all
}

// sorted returns the young messages by offset.
func (l *Ledger) sorted(all []stored) []stored {
	all = slices.DeleteFunc(all, func(s stored) bool { return !l.young(s.id) })
	slices.SortFunc(all, func(a, b stored) int { return cmp.Compare(a.offset, b.offset) })
	return all
}

func without(all, some []stored) []stored {
	return slices.DeleteFunc(slices.Clone(all), func(s stored) bool { return slices.Contains(some, s) })
}
