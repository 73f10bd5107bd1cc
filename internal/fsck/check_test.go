package fsck

import (
	"testing"

	"sekali/internal/vfs"
)

// TestCheckClean: a directory that was closed in order is clean, checking it changes nothing, and so is one that was
// started and closed again.
func TestCheckClean(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	ok(t, h.Furnish())
	h.MustClose(t)
	for range 2 {
		before := sum(files(t, m, homeDir))
		rep := checkHome(t, m)
		if rep.Damage > 0 || !rep.CleanStop || rep.TailBytes > 0 {
			t.Fatalf("%+v\n%s", rep, said(rep))
		}
		if sum(files(t, m, homeDir)) != before {
			t.Fatal("the check has changed something")
		}
		mustOpenHome(t, m).MustClose(t)
	}
}
