package tier

import (
	"context"
	"errors"
	"io"
	"slices"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
)

// reupload uploads what the disk has of an object, and returns the manifest that has it.
//
// If the disk gives the very bytes that the object should have, they go under its name, which makes the backups that
// name it whole again too. Otherwise a new object takes over the offsets, and the old one keeps those before them.
func (t *Tier) reupload(ctx context.Context, p Partition, old tierformat.Object) (m tierformat.Manifest, err error) {
	if plog.Tiered(p.Log).Diverged() {
		return m, errDiverged
	}
	if _, err := t.Check(ctx); err != nil {
		return m, err
	}

	v, m, err := t.manifestOf(ctx, p)
	if err != nil {
		return m, err
	}
	i := slices.Index(m.Objects, old)
	from := max(old.From, v.local.Start)
	if i < 0 || from >= old.Next {
		return m, errChanged
	}

	local, err := pin(v.log, from, old.Next)
	if err != nil {
		return m, err
	}
	body := &checkedBody{from: local}
	defer body.close()

	o := tierformat.Object{From: from, Next: old.Next, Seq: v.key.Seq, Tag: t.c.Random(), Written: old.Written}
	encoded, err := t.describe(ctx, v.id, &o, body)
	if err != nil {
		return m, err
	}

	if o.From == old.From && o.IndexHash == old.IndexHash {
		return m, t.putObject(ctx, v.id, old, body, encoded)
	}
	if err := t.putObject(ctx, v.id, o, body, encoded); err != nil {
		return m, err
	}

	m.Objects[i] = o
	m.Nonce = t.c.Random()
	if from > max(old.From, m.Start) {
		old.Next, old.Cut = from, true
		m.Objects = slices.Insert(m.Objects, i, old)
	}

	if done, err := t.publish(ctx, p, v, m.Root()); err != nil || done {
		return m, err
	}
	return m, errChanged
}

// span is consecutive local batches. An object may lie across segments, since replicas roll at different offsets.
type span []*plog.Range

// pin returns a span that begins at from, and ends with the segment that has the offset before next.
func pin(l *plog.Log, from, next int64) (s span, err error) {
	for from < next {
		r, err := plog.Tiered(l).Pin(from)
		if err != nil {
			s.release()
			return nil, err
		}
		s = append(s, r)
		from = r.Next
	}
	return s, nil
}

func (s span) release() {
	for _, r := range s {
		r.Release()
	}
}

// batches calls fn with each batch that begins below next, verified.
func (s span) batches(next int64, fn func(batch.View) error) error {
	enough := errors.New("the rest belongs to the next object")
	for _, r := range s {
		err := r.Batches(func(b batch.View) error {
			if b.BaseOffset() >= next && next < r.Next {
				return enough
			}
			return fn(b)
		})
		if err != nil && !errors.Is(err, enough) {
			return err
		}
	}
	return nil
}

// aborted returns the aborted transactions that overlap the offsets below next, sorted by their first (B2).
func (s span) aborted(next int64) (all []index.AbortedTxn) {
	for i, r := range s {
		for _, a := range r.Aborted {
			if a.First < next && (i == 0 || a.First >= r.From) {
				all = append(all, a)
			}
		}
	}
	return all
}

// ReadAt implements io.ReaderAt.
func (s span) ReadAt(p []byte, pos int64) (n int, err error) {
	for _, r := range s {
		if pos < r.Size && n < len(p) {
			part := p[n : int64(n)+min(int64(len(p)-n), r.Size-pos)]
			got, err := r.ReadAt(part, pos)
			n += got
			if got < len(part) {
				return n, err
			}
		}
		pos = max(pos-r.Size, 0)
	}

	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
