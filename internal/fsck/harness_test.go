package fsck

import (
	"slices"
	"strings"
	"testing"

	"sekali/broker"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
	"sekali/store"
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

// checkHome runs the check on a directory in memory.
func checkHome(t testing.TB, fs vfs.FS, only ...string) *Report {
	t.Helper()
	rep, err := Check(Options{FS: fs, Dir: homeDir, Config: broker.Defaults(), Only: only})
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
