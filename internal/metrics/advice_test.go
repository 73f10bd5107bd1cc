package metrics

import (
	"strings"
	"testing"

	"sekali/internal/storage/store"
	"sekali/segment"
)

func TestAdviceOnDamageCanBePasted(t *testing.T) {
	e := events{tp: store.TP{Topic: "-t", Partition: 1}}
	help := e.damageHelp(&segment.DamageError{Path: "/my data/-t-1/0.log"})

	for _, want := range []string{"sekali check --repair '/my data';", " --topic=-t:1 "} {
		if !strings.Contains(help, want) {
			t.Errorf("%q lacks %q", help, want)
		}
	}
}
