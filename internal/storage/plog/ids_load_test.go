package plog

import (
	"testing"
	"time"

	"sekali/internal/storage/idmap"
)

func TestARebuiltTableEvictsNoID(t *testing.T) {
	x := newIDTopic(t, 1)
	r := x.parts[0]
	x.send(0, 1, 0, series(0, 1000)...)
	r.close()
	r.loseIDFiles()
	succeeds(t, r.mem.SetChanged(testDir+"/"+logName(0), testWall))
	r.clk.Advance(testWindow / 2)
	r.open(true)
	for range 2 { // from the log, then from the new files
		x.show()
		x.rejects(ErrIDsFull, 0, -1, 0, "new")
		responded(t, x.send(0, 1, 0, "0"), 0, "0:0@0")
		r.close()
		r.open(true)
	}
	x.show()
	larger := r.o.Config
	larger.IDs.MaxIDs++
	r.log.Configure(larger)
	x.send(0, 1, 0, "new")
	x.rejects(ErrIDsFull, 0, 1, 0, "newer")
	x.pass(testWindow/2 + time.Minute) // the window counts from the last write, not from the rebuild
	x.send(0, 1, 0, "newer")
}

func TestAFollowerThatLearnsOfTheWindowLateEvictsOnlyEarlierIDs(t *testing.T) {
	off := idsWith(func(c *idmap.Config) { c.WindowMs, c.MaxIDs = 0, 2 })
	x, y := newIDTopic(t, 1, replicated, off), newIDTopic(t, 1, replicated, off)
	leader, follower := x.parts[0], y.parts[0]
	x.leadAll(1)
	x.send(0, 1, 0, "before")
	follower.copyFrom(leader, true)
	follower.copyFrom(leader, true)
	on := leader.o.Config
	on.IDs.WindowMs = testWindow.Milliseconds()
	leader.log.Configure(on)
	x.send(0, 1, 0, "after")
	follower.copyFrom(leader, true)
	follower.log.Configure(on)
	y.leadAll(2)
	y.send(0, 2, 0, "a")
	y.rejects(ErrIDsFull, 0, 2, 0, "b")
}
