package stored

import (
	"context"
	"path"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
)

// Bucket returns the bucket as a data directory sees it: Get finds the manifests that a restore has left there. A nil
// bucket stands for the default one.
func Bucket(fs vfs.FS, dir string, bucket blob.Store) blob.Store {
	if bucket == nil {
		bucket = blob.NewDir(fs, path.Join(dir, store.RemoteDir))
	}
	return overlay{bucket, manifests(fs, dir)}
}

func manifests(fs vfs.FS, dir string) *blob.Dir {
	return blob.NewDir(fs, path.Join(dir, store.ManifestsDir))
}

type overlay struct {
	blob.Store
	local *blob.Dir
}

func (o overlay) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if parsed, _ := tierformat.ParseName(name); off == 0 && n < 0 && parsed.OfManifest() {
		if b, err := tierformat.LoadEncoded(ctx, o.local, name); err == nil {
			return b, nil
		}
	}
	return o.Store.Get(ctx, name, off, n)
}

// Republish uploads the manifests that a restore has left in dir. A name contains the hash, so no object changes. If
// the claim is held, and so no other owner's sweep can take them, it then removes them from dir.
func Republish(ctx context.Context, fs vfs.FS, dir string, bucket blob.Store, claimed bool) error {
	local := manifests(fs, dir)
	objects, err := local.List(ctx, "")
	if err != nil {
		return err
	}

	for _, o := range objects {
		b, err := tierformat.LoadEncoded(ctx, overlay{bucket, local}, o.Name)
		if err == nil {
			err = blob.PutBytes(ctx, bucket, o.Name, b)
		}
		if err != nil {
			return err
		}
	}

	if !claimed || len(objects) == 0 {
		return nil
	}
	return vfs.RemoveAll(fs, path.Join(dir, store.ManifestsDir))
}
