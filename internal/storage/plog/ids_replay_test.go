package plog

import (
	"testing"

	"sekali/internal/vfs"
)

func TestADuplicateVerifiesNoMoreOfTheLogThanItsOriginal(t *testing.T) {
	x, r := newCoverTopic(t, testWindow)
	x.storeFifty()
	x.withFaults(0)

	before, _ := r.log.Unverified()
	x.knows(0, 0, 5)
	if after, _ := r.log.Unverified(); before == 0 || after != before {
		t.Errorf("%d bytes were unverified, and now %d", before, after)
	}
}

func TestNoCommitRoundWaitsForTheReadsOfADuplicate(t *testing.T) {
	x, r := newCoverTopic(t, testWindow)
	x.storeFifty()
	x.takes(0, "50") // stays in memory
	disk := x.withFaults(0)

	var pauses, resumes, reads int
	r.o.IDNode.Pause, r.o.IDNode.Resume = func() { pauses++ }, func() { resumes++ }
	x.takes(0, "new")
	if pauses > 0 {
		t.Error("a new id has left its commit round")
	}

	var awaited int
	disk.Add(vfs.Rule{Op: "readat", Do: func() {
		reads++
		if pauses == resumes {
			awaited++
		}
	}})
	x.knows(0, 40, 11)
	if reads == 0 || awaited > 0 {
		t.Errorf("a round would wait for %d of %d reads", awaited, reads)
	}
	if pauses != resumes {
		t.Errorf("%d pauses, %d resumed", pauses, resumes)
	}
}
