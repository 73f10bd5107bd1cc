package audit

import (
	"log/slog"
	"sync/atomic"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/testkit"
	"sekali/internal/vfs"
)

// syncedFile counts the lines that a power cut would leave.
type syncedFile struct {
	vfs.LineFile
	written, synced atomic.Int64
}

func (f *syncedFile) WriteLine(line []byte) error {
	f.written.Add(1)
	return f.LineFile.WriteLine(line)
}

func (f *syncedFile) Sync() error {
	f.synced.Store(f.written.Load())
	return f.LineFile.Sync()
}

func TestALineIsSyncedWithoutDelay(t *testing.T) {
	file := &syncedFile{}
	file.Path = tempPath(t)
	l, err := Open(Config{To: file, Clock: clock.NewSim(0), Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	defer l.Close()

	for lines := int64(2); lines < 5; lines++ { // the first is that of the start
		l.Record(Event{Kind: Change, Actor: alice, Name: "t", Outcome: Success})
		testkit.Eventually(t, "a sync while the clock stands still", func() bool { return file.synced.Load() == lines })
	}
}

// stuckFile takes no line until it is released.
type stuckFile struct {
	vfs.LineFile
	released chan struct{}
}

func (f *stuckFile) WriteLine(line []byte) error {
	<-f.released
	return f.LineFile.WriteLine(line)
}

func TestFlushWaitsForTheSync(t *testing.T) {
	file := &syncedFile{}
	file.Path = tempPath(t)
	l, err := Open(Config{To: file, Clock: clock.NewSim(0), Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	defer l.Close()

	for lines := int64(2); lines < 5; lines++ {
		l.Record(Event{Kind: Change, Actor: alice, Name: "t", Outcome: Success})
		if l.Flush(); file.synced.Load() != lines {
			t.Fatalf("%d lines are synced, want %d", file.synced.Load(), lines)
		}
	}
}

func TestFlushDoesNotWaitForAStalledLog(t *testing.T) {
	file, clk := &stuckFile{released: make(chan struct{})}, clock.NewSim(0)
	file.Path = tempPath(t)
	l, err := Open(Config{To: file, Clock: clk, Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	defer l.Close()
	defer close(file.released)

	clk.Advance(waitMax)
	l.Record(Event{Kind: Change, Actor: alice, Name: "t", Outcome: Success})
	l.Flush() // the clock stands still, so a wait would never end
}
