package serve

import (
	"bytes"
	"errors"

	"sekali/batch"
	"sekali/internal/share"
)

// timesMax bounds the Times of an outline, which ends before the record that would exceed it.
const timesMax = 4096

// times collects the share.NotBeforeHeader of the records of an outline.
type times struct {
	from, now int64 // the outline's first offset, and this node's time
	list      []share.Waiting
	end       int64 // the first offset that has no room in the list, or share.OffsetMax
	malformed error // of one header

	base, later int64 // of the present batch: its first offset, and how many of its records are not due
}

// add returns how many records of a batch are not due.
func (t *times) add(v batch.View) (later int64, _ error) {
	if v.Attrs().Codec() == batch.None && !bytes.Contains(v, []byte(share.NotBeforeHeader)) {
		return 0, nil
	}

	t.base, t.later = v.BaseOffset(), 0
	_, err := v.Validate(batch.Limits{Deep: true, Stored: true}.Observed(t))
	if !errors.Is(err, batch.ErrCRC) { // an intact batch that this node cannot decode is left to the workers
		err = nil
	}
	return t.later, err
}

// Observe implements batch.Observer. Of several headers the latest counts. A malformed one parks its record, since any
// guess could be too early.
func (t *times) Observe(delta int32, _, _ []byte, headers batch.Headers) {
	offset, due := t.base+int64(delta), int64(0)
	if offset < t.from || offset > t.end {
		return
	}

	for key, value, ok := headers.Next(); ok; key, value, ok = headers.Next() {
		if string(key) == share.NotBeforeHeader {
			ms, err := share.ParseNotBefore(value)
			if err != nil {
				ms, t.malformed = share.Parked, err
			}
			due = max(due, ms)
		}
	}

	if due > t.now {
		t.later++
	}
	switch n := len(t.list) - 1; {
	case due == 0:
	case n >= 0 && t.list[n].Last+1 == offset && t.list[n].Due == due:
		t.list[n].Last++
	case len(t.list) == timesMax:
		t.end = offset
	default:
		t.list = append(t.list, share.Waiting{Span: share.Span{First: offset, Last: offset}, Due: due})
	}
}
