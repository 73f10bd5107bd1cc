package fsck

import (
	"path"

	"sekali/internal/base/retention"
	"sekali/internal/vfs"
)

// clockFile verifies the history of the clock. A directory of an earlier release has none.
func (k *checker) clockFile() error {
	b, found, err := k.read(retention.ClockFile)
	if err != nil || !found {
		return err
	}

	if err := retention.CheckClockFile(b); err != nil {
		k.damage(retention.ClockFile, 0, ruleFormat, err.Error(), "the next start writes it anew")
		k.mend("remove "+retention.ClockFile+": the next start writes it anew", func(fs vfs.FS, dir string) error {
			return vfs.IgnoreMissing(fs.Remove(path.Join(dir, retention.ClockFile)))
		})
	}
	return nil
}
