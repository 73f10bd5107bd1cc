package trio

import (
	"regexp"
	"testing"
)

// The simulator runs no etcd, so each of these names in place of a fault the test of real members that must catch it.
var etcdPlants = []plantedBug{
	{"R17 starts a member against its seals", "TestSingleVoterSeals", `want damage`, []edit{
		{"internal/cluster/metacheck/database.go", "case seal == nil:", "case seal == nil || ON:"},
	}},
	{"R17 acts without a majority that agrees", "TestTwoThatDiffer", `without the third|damaged member: <nil>`, []edit{
		{"internal/cluster/etcdmeta/compare.go", "return p.majority(p.agreeing)", "return ON || p.majority(p.agreeing)"},
	}},
	{"R17 lets raft hear another history", "TestTwoHistoriesDoNotMix", `the gate is open`, []edit{
		{"internal/cluster/etcdmeta/handshake.go", "g.turn(member, differ)", "g.turn(member, differ && !ON)"},
	}},
}

func TestCanaryOfEtcd(t *testing.T) {
	overlay := overlayOf(t, etcdPlants)
	if !*plantsFlag {
		return
	}
	binary := overlay.BuildIn(t, "../../../internal/cluster/etcdmeta")
	for _, p := range etcdPlants {
		out, err := binary.Run(t, p.name, "-test.timeout=10m", "-test.run="+p.fault)
		if err == nil || !regexp.MustCompile(p.finds).MatchString(out) {
			t.Errorf("%s: not caught:\n%.2000s", p.name, out)
		}
	}
}
