package tierformat

import (
	"bytes"
	"context"
	"errors"

	"github.com/cespare/xxhash/v2"
)

// ErrNoManifest is the error for a key that stands in for a lost one, so that its offsets do not look deleted.
var ErrNoManifest = errors.New("the metadata has lost the name of the partition's manifest")

// Getter is the reading side of a bucket.
type Getter interface {
	Get(ctx context.Context, name string, off, n int64) ([]byte, error)
}

// LoadManifest returns what a key holds. If that is nothing it makes no request, and the result has no ID.
func LoadManifest(ctx context.Context, bucket Getter, k Key) (Manifest, error) {
	return LoadFrom(ctx, bucket, k, k.Start)
}

// LoadFrom is LoadManifest for the offsets from one on.
func LoadFrom(ctx context.Context, bucket Getter, k Key, start int64) (Manifest, error) {
	r, err := LoadRoot(ctx, bucket, k)
	if err != nil {
		return Manifest{}, err
	}
	return r.Load(ctx, bucket, max(start, k.Start), k.End)
}

// LoadRoot returns the root that a key names, which may have more offsets than the key, or an empty one.
func LoadRoot(ctx context.Context, bucket Getter, k Key) (Root, error) {
	if !k.Holds() {
		return Manifest{Start: k.Start, End: k.End}.Root(), nil
	}
	if k.Manifest == "" {
		return Root{}, ErrNoManifest
	}

	r, err := loadRoot(ctx, bucket, k.Manifest)
	if err == nil && (r.Start > k.Start || r.Tail.End < k.End) {
		err = damaged(k.Manifest)
	}
	return r, err
}

func loadRoot(ctx context.Context, bucket Getter, name string) (Root, error) {
	b, err := bucket.Get(ctx, name, 0, -1)
	if err != nil {
		return Root{}, err
	}
	return DecodeRoot(name, b)
}

// LoadNamed returns a whole manifest. The prefix is empty, except for the copy in a backup.
func LoadNamed(ctx context.Context, bucket Getter, prefix, name string) (Manifest, error) {
	bucket = below{bucket, prefix}
	r, err := loadRoot(ctx, bucket, name)
	if err != nil {
		return Manifest{}, err
	}
	return r.Load(ctx, bucket, r.Start, r.Tail.End)
}

type below struct {
	bucket Getter
	prefix string
}

func (b below) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	return b.bucket.Get(ctx, b.prefix+name, off, n)
}

// LoadEncoded returns the content of a root or a page, verified against the hash in its name.
func LoadEncoded(ctx context.Context, bucket Getter, name string) ([]byte, error) {
	b, err := bucket.Get(ctx, name, 0, -1)
	if n, ok := ParseName(name); err == nil && (!ok || xxhash.Sum64(b) != n.Tag) {
		return nil, damaged(name)
	}
	return b, err
}

// LoadIndex returns the verified index of an object.
func LoadIndex(ctx context.Context, bucket Getter, id ID, o Object) (Index, error) {
	b, err := bucket.Get(ctx, o.Index(id), 0, o.IndexSize)
	if err != nil {
		return Index{}, err
	}
	return DecodeIndex(id, o, b)
}

// LoadChunk returns the verified batches of a chunk.
func LoadChunk(ctx context.Context, bucket Getter, id ID, o Object, c Chunk) ([]byte, error) {
	return LoadPieces(ctx, bucket, id, o, 0, []Chunk{c})
}

// LoadPieces returns the verified batches of adjacent chunks, whose positions count from base, by one request.
func LoadPieces(ctx context.Context, bucket Getter, id ID, o Object, base int64, pieces []Chunk) ([]byte, error) {
	first, last := pieces[0], pieces[len(pieces)-1]
	all, err := bucket.Get(ctx, o.Log(id), base+first.Pos, last.Pos+last.Size-first.Pos)
	if err != nil {
		return nil, err
	}

	rest := bytes.NewBuffer(all)
	for _, c := range pieces {
		if b := rest.Next(int(c.Size)); !c.Intact(b) {
			return nil, damaged(o.Log(id))
		}
	}
	return all, nil
}
