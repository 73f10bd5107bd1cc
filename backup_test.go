package sekali_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"sekali"
	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/vfs"
)

func TestBackupRejectsWhatCannotTakeOne(t *testing.T) {
	b := open(t)
	t.Chdir(t.TempDir())
	b.is("prepare", errors.Join(os.MkdirAll("full/of", 0o700), os.Symlink(b.dir, "link")), nil)
	for _, dir := range []string{"", "-", "s3://bucket/x", "vault:/x", "full", b.dir, b.dir + "/new", "link/new/er"} {
		b.is("into "+dir, b.Backup(b.ctx, dir), sekali.ErrInvalid)
	}
	ended, cancel := context.WithCancel(b.ctx)
	cancel()
	b.is("with an ended context", b.Backup(ended, "new"), context.Canceled)
	err := connect(t, sekali.ConnectOptions{}).Backup(b.ctx, "new")
	b.is("after Connect", err, sekali.ErrRejected)
	b.is("after Connect", err, errors.ErrUnsupported)
	b.is("close", b.Close(), nil)
	b.is("after Close", b.Backup(b.ctx, "new"), sekali.ErrClosed)
	if made, err := os.ReadDir("."); err != nil || len(made) != 2 {
		t.Errorf("the directory has %v, %v", made, err)
	}
}

// copyLog calls begins when a backup has its image and has sent no file yet.
type copyLog struct {
	slog.Handler
	begins *func()
}

func (copyLog) Enabled(context.Context, slog.Level) bool { return true }

func (l copyLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "a copy of the data directory begins" {
		(*l.begins)()
	}
	return nil
}

func TestABackupThatIsInterruptedIsNone(t *testing.T) {
	t.Parallel()
	var begins func()
	db, err := sekali.Open(t.Context(), t.TempDir(), sekali.Options{Log: slog.New(copyLog{slog.DiscardHandler, &begins})})
	b := &bed{DB: db, t: t, ctx: t.Context()}
	b.is("open", err, nil)
	defer func() { b.is("close", b.Close(), nil) }()
	b.topic("t", 1, nil)
	b.put("t", value("a"))

	interrupt := func(ctx context.Context, want error, do func()) (failed bool) {
		t.Helper()
		dir := filepath.Join(t.TempDir(), "backup")
		begins = do
		err := b.Backup(ctx, dir)
		taken := backup.Location{Bucket: blob.NewDir(vfs.OS(), dir)}
		if _, unfinished := taken.Open(t.Context()); (err == nil) != (unfinished == nil) {
			t.Fatalf("Backup returned %v, and its manifest %v", err, unfinished)
		}
		if err != nil { // the copy may be faster than the interruption
			b.is("backup", err, want)
		}
		return err != nil
	}
	interrupt(b.ctx, nil, func() { b.is("a second backup", b.Backup(b.ctx, t.TempDir()), sekali.ErrRejected) })
	for tries, failed := 0, false; !failed; tries++ {
		if tries == 100 {
			t.Fatal("no backup ends with its context")
		}
		ctx, cancel := context.WithCancel(b.ctx)
		failed = interrupt(ctx, context.Canceled, cancel)
		cancel()
	}
	interrupt(b.ctx, nil, func() {})
	var closing sync.WaitGroup
	defer closing.Wait()
	interrupt(b.ctx, sekali.ErrClosed, func() {
		closing.Go(func() { _ = b.Close() }) // the deferred call checks the result
		for !errors.Is(b.Backup(b.ctx, ""), sekali.ErrClosed) {
			runtime.Gosched()
		}
	})
}

func TestABackupWithoutSpaceIsErrFull(t *testing.T) {
	disk := vfs.NewMem()
	b := simulated(t, disk)
	b.topic("t", 1, nil)
	b.put("t", sekali.Record{Value: make([]byte, 500_000)})
	disk.SetCapacity(disk.Used() + 100_000)
	b.is("backup", b.Backup(b.ctx, "/backup"), sekali.ErrFull)
	disk.SetCapacity(1 << 40)
	b.is("close", b.Close(), nil)
}
