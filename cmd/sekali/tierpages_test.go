package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

func TestPagedManifestsAreRestoredAndRebuilt(t *testing.T) {
	slow.Test(t)
	s := newTieredSite(t)
	losePages := func() {
		pages := s.glob("bucket/segments/*/*/*.page")
		if len(pages) == 0 {
			t.Fatal("the bucket has no page")
		}
		for _, name := range pages {
			ok(t, os.Remove(name))
		}
	}
	holds := func(x *tools, want int) {
		if got := strings.Count(x.must("consume", "old", "-e"), "\n"); got != want {
			t.Fatalf("%d records, want %d", got, want)
		}
	}
	x := s.ledger()
	s.append(x, 44, "old")
	x.d.stop(t)
	x = s.serve("data", -1)
	s.backUp("data")
	x.d.stop(t)
	losePages() // the backup has its own
	s.offline(exitOK, "", "restore", s.url, s.in("new"))
	if features, err := store.Features(vfs.OS(), s.in("new")); !slices.Contains(features, feature.TierPages) {
		t.Errorf("0.3.0 would open a directory with the features %v: %v", features, err)
	}
	x = s.serve("new", -1)
	holds(x, 50)
	x.must("tier", "claim", "--execute")
	s.append(x, 40, "old")
	x.d.stop(t)
	s.offline(exitOK, "checked too", "check", "--tier", s.in("new"), s.setURL())
	losePages()
	x = s.serve("new", -1)
	holds(x, 90)
	x.d.stop(t)
}
