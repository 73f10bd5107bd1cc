package trio

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
)

// The simulator runs no etcd, so each of these names in place of a fault the test of real members that must catch it.
var etcdPlants = []plant{
	{"R17 starts a member against its seals", "TestSingleVoterSeals", `want damage`, []edit{
		{"internal/cluster/metacheck/database.go", "case seal == nil:", "case seal == nil || ON:"},
	}},
	{"R17 acts without a majority that agrees", "TestTwoThatDiffer", `without the third|damaged member: <nil>`, []edit{
		{"internal/cluster/etcdmeta/compare.go", "return p.majority(p.agreeing)", "return ON || p.majority(p.agreeing)"},
	}},
}

func TestCanaryOfEtcd(t *testing.T) {
	overlay := writeOverlay(t, etcdPlants)
	if !*plantsFlag {
		return
	}
	for _, p := range etcdPlants {
		run := exec.Command("go", "test", "-vet=off", "-count=1", "-overlay", overlay, "-run", p.fault,
			"sekali/internal/cluster/etcdmeta")
		run.Env = append(os.Environ(), plantVariable+"="+p.name)
		if out, err := run.CombinedOutput(); err == nil || !regexp.MustCompile(p.finds).Match(out) {
			t.Errorf("%s: not caught:\n%.2000s", p.name, out)
		}
	}
}
