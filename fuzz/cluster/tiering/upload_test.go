package tiering

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"sekali/internal/backup"
	"sekali/internal/storage/plog"
)

// smallFiles is an image whose upload creates several folders at once.
type smallFiles struct{}

func (smallFiles) Files(put plog.PutFile) error {
	for i := range 16 {
		if err := put(fmt.Sprintf("in-%d/%d.log", i/6, i), 5, strings.NewReader("hello")); err != nil {
			return err
		}
	}
	return nil
}

// In about one of a hundred such uploads, rclone acknowledges an object that it then serves as empty.
func TestServerServesEveryFinishedBackup(t *testing.T) {
	tr := newTrial(t)
	for i := range 300 {
		at := backup.Location{Bucket: tr.bucket, Prefix: fmt.Sprintf("%d/%d/", i/20, i)}
		_, err := at.Upload(tr.ctx, smallFiles{}, "2026-01-01T00:00:00Z", func(int64) {})
		tr.ok(err)
		source, err := at.Open(tr.ctx)
		tr.ok(err)
		tr.ok(source.Files(tr.ctx, func(string) bool { return true }, func(_ string, content io.Reader) error {
			_, err := io.Copy(io.Discard, content)
			return err
		}))
	}
}
