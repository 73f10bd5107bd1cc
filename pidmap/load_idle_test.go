package pidmap

import (
	"testing"
	"time"
)

// Rejections may have kept the mark of a loss alive after its snapshot was written.
func TestTheMarkOfALossDoesNotAgeInAFile(t *testing.T) {
	m := New(Options{ExpireAfter: time.Hour})
	m.MarkLost(7, 0)
	m.Begin(0, 0)
	var c Copy
	m.Copy(&c)
	m.Finish()

	if err := m.Load(SnapshotFile(c.Append(nil, nil)), 0, 2*time.Hour); err != nil || m.LostBelow() != 7 {
		t.Errorf("lost below %d: %v", m.LostBelow(), err)
	}
}
