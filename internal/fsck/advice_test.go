package fsck

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

func TestNoSegmentOfACompactedTopicIsToBeRestored(t *testing.T) {
	for policy, want := range map[string]bool{"delete": true, "compact": false} {
		m := vfs.NewMem()
		h := mustOpenHome(t, m)
		ok(t, errors.Join(h.Create("table", 1, map[string]string{"cleanup.policy": policy}), h.fillTable(0)))
		h.MustClose(t)

		const dir, name = homeDir + "/table-0", "00000000000000000000.log"
		content, err := vfs.ReadFile(m, dir+"/"+name)
		ok(t, err)
		content[70] ^= 1
		ok(t, vfs.WriteFileAtomic(m, dir, name, content))

		found := fmt.Sprintf("%+v", damages(checkHome(t, m)))
		if strings.Contains(found, restoreFile) != want || !strings.Contains(found, "sekali check --repair") {
			t.Errorf("with the policy %s, the check says %s", policy, found)
		}
	}
}
