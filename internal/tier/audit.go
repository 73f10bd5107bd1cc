package tier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"

	"sekali/internal/blob"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
)

// Flaw is an object with the offsets [From, Next) that is missing or damaged, or whose index is.
type Flaw struct {
	From, Next int64
	Err        error // names the object
}

// Error implements error.
func (f Flaw) Error() string { return fmt.Sprintf("offsets %d to %d: %v", f.From, f.Next-1, f.Err) }

// Unwrap returns the cause.
func (f Flaw) Unwrap() error { return f.Err }

func flawOf(m tierformat.Manifest, o tierformat.Object, err error) Flaw {
	return Flaw{max(o.From, m.Start), o.Next, err}
}

// Absent returns the objects of a manifest that a listing of the bucket lacks, or shows too short.
func Absent(ctx context.Context, bucket blob.Store, m tierformat.Manifest) (flaws []Flaw, err error) {
	if len(m.Objects) == 0 {
		return nil, nil
	}

	// It keeps only sizes, since the names of a long history take several times the memory of its manifest.
	sizes := slices.Repeat([][2]int64{{-1, -1}}, len(m.Objects)) // of the batches and the index
	err = bucket.Walk(ctx, m.ID.Prefix(), func(listed blob.Object) error {
		n, _ := tierformat.ParseName(listed.Name)
		// The search leaves out the last object, so that i is valid even if nothing matches. The names are compared below.
		i := sort.Search(len(m.Objects)-1, func(i int) bool { return m.Objects[i].From >= n.From })
		switch o := m.Objects[i]; listed.Name {
		case o.Log(m.ID):
			sizes[i][0] = listed.Size
		case o.Index(m.ID):
			sizes[i][1] = listed.Size
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	for i, o := range m.Objects {
		for j, want := range []blob.Object{{Name: o.Log(m.ID), Size: o.Size}, {Name: o.Index(m.ID), Size: o.IndexSize}} {
			if size := sizes[i][j]; size < 0 {
				flaws = append(flaws, flawOf(m, o, fmt.Errorf("%s: %w", want.Name, blob.ErrNotFound)))
				break
			} else if size < want.Size {
				flaws = append(flaws, flawOf(m, o, fmt.Errorf("%s: %w", want.Name, io.ErrUnexpectedEOF)))
				break
			}
		}
	}
	return flaws, nil
}

// readBack downloads and verifies the chunks of an object that have offsets in [from, to). The error is a Flaw if the
// bucket was reached. pace, if not nil, gets the size of each chunk beforehand.
func readBack(ctx context.Context, bucket blob.Store, m tierformat.Manifest, o tierformat.Object, from, to int64,
	pace func(int64) error,
) error {
	x, err := twice(func() (tierformat.Index, error) { return tierformat.LoadIndex(ctx, bucket, m.ID, o) })
	for _, c := range x.Chunks {
		if err != nil || c.From >= min(to, o.Next) {
			break
		}
		if c.Next <= max(from, m.Start) {
			continue
		}
		if pace != nil {
			if err := pace(c.Size); err != nil {
				return err
			}
		}
		_, err = twice(func() ([]byte, error) { return tierformat.LoadChunk(ctx, bucket, m.ID, o, c) })
	}

	if errors.Is(err, blob.ErrNotFound) || errors.Is(err, tierformat.ErrDamaged) || errors.Is(err, io.ErrUnexpectedEOF) {
		return flawOf(m, o, err)
	}
	return err
}

// twice gives a download that was damaged on its way another chance.
func twice[T any](load func() (T, error)) (T, error) {
	if v, err := load(); !errors.Is(err, tierformat.ErrDamaged) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return v, err
	}
	return load()
}

// manifestOf returns what the tier of a led partition holds now.
func (t *Tier) manifestOf(ctx context.Context, p Partition) (*view, tierformat.Manifest, error) {
	v, err := t.look(ctx, nil, p)
	if err != nil {
		return nil, tierformat.Manifest{}, err
	}
	m, err := tierformat.LoadManifest(ctx, t.c.Bucket, v.key)
	return v, m, err
}

// Scrub verifies some objects in full, from the one that has an offset on. It returns the offset at which to go on, or
// -1 at the tier end, and what Audit is to look at. pace gets the size of each download beforehand, and may wait.
func (t *Tier) Scrub(ctx context.Context, p Partition, from int64, pace func(int64) error) (int64, []Flaw, error) {
	_, m, err := t.manifestOf(ctx, p)
	if err != nil {
		return from, nil, err
	}

	var suspects []Flaw
	var size int64
	for i, o := range m.Overlap(from, m.End) {
		if i == swapSegments || size >= swapBytes {
			return o.From, suspects, nil
		}

		err := readBack(ctx, t.c.Bucket, m, o, o.From, o.Next, pace)
		if f, ok := errors.AsType[Flaw](err); ok {
			suspects = append(suspects, f)
		} else if err != nil {
			return o.From, suspects, err
		}
		size += o.Size
	}
	return -1, suspects, nil
}

// Audited is the result of an audit, in the order of offsets.
type Audited struct {
	Mended []Flaw // uploaded again, as far as the disk has them
	Flaws  []Flaw // remain
}

// Inspect is Audit for a node without the claim. It only lists, and mends nothing.
func (t *Tier) Inspect(ctx context.Context, p Partition, _ []Flaw) (out Audited, err error) {
	_, m, err := t.manifestOf(ctx, p)
	if err == nil {
		out.Flaws, err = Absent(ctx, t.c.Bucket, m)
	}
	return out, err
}

// Audit looks for all objects of a partition in a listing, and verifies the suspects in full. It uploads again what is
// missing or damaged and still on the disk (B14). After an error, only Mended counts.
func (t *Tier) Audit(ctx context.Context, p Partition, suspects []Flaw) (out Audited, err error) {
	_, m, err := t.manifestOf(ctx, p)
	if err != nil {
		return out, err
	}

	absent, err := Absent(ctx, t.c.Bucket, m)
	if err != nil {
		return out, err
	}

	found := map[int64]error{} // by the end of the object
	for _, f := range absent {
		found[f.Next] = f
	}
	for _, f := range suspects {
		for _, o := range m.Overlap(f.From, f.Next) {
			if _, known := found[o.Next]; !known {
				found[o.Next] = readBack(ctx, t.c.Bucket, m, o, o.From, o.Next, nil)
			}
		}
	}

	for _, o := range m.Objects {
		f, flawed := errors.AsType[Flaw](found[o.Next])
		if !flawed {
			if err := found[o.Next]; err != nil {
				return out, err
			}
			continue
		}
		if err := t.settleFlaw(ctx, p, o, f, &out); err != nil {
			return out, err
		}
	}

	v, err := t.look(ctx, nil, p) // retention and the sweep may have taken objects meanwhile
	if err != nil {
		return out, err
	}
	out.Flaws = slices.DeleteFunc(out.Flaws, func(f Flaw) bool { return f.Next <= v.key.Start })
	return out, nil
}

// settleFlaw mends an object if it can, and adds the outcome to out.
func (t *Tier) settleFlaw(ctx context.Context, p Partition, o tierformat.Object, f Flaw, out *Audited) error {
	if p.Log.Offsets().Start >= o.Next { // the disk has none of it
		out.Flaws = append(out.Flaws, f)
		return nil
	}

	m, err := t.reupload(ctx, p, o)
	if err != nil {
		if errors.Is(err, plog.ErrRange) {
			err = errors.New("its segment is still being written")
		}
		f.Err = fmt.Errorf("%w; it was not uploaded again: %w", f.Err, err)
		out.Flaws = append(out.Flaws, f)
		return nil
	}

	// What has its offsets now is verified in full. The disk may have had only a part of them.
	out.Mended = append(out.Mended, f)
	for _, o := range m.Overlap(f.From, f.Next) {
		err := readBack(ctx, t.c.Bucket, m, o, o.From, o.Next, nil)
		if f, ok := errors.AsType[Flaw](err); ok {
			out.Flaws = append(out.Flaws, f)
		} else if err != nil {
			return err
		}
	}
	return nil
}
