package tierbackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"sync"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/blob"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/segment"
)

// chunksAtOnce is how many chunks of an object are downloaded side by side.
const chunksAtOnce = 8

// window is the uploaded records that one restored log needs on its disk: it checks each repeat against the original,
// and forgets the ids below its start. Each object becomes a segment.
type window struct {
	o             Options
	bucket        blob.Store
	partition     stored.Partition
	tier          tierformat.Manifest // of the window alone
	indexInterval int

	base int64 // of the log's first segment so far
}

// planWindow notes what a partition must download, given its tier after fit. Records that were deleted between the
// log's image and the reading of its key stay deleted.
func (r *restore) planWindow(ctx context.Context, p stored.Partition) error {
	omitted, ok := r.refs.Windows[p.TP.String()]
	if !ok || !p.Holds() {
		return nil
	}

	m, err := tierformat.LoadManifest(ctx, stored.Bucket(r.files, outlineDir, nil), p.Key)
	if err != nil {
		return err
	}
	r.windows = append(r.windows, &window{
		o: r.o, bucket: r.bucket, partition: p, tier: m.Within(omitted.Start, m.End),
		indexInterval: omitted.IndexInterval, base: r.logs[p.ID()].Start,
	})
	return nil
}

// download returns the new start of the log. It goes backwards, so that the log is whole from there even if an object
// turns out to be lost.
func (w *window) download(ctx context.Context) (start int64, _ error) {
	for _, o := range slices.Backward(w.tier.Objects) {
		if err := w.prepend(ctx, o); err != nil {
			return w.base, err
		}
	}
	return max(w.base, w.tier.Start), nil
}

func (w *window) dir() string { return path.Join(w.o.Dir, w.partition.TP.String()) }

// prepend makes a segment of those batches of an object that the log lacks.
func (w *window) prepend(ctx context.Context, o tierformat.Object) error {
	from := max(o.From, w.tier.Start)
	if from >= w.base { // a batch that spans the border of two objects is in both
		return nil
	}
	x, err := tierformat.LoadIndex(ctx, w.bucket, w.tier.ID, o)
	if err != nil {
		return err
	}

	// Only the first batch tells the name of the segment, since a trim may end inside it.
	var base int64
	unnamed := path.Join(w.dir(), tierformat.WindowFile)
	err = writeFile(w.o.FS, unnamed, func(to io.Writer) (err error) {
		base, err = w.copyBatches(ctx, o, x.Chunks, from, to)
		return err
	})
	if err != nil {
		return err
	}

	name := path.Join(w.dir(), segment.Name(base, segment.LogSuffix))
	if err := w.o.FS.Rename(unnamed, name); err != nil {
		return err
	}
	if err := w.writeIndexes(name, base, x.Aborted); err != nil {
		return fmt.Errorf("indexing %s: %s", name, err.Error()) // not wrapped: it must not pass for a loss in the bucket
	}
	w.base = base
	return nil
}

// copyBatches writes the batches from the one with an offset up to the log, and returns where the first begins.
func (w *window) copyBatches(ctx context.Context, o tierformat.Object, chunks []tierformat.Chunk, from int64,
	to io.Writer,
) (base int64, _ error) {
	base, next := from, from
	gap := func() error {
		return fmt.Errorf("object %s is %w: it lacks offset %d", o.Log(w.tier.ID), tierformat.ErrDamaged, next)
	}

	chunks = slices.DeleteFunc(chunks, func(c tierformat.Chunk) bool { return c.Next <= from || c.From >= w.base })
	for some := range slices.Chunk(chunks, chunksAtOnce) {
		batches, err := w.load(ctx, o, some, from)
		if err != nil {
			return 0, err
		}

		for _, v := range batches {
			if v.BaseOffset() > next {
				return 0, gap()
			}
			if _, err := to.Write(v); err != nil {
				return 0, err
			}
			base, next = min(base, v.BaseOffset()), v.LastOffset()+1
		}
	}

	if next != w.base {
		return 0, gap()
	}
	return base, nil
}

// load returns the verified batches of some chunks, from an offset up to the log.
func (w *window) load(ctx context.Context, o tierformat.Object, chunks []tierformat.Chunk, from int64,
) (batches []batch.View, _ error) {
	var downloads sync.WaitGroup
	contents, errs := make([][]byte, len(chunks)), make([]error, len(chunks))
	for i, c := range chunks {
		get := func() { contents[i], errs[i] = tierformat.LoadChunk(ctx, w.bucket, w.tier.ID, o, c) }
		if w.o.From.Serial {
			get()
		} else {
			downloads.Go(get)
		}
	}
	downloads.Wait()

	for _, chunk := range contents {
		w.o.Count(int64(len(chunk)))
		for _, v := range tierformat.Batches(chunk, from, min(o.Next, w.base)) {
			batches = append(batches, v)
		}
	}
	return batches, cmp.Or(errs...)
}

// writeIndexes completes a segment. aborted are the transactions that overlap it.
func (w *window) writeIndexes(name string, base int64, aborted []index.AbortedTxn) error {
	f, err := w.o.FS.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	size, sizeErr := f.Size()
	offsets, times, err := segment.Reindex(f, base, size, w.indexInterval)
	if err := errors.Join(sizeErr, err, f.Close()); err != nil {
		return err
	}

	// A segment lists the transactions whose markers it has, in their order.
	aborted = slices.DeleteFunc(aborted, func(t index.AbortedTxn) bool { return t.Last < base || t.Last >= w.base })
	slices.SortFunc(aborted, func(a, b index.AbortedTxn) int { return cmp.Compare(a.Last, b.Last) })

	write := func(suffix string, b []byte) error {
		return vfs.WriteFileAtomic(w.o.FS, w.dir(), segment.Name(base, suffix), b)
	}
	return errors.Join(write(segment.IndexSuffix, offsets), write(segment.TimeSuffix, times),
		write(segment.TxnSuffix, index.AppendTxnIndex(nil, slices.Compact(aborted))))
}
