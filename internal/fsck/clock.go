package fsck

import "sekali/internal/retention"

// clockFile verifies the history of the clock. A directory of an earlier release has none.
func (k *checker) clockFile() error {
	b, found, err := k.read(retention.ClockFile)
	if err != nil || !found {
		return err
	}
	if err := retention.CheckClockFile(b); err != nil {
		k.note(retention.ClockFile, ruleFormat, err.Error(), "the next start writes it anew")
	}
	return nil
}
