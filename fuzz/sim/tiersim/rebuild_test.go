package tiersim

import (
	"bytes"
	"context"
	"path"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/tier"
	"sekali/internal/tier/rebuild"
	"sekali/internal/tier/tierformat"
)

// lacking is a bucket that has lost some manifests.
type lacking struct {
	blob.Store
	lost func(name string) bool
}

func (b lacking) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if ext := path.Ext(name); (ext == tierformat.ManifestSuffix || ext == tierformat.PageSuffix) && b.lost(name) {
		return nil, blob.ErrNotFound
	}
	return b.Store.Get(ctx, name, off, n)
}

// checkRebuild finds the records of the current manifest without it, without its copies too, and without any manifest,
// among all that failed uploads and abandoned histories have left.
func (c *cluster) checkRebuild() {
	w, k, ctx := c.w, c.key(), context.Background()
	if !k.Holds() {
		return
	}
	defer func(quiet bool) { w.quiet = quiet }(w.quiet)
	w.quiet = true
	want, err := tierformat.LoadManifest(ctx, w.bucket, k)
	w.must(err)
	taken := tier.LastTakeover(c.state)
	for i, lost := range []func(string) bool{
		func(name string) bool { return name == k.Manifest },
		func(name string) bool { return strings.HasSuffix(name, k.Manifest) },
		func(string) bool { return true },
		func(name string) bool { return strings.HasSuffix(name, tierformat.PageSuffix) },
	} {
		b, err := rebuild.New(ctx, lacking{w.bucket, lost}, rebuild.Takeover{Generation: taken, Seq: taken * 1e8})
		w.must(err)
		got, _, err := b.Manifest(ctx, partition, k)
		if err != nil {
			w.fail("rebuild", "in case %d, %+v among %v: %v", i, want, w.bucket.names(partition.Prefix()), err)
		}
		next, encoded := k.Publish(got)
		_, err = tierformat.DecodeManifest(next.Manifest, encoded)
		if err != nil || !bytes.Equal(w.content(got), w.content(want)) || got.Start != k.Start {
			w.fail("rebuild", "in case %d, %+v becomes %+v: %v", i, want, got, err)
		}
		for offset := k.Start; offset < k.End; offset++ {
			if got.EpochAt(offset) != want.EpochAt(offset) {
				w.fail("rebuild", "in case %d, the epochs %v become %v", i, want.Epochs, got.Epochs)
			}
		}
	}
}

// content returns the batches that a manifest gives.
func (w *world) content(m tierformat.Manifest) (all []byte) {
	next := m.Start
	for _, o := range m.Objects {
		_, err := tierformat.LoadIndex(context.Background(), w.bucket, partition, o)
		w.must(err)
		for _, v := range tierformat.Batches(w.bucket.objects[o.Log(partition)], next, o.Next) {
			all, next = append(all, v...), v.LastOffset()+1
		}
	}
	return all
}
