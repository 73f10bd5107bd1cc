package main

import (
	"strings"
	"testing"
)

func TestExportPrintsALongListOfSettingsWhole(t *testing.T) {
	var out strings.Builder
	long := strings.Repeat("x", 2000)
	warnMissingSettings(&out, map[string]map[string]string{
		"t": {"a": long, "cleanup.policy": "compact, delete", "retention.ms": "-1"},
	})
	wantParts(t, out.String(), "t: a="+long+",cleanup.policy=[compact,delete],retention.ms=-1\n")
}
