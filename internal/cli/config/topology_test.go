package config

import (
	"strings"
	"testing"
)

func FuzzTopology(f *testing.F) {
	for _, list := range []string{"1@a:1,2@[::1]:2, 0@c:3,", "1@a:1,1@b:1", "@,@", ",", "2147483648@a:1", "a:1,b"} {
		f.Add(list, true)
		f.Add(list, false)
	}
	f.Fuzz(func(t *testing.T, list string, static bool) {
		name := bootstrapSetting
		if static {
			name = VotersSetting
		}
		c, err := Resolve(Layer{Source: "file", Values: map[string]string{name: list, "node.id": "1"}})
		if err != nil {
			return
		}
		got := c.Topology()
		if got.Position > len(got.Peers) || got.Doubt == nil && got.Position == 0 ||
			len(splitList(c.Get(name))) > 1 && len(got.Signs) == 0 {
			t.Errorf("%+v", got)
		}
	})
}

func TestListenersFollowWhatAnImageAdvertises(t *testing.T) {
	for _, c := range []struct{ variable, file, want string }{
		{"KAFKA_ADVERTISED_LISTENERS=A://a:1,B://[::1]:2", "", "A://0.0.0.0:1,B://0.0.0.0:2"},
		{"KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://a:1", "", "PLAINTEXT://:9092"},
		{"KAFKA_ADVERTISED_LISTENERS=A://a:1", "A://127.0.0.1:3", "A://127.0.0.1:3"},
		{"KAFKA_NUM_PARTITIONS=2", "", "PLAINTEXT://127.0.0.1:9092"},
	} {
		var file Layer
		if c.file != "" {
			file.Values = map[string]string{"listeners": c.file}
		}
		got, err := Resolve(file, KafkaEnv([]string{c.variable}))
		if err != nil || got.Get("listeners") != c.want {
			t.Errorf("%s: %+v, %v", c.variable, got, err)
		}
	}
}

func TestUnusedVolumeOfAnImageIsNamed(t *testing.T) {
	for variable, want := range map[string]int{"KAFKA_NODE_ID=1": 1, "KAFKA_LOG_DIRS=/d": 0} {
		layers := []Layer{KafkaEnv([]string{variable})}
		if followImages(layers, []string{t.TempDir()}); len(layers[0].Warnings) != want {
			t.Errorf("%s: %q", variable, layers[0].Warnings)
		}
	}
}

func TestIdleAndRiskySettingsAreNamed(t *testing.T) {
	const idle = "without"
	for setting, want := range map[string][2]string{ // on a single node, and on a cluster
		"log.preallocate=true":                {idle, idle},
		"log.preallocate=false":               {},
		"log.flush.interval.ms=5":             {idle, idle},
		"sekali.replica.stall.ms=5":           {idle, ""},
		"unclean.leader.election.enable=TRUE": {idle, "lacks acknowledged records"},
		"min.insync.replicas=1":               {"", "on one copy"},
		"default.replication.factor=1":        {idle, "one copy"},
	} {
		name, value, _ := strings.Cut(setting, "=")
		for i, nodes := range []string{"", "a,b,c"} {
			c, err := Resolve(Layer{Source: "file", Values: map[string]string{name: value, "sekali.cluster.nodes": nodes}})
			if err != nil {
				t.Fatal(err)
			}
			got := strings.Join(c.Warnings, "\n")
			if strings.Contains(got, name) != (want[i] != "") || !strings.Contains(got, want[i]) || len(c.Warnings) > 1 {
				t.Errorf("%s with nodes %q: %q, want %q", setting, nodes, got, want[i])
			}
		}
	}
}
