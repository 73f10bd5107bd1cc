package sekali_test

import (
	"log/slog"
	"net"
	"testing"

	"sekali"
	"sekali/internal/base/retention"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// Running time uses up the grace of ids and offsets, and no client can use a node that fails to start.
func TestFailingStartsAddUpToNoRunningTime(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()

	dir := t.TempDir()
	o := sekali.Options{
		Settings: map[string]string{"listeners": "PLAINTEXT://" + taken.Addr().String()},
		Log:      slog.New(slog.DiscardHandler),
	}
	for range 3 {
		if db, err := sekali.Open(t.Context(), dir, o); err == nil {
			t.Fatal("Open has listened on a port that is taken; Close:", db.Close())
		}
	}

	keeper, err := retention.OpenTimekeeper(clock.Real(), vfs.OS(), dir, func() int64 { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	if h, _ := keeper.Calm().History(); len(h.Starts) > 1 {
		t.Errorf("the runs of %d starts add up, want at most that of the last", len(h.Starts))
	}
}
