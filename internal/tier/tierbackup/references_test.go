package tierbackup

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
)

// oneRun is a directory with a run of two parts, and the bucket of its backups.
type oneRun struct {
	oneFile
	t      *testing.T
	run    []byte
	bucket blob.Store
}

func newOneRun(t *testing.T) *oneRun {
	return &oneRun{t: t, run: make([]byte, partBytes+100), bucket: blob.NewDir(vfs.NewMem(), "/b")}
}

func (r *oneRun) Files(put plog.PutFile) error {
	into := new(store.Store).Collect(put)
	r.must(into.Partition(store.TP{Topic: "t"}, func(put plog.PutFile) (store.Marks, error) {
		return store.Marks{}, putBytes(put, idmap.RunName(1), r.run)
	}))
	return into.Finish(r.Metadata(), 1, nil)
}

func (r *oneRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// backUp takes a backup, which must restore the run, and returns all parts in the bucket.
func (r *oneRun) backUp(wantParts int) []blob.Object {
	r.t.Helper()
	ctx, disk := r.t.Context(), vfs.NewMem()
	name, err := New(Config{
		Bucket: r.bucket, Clock: clock.NewSim(1800000000000), Log: slog.New(slog.DiscardHandler),
		Image:      func(context.Context, bool) (Image, error) { return r, nil },
		Generation: func(context.Context) (int64, error) { return 1, nil },
	}).Take(ctx, func(int64, int64) {})
	r.must(err)

	_, err = Restore(ctx, Options{From: Entry{Name: name}.in(r.bucket), FS: disk, Dir: "/data"})
	r.must(err)
	if got, err := vfs.ReadFileMax(disk, "/data/t-0/"+idmap.RunName(1), 2*partBytes); !bytes.Equal(got, r.run) {
		r.t.Fatalf("another run is restored: %v", err)
	}

	parts, err := r.bucket.List(ctx, tierformat.SharedPrefix)
	if len(parts) != wantParts {
		r.t.Fatalf("the parts are %v, want %d: %v", parts, wantParts, err)
	}
	return parts
}

func TestAPartIsUploadedAgainOnlyIfItIsLostOrMayBeSwept(t *testing.T) {
	r := newOneRun(t)
	r.backUp(2)
	parts := r.backUp(2)

	r.must(r.bucket.Delete(t.Context(), parts[0].Name))
	r.backUp(2)

	r.run[partBytes] = 1 // another run of the same name and size
	r.backUp(3)
	r.run[partBytes] = 0 // the newest backup does not keep this part
	r.backUp(4)
}

// backup.Source.Restore without resolve is what the releases up to 0.6.0 do.
func TestARestoreThatIgnoresReferencesFails(t *testing.T) {
	r := newOneRun(t)
	r.backUp(2)
	at, err := Find(t.Context(), r.bucket, "")
	r.must(err)
	source, err := at.Open(t.Context())
	r.must(err)

	err = source.Restore(t.Context(), vfs.NewMem(), "/data", 0, func(int64) {}, func() error { return nil })
	if err == nil || !strings.Contains(err.Error(), barrierText) {
		t.Errorf("the restore ends with %v", err)
	}
}
