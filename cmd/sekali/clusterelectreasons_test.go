package main

import (
	"strings"
	"testing"

	"sekali/internal/protect"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestFailedElectionsSayWhy(t *testing.T) {
	results := kadm.ElectLeadersResults{"t": {
		0: {Topic: "t", Partition: 0, Err: kerr.PolicyViolation, ErrMessage: protect.Election("t").Error()},
		1: {Topic: "t", Partition: 1, Err: kerr.PreferredLeaderNotAvailable},
	}}
	var out strings.Builder
	err := printElections(&out, neededElections(results))

	for _, want := range []string{"topic t is protected", "topic alter t --set sekali.protected=false", "demoted"} {
		if err == nil || !strings.Contains(out.String(), want) {
			t.Errorf("no %q in %s (%v)", want, &out, err)
		}
	}
}
