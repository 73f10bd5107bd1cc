package spare

import (
	"errors"
	"testing"

	"sekali/internal/share"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// A deletion goes on only if its strays were stored before the election of another coordinator.
func TestStraysThatFollowAnElectionFailTheDeletion(t *testing.T) {
	strays := share.Forgotten{Span: share.Span{First: 3, Last: 5, Count: 1}}
	for elected, want := range map[bool]error{false: nil, true: errDeposed} {
		h := storetest.MustOpenHome(t, vfs.NewMem())
		var r Records
		r.Coordinates = func(group string) bool { return !elected || r.Strays(group, "jobs") != strays }
		if err := r.Attach(h.Meta, h.Store, h.Clock, false, func() bool { return false }); err != nil {
			t.Fatal(err)
		}
		if err := r.KeepStrays("workers", "jobs", strays); !errors.Is(err, want) {
			t.Errorf("with an election %v: got %v, want %v", elected, err, want)
		}
		h.MustClose(t)
	}
}
