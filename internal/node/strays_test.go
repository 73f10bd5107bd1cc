package node

import (
	"strings"
	"testing"

	"sekali/internal/storage/kept"
)

func TestUndecidedRecordsAreNotToBeSentAgain(t *testing.T) {
	for _, undecided := range []bool{false, true} {
		f := overridden(kept.Records{First: 2, Last: 4, Committed: 5, Cause: "an election", Undecided: undecided})
		if strings.Contains(f.Help, "send again") == undecided || strings.Contains(f.Text, "committed") == undecided ||
			strings.Contains(f.Help, "compare") != undecided {
			t.Errorf("%+v", f)
		}
	}
}
