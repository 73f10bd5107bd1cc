package fsck

import "testing"

// TestNotesHideNoDamage: however many notes a partition has, what is damaged is listed.
func TestNotesHideNoDamage(t *testing.T) {
	var f findings
	for range 2 * findingsMax {
		f.add(Finding{Level: levelNote, What: "a leftover"})
	}
	f.add(Finding{Level: levelDamage, What: "a hole"})
	if last := f.list[len(f.list)-1]; last.What != "a hole" || f.damage != 1 || f.notes != 2*findingsMax {
		t.Errorf("listed last: %+v; %d damage, %d notes", last, f.damage, f.notes)
	}
	if len(f.list) != findingsMax+1 {
		t.Errorf("%d findings are listed", len(f.list))
	}
}
