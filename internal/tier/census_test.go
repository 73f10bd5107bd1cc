package tier

import (
	"fmt"
	"testing"

	"sekali/internal/blob"
)

func TestEmptyManifestsPushOutNoBackup(t *testing.T) {
	var c census
	for i, size := range []int64{90, 90, 90, 0, 0} {
		c.listed = append(c.listed, blob.Object{Name: fmt.Sprintf("backups/7-%d/sekali.backup", i+1), Size: size})
	}
	if got, want := fmt.Sprint(c.keptBackups()), "[7-2 7-3 7-5]"; got != want {
		t.Errorf("kept %s, want %s", got, want)
	}
}
