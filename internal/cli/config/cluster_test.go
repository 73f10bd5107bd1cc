package config

import "testing"

func TestReplicationSettingsCountOnACluster(t *testing.T) {
	const factor = "default.replication.factor"
	nodes := Layer{Source: "flags", Values: map[string]string{"sekali.cluster.nodes": "a,b,c"}}
	file := func(value string) Layer { return Layer{Source: "file", Values: map[string]string{factor: value}} }
	if c, err := apply(file("2"), nodes); err != nil || len(c.Warnings) != 0 || c.Get(factor) != "2" {
		t.Errorf("on a cluster: %+v, %v", c, err)
	}
	if _, err := apply(file("two"), nodes); err == nil {
		t.Error("a cluster node ignores a malformed factor")
	}
	if c, err := apply(file("two")); err != nil || len(c.Warnings) != 1 {
		t.Errorf("on a single node: %+v, %v", c, err)
	}
}
