package tierbackup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"

	"sekali/internal/blob"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// Image is the files of a single node's data directory, to be copied while the node serves.
type Image interface {
	Size() int64
	Files(put plog.PutFile) error
	Metadata() *meta.State
	Close()
}

// Wrap adds to an image the manifests that its keys name, since the bucket keeps only recent ones. withObjects adds all
// that they list too, as the default bucket. After an error the image is closed.
func Wrap(ctx context.Context, image Image, bucket blob.Store, withObjects bool) (Image, error) {
	tiers, err := stored.Sorted(image.Metadata())
	if err != nil {
		image.Close()
		return nil, err
	}

	w := &wrapped{Image: image, ctx: ctx, bucket: bucket, withObjects: withObjects, size: image.Size()}
	for _, p := range tiers {
		if p.Holds() {
			w.tiers = append(w.tiers, p)
			if withObjects {
				w.size += p.Bytes
			}
		}
	}
	return w, nil
}

type wrapped struct {
	Image
	ctx         context.Context
	bucket      blob.Store
	tiers       []stored.Partition
	withObjects bool
	size        int64
	lacks       []string // the first flaw of each partition that has one
}

// ErrLacking is for a backup that is finished, but refers to objects that the bucket lacks. It is kept all the same,
// since it has everything else.
var ErrLacking = errors.New("the backup was stored, but the bucket lacks")

// Lacks returns ErrLacking or nil for an image whose files have been put.
func Lacks(image Image) error {
	w, ok := image.(*wrapped)
	if !ok || len(w.lacks) == 0 {
		return nil
	}
	return fmt.Errorf("%w %s (partitions with missing objects: %d)", ErrLacking, w.lacks[0], len(w.lacks))
}

func (w *wrapped) noteAbsent(p stored.Partition, m tierformat.Manifest) error {
	flaws, err := tier.Absent(w.ctx, w.bucket, m.Within(p.Start, p.End))
	if len(flaws) > 0 {
		w.lacks = append(w.lacks, fmt.Sprintf("%s: %v", p.TP, flaws[0]))
	}
	return err
}

func (w *wrapped) Size() int64 { return w.size }

// Files begins with the manifests, which the next uploads outdate, and ends with the objects, which hold up no log.
func (w *wrapped) Files(put plog.PutFile) error {
	var copied []tierformat.Manifest
	for _, p := range w.tiers {
		m, err := w.copyManifest(put, p.Manifest)
		if err == nil && !w.withObjects {
			err = w.noteAbsent(p, m)
		}
		if err != nil {
			return fmt.Errorf("the tier of %s: %w", p.TP, err)
		}
		if w.withObjects {
			copied = append(copied, m.Within(p.Start, p.End))
		}
	}

	if err := w.Image.Files(put); err != nil {
		return err
	}

	for _, m := range copied {
		for _, o := range m.Objects {
			if err := w.object(put, m.ID, o); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyManifest puts the pages before their root, so that a backup which ends early has no root without them.
func (w *wrapped) copyManifest(put plog.PutFile, name string) (tierformat.Manifest, error) {
	if name == "" {
		return tierformat.Manifest{}, tierformat.ErrNoManifest
	}

	read := &recorder{from: w.bucket}
	m, err := tierformat.LoadNamed(w.ctx, read, "", name)
	for i := len(read.names) - 1; i >= 0 && err == nil; i-- {
		err = putBytes(put, path.Join(store.ManifestsDir, read.names[i]), read.contents[i])
	}
	return m, err
}

// recorder keeps what is downloaded through it.
type recorder struct {
	from     tierformat.Getter
	names    []string
	contents [][]byte
}

func (r *recorder) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	b, err := r.from.Get(ctx, name, off, n)
	r.names, r.contents = append(r.names, name), append(r.contents, b)
	return b, err
}

func putBytes(put plog.PutFile, name string, b []byte) error {
	return put(name, int64(len(b)), bytes.NewReader(b))
}

func (w *wrapped) object(put plog.PutFile, id tierformat.ID, o tierformat.Object) error {
	index, err := tierformat.LoadIndex(w.ctx, w.bucket, id, o)
	if err == nil {
		err = putBytes(put, path.Join(store.RemoteDir, o.Index(id)), index.Encode())
	}
	if err != nil {
		return err
	}

	load := func(c tierformat.Chunk) ([]byte, error) { return tierformat.LoadChunk(w.ctx, w.bucket, id, o, c) }
	return put(path.Join(store.RemoteDir, o.Log(id)), o.Size, &chunkReader{chunks: index.Chunks, load: load})
}

// chunkReader reads an object by its verified chunks.
type chunkReader struct {
	chunks []tierformat.Chunk
	load   func(tierformat.Chunk) ([]byte, error)
	rest   bytes.Reader
}

func (r *chunkReader) Read(p []byte) (int, error) {
	if r.rest.Len() == 0 && len(r.chunks) > 0 {
		b, err := r.load(r.chunks[0])
		if err != nil {
			return 0, err
		}
		r.rest.Reset(b)
		r.chunks = r.chunks[1:]
	}
	return r.rest.Read(p)
}
