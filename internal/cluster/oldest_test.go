package cluster

import (
	"testing"
	"time"
)

func TestRegistrationWithoutAWaitIsNotAwaitedForEver(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 3)
	f.converge()
	for _, id := range []int32{1, 2, 3} {
		r := f.record("old")
		r.ResumeMs = 1000
		if id == 3 {
			r.GivesUp, r.ResumeMs = "", 0 // as 0.3.0 registers
		}
		f.must(register(f.v, id, r, false))
	}
	f.up(1)
	f.up(2)

	equal(t, "wait", f.v.ResumeAfter(f.p()), time.Second)
}
