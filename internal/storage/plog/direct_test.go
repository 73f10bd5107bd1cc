package plog

import (
	"strings"
	"testing"

	"sekali/internal/vfs"
)

// A leader keeps what nobody has read in the page cache, for a consumer that starts late. A follower seldom gets one.
func TestOnlyAFollowerWritesDirectlyWithoutAReader(t *testing.T) {
	const batches = 6
	value := strings.Repeat("x", 600<<10)

	watch := func(r *rig) *vfs.Active {
		r.close()
		in := vfs.Inject(r.mem)
		r.fs = in
		r.open(true)
		return in.Add(vfs.Rule{Op: "writedirect", Match: "*.log"})
	}
	asInADaemon := func(o *Options) {
		o.Config.SegmentBytes = 8 << 20
		o.Void = func(*Log) error { return nil }
	}
	leader, follower := newRig(t, replicated, asInADaemon), newRig(t, replicated, asInADaemon)
	ofLeader, ofFollower := watch(leader), watch(follower)
	leader.lead(1)
	succeeds(t, follower.log.Follow(1))

	for range batches {
		v := values(-1, -1, -1, 0, value)
		leader.put(v)
		leader.commitAll()
	}
	stored, err := vfs.ReadFile(leader.mem, testDir+"/00000000000000000000.log")
	succeeds(t, err)
	size := len(values(-1, -1, -1, 0, value))
	for i := range batches {
		succeeds(t, follower.log.Replicate(1, stored[i*size:(i+1)*size]))
		succeeds(t, follower.sync())
	}

	if ofLeader.Hits() != 0 || ofFollower.Hits() == 0 {
		t.Errorf("%d direct writes on the leader, and %d on the follower", ofLeader.Hits(), ofFollower.Hits())
	}

	follower.crash(vfs.CrashPlan{})
	follower.open(false)
	follower.lead(2)
	follower.commitAll()
	if got := len(follower.stored()); got != batches {
		t.Errorf("the follower has %d of %d records after a power cut", got, batches)
	}
}
