package tierformat

import (
	"bytes"
	"context"
	"errors"
)

// ErrNoManifest is the error for a key that stands in for a lost one, so that its offsets do not look deleted.
var ErrNoManifest = errors.New("the metadata has lost the name of the partition's manifest")

// Getter is the reading side of a bucket.
type Getter interface {
	Get(ctx context.Context, name string, off, n int64) ([]byte, error)
}

// LoadManifest returns what a key holds. If that is nothing it makes no request, and the result has no ID.
func LoadManifest(ctx context.Context, bucket Getter, k Key) (Manifest, error) {
	if !k.Holds() {
		return Manifest{Start: k.Start, End: k.End}, nil
	}
	if k.Manifest == "" {
		return Manifest{}, ErrNoManifest
	}
	m, err := LoadNamed(ctx, bucket, "", k.Manifest)
	if err == nil && (m.Start > k.Start || m.End < k.End) {
		err = damaged(k.Manifest)
	}
	return m.Within(k.Start, k.End), err
}

// LoadNamed returns a whole manifest. The prefix is empty, except for the copy in a backup.
func LoadNamed(ctx context.Context, bucket Getter, prefix, name string) (Manifest, error) {
	b, err := bucket.Get(ctx, prefix+name, 0, -1)
	if err != nil {
		return Manifest{}, err
	}
	return DecodeManifest(name, b)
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
