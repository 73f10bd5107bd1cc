package cluster

import "testing"

func TestARiskyDefaultNeedsEveryNode(t *testing.T) {
	const (
		risky = `{"unclean.leader.election.enable":"true","min.insync.replicas":"1"}`
		usual = `{"unclean.leader.election.enable":"false","min.insync.replicas":"0"}`
	)
	f := newFixture(t)
	f.policy.defaults = settings{minISR: 1, unclean: "true"}
	for id, stated := range []string{risky, risky, usual} {
		f.set(nodeKey(SettingsPrefix, int32(id+1)), stated)
	}
	equal(t, "a topic's own floor", f.policy.settingsOf(f.v, settings{minISR: 1}).floor(3), 1)
	f.create("t", 1, 3)
	f.converge()
	equal(t, "the floor", f.p().Floor, 2)
	f.must(f.propose(1, 2))
	f.down(1, 2)
	f.converge()
	equal(t, "the leader while one node disagrees", f.p().Leader, NoNode)
	f.set(nodeKey(SettingsPrefix, 3), risky)
	f.converge()
	equal(t, "the leader once all agree", f.p().Leader, 3)
	equal(t, "the floor once all agree", f.p().Floor, 1)
}

func TestAFloorKeepsUncleanElectionsOff(t *testing.T) {
	for floor, want := range map[string]string{"false": "false", "true": "true"} {
		own := parseSettings(map[string]string{"sekali.floor.unclean.leader.election.enable": floor})
		equal(t, "under a default of true", own.over(settings{unclean: "true"}).unclean, want)
		equal(t, "under a default of false", own.over(settings{unclean: "false"}).unclean, "false")
	}
}
