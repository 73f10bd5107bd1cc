package tierbackup

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/meta"
)

type oneFile struct{}

func (oneFile) Size() int64                  { return 1 }
func (oneFile) Files(put plog.PutFile) error { return putBytes(put, "file", []byte("x")) }
func (oneFile) Metadata() *meta.State        { return &meta.State{} }
func (oneFile) Close()                       {}

func TestSchedule(t *testing.T) {
	var claimErr error
	var takeover int64
	clk, generation, yes := clock.NewSim(1800000005000), int64(9), func() bool { return true }
	c := Config{Bucket: blob.NewDir(vfs.NewMem(), "/b"), Interval: time.Second, Clock: clk, InCharge: yes, Claimed: yes,
		Log:        slog.New(slog.DiscardHandler),
		Image:      func(context.Context, bool) (Image, error) { return oneFile{}, nil },
		Takeover:   func() int64 { return takeover },
		Generation: func(context.Context) (int64, error) { return generation, claimErr }}
	s := New(c)
	newest := func(want string) {
		t.Helper()
		err := s.tend(t.Context())
		at, _ := Find(t.Context(), c.Bucket, "")
		if got := s.Status(); !errors.Is(err, claimErr) || got.Name != want || (got.Error == "") != (err == nil) ||
			at.Prefix != "backups/"+want+"/" {
			t.Fatalf("want %s: %+v, %s, %v", want, got, at, err)
		}
	}
	newest("9-1800000005000")
	clk.Advance(time.Second / 2)
	newest("9-1800000005000")
	clk.Advance(time.Second / 2)
	claimErr = errors.New("the bucket is down")
	newest("9-1800000005000")
	claimErr = nil
	newest("9-1800000006000")

	generation = 10 // a restart
	s = New(c)
	newest("9-1800000006000")

	c.Clock, takeover = clock.NewSim(1800000005900), 10 // a new owner, whose clock is behind
	s = New(c)
	newest("10-1800000005900")

	for _, empty := range []string{"backups/11-1800000000001/unfinished", "backups/11-1800000000002/sekali.backup"} {
		if err := blob.PutBytes(t.Context(), c.Bucket, empty, nil); err != nil {
			t.Fatal(err)
		}
	}
	c.Interval, generation = -1, 11
	s = New(c)
	newest("10-1800000005900")
}
