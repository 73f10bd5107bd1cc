package backup_test

import (
	"io"
	"strings"
	"testing"

	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// A backup is refused for lack of room by the size of its image, and runs may be as large as the log.
func TestTheSizeOfAnImageCountsRuns(t *testing.T) {
	h := storetest.MustOpenHome(t, vfs.NewMem(), storetest.TinyIDTables)
	defer h.MustClose(t)
	h.FillRuns(t)

	image, err := h.Store.Image()
	if err != nil {
		t.Fatal(err)
	}
	defer image.Close()

	large := int64(0)
	err = image.Files(func(name string, size int64, content io.Reader) error {
		if strings.HasSuffix(name, ".log") || strings.Contains(name, ".run.") {
			large += size
		}
		_, err := io.Copy(io.Discard, content)
		return err
	})
	if err != nil || image.Size() != large {
		t.Errorf("the image has the size %d, its segments and runs %d: %v", image.Size(), large, err)
	}
}
