package tierbackup

import (
	"context"
	"errors"
	"io/fs"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

type denyingMissing struct{ blob.Store }

func (b denyingMissing) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	got, err := b.Store.Get(ctx, name, off, n)
	if errors.Is(err, fs.ErrNotExist) {
		err = fs.ErrPermission
	}
	return got, err
}

func TestFindWhereAMissingObjectIsDenied(t *testing.T) {
	const prefix = "backups/100-1798534011158/"
	bucket := denyingMissing{blob.NewDir(vfs.OS(), t.TempDir())}
	if err := blob.PutBytes(t.Context(), bucket, prefix+store.ManifestFile, []byte{0}); err != nil {
		t.Fatal(err)
	}
	if at, err := Find(t.Context(), bucket, ""); err != nil || at.Prefix != prefix {
		t.Errorf("found %q: %v", at.Prefix, err)
	}
}
