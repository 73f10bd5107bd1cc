package main

import (
	"slices"
	"strings"
	"testing"
)

func TestGroupSettingsCommands(t *testing.T) {
	x := withDaemon(t)
	const session = "consumer.session.timeout.ms"
	x.must("group", "alter", "slow", "--set", session+"=1m")
	all := read[[]groupSetting](x, "group", "settings")
	want := groupSetting{Group: "slow", Name: session, Value: "60000", Source: "group"}
	if len(all) != 3 || !slices.Contains(all, want) {
		t.Errorf("%+v", all)
	}
	x.must("group", "alter", "slow", "--unset", session)
	if all := read[[]groupSetting](x, "group", "settings"); len(all) != 0 {
		t.Errorf("after --unset: %+v", all)
	}
	if out := strings.Join(strings.Fields(x.must("group", "settings", "slow")), " "); !strings.Contains(out,
		"slow "+session+" 45000 broker") {
		t.Errorf("%s", out)
	}
}
