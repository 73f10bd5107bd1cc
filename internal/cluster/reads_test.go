package cluster

import "testing"

func TestRenewalChangesTheLeaderIfItCan(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 3)
	f.down(3)
	wantErr(t, "renewal", f.resign(1, Renew), nil)
	equal(t, "with a successor", describe(f.p()), "leader 2 epoch 2 isr [1 2]")
	f.down(1)
	wantErr(t, "renewal", f.resign(2, Renew), nil)
	equal(t, "without one", describe(f.p()), "leader 2 epoch 3 isr [1 2]")
}
