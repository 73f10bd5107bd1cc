package fsck

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// Short names for the shared fixtures.
const (
	homeDir     = storetest.HomeDir
	homeWall    = storetest.HomeWall
	topicOrders = storetest.TopicOrders
	topicTxn    = storetest.TopicTxn
	topicStamp  = storetest.TopicStamp
	topicTrim   = storetest.TopicTrim
	topicEmpty  = storetest.TopicEmpty
)

var (
	pad     = storetest.Pad
	values  = storetest.Values
	files   = storetest.Files
	sum     = storetest.Sum
	laidOut = storetest.LaidOut
)

// home lets these tests add methods to the shared fixture.
type home struct{ *storetest.Home }

func openHome(fs vfs.FS, edit ...func(*store.Config)) (*home, error) {
	h, err := storetest.OpenHome(fs, edit...)
	return &home{h}, err
}

func mustOpenHome(t testing.TB, fs vfs.FS, edit ...func(*store.Config)) *home {
	t.Helper()
	return &home{storetest.MustOpenHome(t, fs, edit...)}
}

// flush waits until all that was appended is durable, and returns where the logs end.
func (h *home) flush() store.Offsets {
	ends := store.Offsets{}
	for name, topic := range h.Store.Catalog().ByName {
		for i, l := range topic.Partitions {
			if l == nil {
				continue
			}
			end := l.Offsets().End
			if l.Hasten(); h.Wait(l, end) == nil {
				ends[store.Place{Topic: name, Partition: int32(i)}] = end
			}
		}
	}
	return ends
}

// Tick lets seconds pass. Simulated seconds take no time, so each waits for the flushes that a real one would see.
func (h *home) Tick(seconds int) {
	for range seconds {
		h.flush()
		h.Home.Tick(1)
	}
}

// fileMarks lets time pass until the stored durable marks cover every log. No number of ticks ensures that: the syncer
// raises a mark after it has woken those who wait.
func (h *home) fileMarks(t testing.TB) {
	t.Helper()
	ends := h.flush()
	h.Tick(3)
	for pause := time.Millisecond; pause < time.Minute; pause *= 4 {
		marks, err := store.ReadOffsets(h.FS, homeDir, store.MarkFile)
		if err != nil {
			t.Fatal(err)
		}
		if maps.DeleteFunc(ends, func(p store.Place, end int64) bool { return marks[p] >= end }); len(ends) == 0 {
			return
		}
		time.Sleep(pause)
		h.Tick(2)
	}
	t.Fatalf("the durable marks stay below %v", ends)
}

// checkHome runs the check on a directory in memory.
func checkHome(t testing.TB, fs vfs.FS, only ...string) *Report {
	t.Helper()
	rep, err := Check(Options{FS: fs, Dir: homeDir, Config: settings.Defaults(), Only: only})
	if err != nil {
		t.Fatalf("check could not run: %v", err)
	}
	return rep
}

// said is the report as a user reads it.
func said(rep *Report) string {
	var b strings.Builder
	_ = rep.Print(&b)
	return b.String()
}

// all lists the findings about the directory and all partitions.
func all(rep *Report) []Finding {
	out := slices.Clone(rep.Findings)
	for _, p := range rep.Partitions {
		out = append(out, p.Findings...)
	}
	return out
}

// damages lists the findings that are damage.
func damages(rep *Report) []Finding {
	return slices.DeleteFunc(all(rep), func(f Finding) bool { return f.Level != levelDamage })
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
