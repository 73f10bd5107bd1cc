package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func restoreFrom(ctx context.Context, at Location, fs vfs.FS, dir string) error {
	s, err := at.Open(ctx)
	if err != nil {
		return err
	}
	return s.Restore(ctx, fs, dir, 0, nobody, func() error { return nil })
}

func TestLargeFilesGoInParts(t *testing.T) {
	ctx, m := t.Context(), vfs.NewMem()
	image := append(files{{".dotted-0/0.log", strings.Repeat("1234567", partLen/7+9)}}, sample...)
	at := Location{Bucket: blob.NewDir(m, "/bucket"), Prefix: "monday/"}
	if got, err := at.Receive(ctx, bytes.NewReader(stream(t, image)), nobody); err != nil || got.Files() != len(image)+1 {
		t.Fatal(got, err)
	}
	err := restoreFrom(ctx, Location{Bucket: blob.NewDir(m, "/bucket/monday")}, m, "/as-directory")
	if err = errors.Join(err, restoreFrom(ctx, at, m, "/as-bucket")); err != nil {
		t.Fatal(err)
	}
	if _, err := at.Upload(ctx, sample, "", nobody); !errors.Is(err, ErrTarget) {
		t.Errorf("over a backup: %v", err)
	}
	m = m.Crash(vfs.CrashPlan{})
	for _, f := range image {
		for _, dir := range []string{"/as-directory/", "/as-bucket/"} {
			if b, err := vfs.ReadFile(m, dir+f.name); err != nil || string(b) != f.content {
				t.Errorf("%s%s: %d bytes, %v", dir, f.name, len(b), err)
			}
		}
	}
}

// rejecting fails the Put of one name.
type rejecting struct {
	blob.Store
	name string
}

func (r rejecting) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if name == r.name {
		return errors.New("rejected")
	}
	return r.Store.Put(ctx, name, body, size)
}

func TestFailedUploadIsNoBackup(t *testing.T) { synctest.Test(t, failedUploadIsNoBackup) }

func failedUploadIsNoBackup(t *testing.T) {
	fails := func(rejected string, sent []byte) {
		t.Helper()
		at := Location{Bucket: rejecting{blob.NewDir(vfs.NewMem(), "/bucket"), rejected}}
		_, err := at.Receive(t.Context(), bytes.NewReader(sent), nobody)
		if _, openErr := at.Open(t.Context()); err == nil || !errors.Is(openErr, ErrNone) {
			t.Errorf("%q: %v, then %v", rejected, err, openErr)
		}
	}
	sent := stream(t, sample)
	for _, f := range sample {
		fails(f.name, sent)
	}
	fails("", sent[:len(sent)/2])
	fails("", bytes.Replace(sent, []byte("records"), []byte("RECORDS"), 1))
}

// forgetful acknowledges so many Puts of one name, and stores nothing or an empty object.
type forgetful struct {
	blob.Store
	name  string
	times int
	empty bool
}

func (f *forgetful) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if name == f.name && f.times > 0 {
		if f.times--; !f.empty {
			return nil
		}
		size = 0
	}
	return f.Store.Put(ctx, name, body, size)
}

func TestUploadThatSucceedsRestores(t *testing.T) { synctest.Test(t, uploadThatSucceedsRestores) }

func uploadThatSucceedsRestores(t *testing.T) {
	for _, name := range []string{sample[0].name, store.ManifestFile} {
		for _, empty := range []bool{false, true} {
			for times := 1; times <= attempts; times++ {
				m := vfs.NewMem()
				at := Location{Bucket: &forgetful{blob.NewDir(m, "/bucket"), name, times, empty}}
				_, err := at.Upload(t.Context(), sample, "", nobody)
				restoreErr := restoreFrom(t.Context(), at, m, "/data")
				if want := times < attempts; (err == nil) != want || (restoreErr == nil) != want {
					t.Errorf("%s lost %d times (empty: %v): %v, then %v", name, times, empty, err, restoreErr)
				}
			}
		}
	}
}

// mislisting serves all objects, and changes their listing.
type mislisting struct {
	blob.Store
	change func([]blob.Object) []blob.Object
}

func (m mislisting) List(ctx context.Context, prefix string) ([]blob.Object, error) {
	all, err := m.Store.List(ctx, prefix)
	if len(all) > 0 {
		all = m.change(all)
	}
	return all, err
}

func TestWrongListingIsNoBackup(t *testing.T) { synctest.Test(t, wrongListingIsNoBackup) }

func wrongListingIsNoBackup(t *testing.T) {
	for name, change := range map[string]func([]blob.Object) []blob.Object{
		"omitted":    func(all []blob.Object) []blob.Object { return all[1:] },
		"wrong size": func(all []blob.Object) []blob.Object { all[0].Size++; return all },
	} {
		at := Location{Bucket: mislisting{blob.NewDir(vfs.NewMem(), "/bucket"), change}, Prefix: "monday/"}
		_, err := at.Upload(t.Context(), sample, "", nobody)
		if _, openErr := at.Open(t.Context()); err == nil || !errors.Is(openErr, ErrNone) {
			t.Errorf("%s: %v, then %v", name, err, openErr)
		}
	}
}

func TestUploadOutlastsABriefFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		at := Location{Bucket: mislisting{blob.NewDir(vfs.NewMem(), "/bucket"), func(all []blob.Object) []blob.Object {
			if time.Since(began) < time.Second/2 {
				return nil
			}
			return all
		}}}
		if _, err := at.Upload(t.Context(), sample, "", nobody); err != nil {
			t.Fatal(err)
		}
	})
}

func TestDamagedObjectIsNotRestored(t *testing.T) {
	ctx, m := t.Context(), vfs.NewMem()
	at := Location{Bucket: blob.NewDir(m, "/bucket")}
	_, err := at.Upload(ctx, sample, "", nobody)
	if err = errors.Join(err, blob.PutBytes(ctx, at.Bucket, sample[0].name, nil)); err != nil {
		t.Fatal(err)
	}
	if err := restoreFrom(ctx, at, m, "/data"); !errors.Is(err, ErrDamaged) {
		t.Errorf("emptied: %v", err)
	}
	if _, err := store.Lock(store.Config{Dir: "/data", FS: m}); !errors.Is(err, store.ErrBackup) {
		t.Errorf("what is left can be served: %v", err)
	}
	if err := at.Bucket.Delete(ctx, sample[0].name); err != nil {
		t.Fatal(err)
	}
	if _, err := at.Open(ctx); !errors.Is(err, ErrDamaged) {
		t.Errorf("deleted: %v", err)
	}
}
