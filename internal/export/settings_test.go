package export

import (
	"reflect"
	"testing"

	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// An export names the settings without which Kafka would keep less, or otherwise, than the source does.
func TestMissingSettings(t *testing.T) {
	src := &source{node: 1, servers: map[string]map[string]string{
		"": {"log.retention.ms": "5", "num.partitions": "3", "log.segment.bytes": "2000000"}, "1": {"log.retention.ms": "-1"},
	}, topics: []store.TopicInfo{
		{Name: "lacks", Set: map[string]string{"compression.type": "lz4", "cleanup.policy": "compact, delete"}},
		{Name: "has", Set: map[string]string{"retention.ms": "9", "sekali.dedup.window.ms": "1000"}},
		{Name: "not-exported"},
	}}
	m := vfs.NewMem()
	kt.Log(t, m, "/kafka", "00000000000000000000.log", 0, kt.Set("has", "retention.ms", "9"),
		kt.Set("lacks", "compression.type", "lz4"))
	got := missingSettings(src, &target{fs: m, dir: "/kafka"}, []planned{{topic: "lacks"}, {topic: "has"}})
	want := map[string]map[string]string{"lacks": {"retention.ms": "-1", "cleanup.policy": "compact, delete"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("missing %v, want %v", got, want)
	}
	const flags = " --config cleanup.policy=compact,delete --config compression.type=lz4 --config retention.ms=-1"
	if got := configFlags(src.settingsOf(src.topics[0])); got != flags {
		t.Errorf("flags %q", got)
	}
}

func TestExportNamesTheRecordedRetention(t *testing.T) {
	policy := `{"log.retention.ms":"-1","log.retention.bytes":"5","log.cleanup.policy":"compact"}`
	state := (&meta.State{}).With(meta.Change{Rev: 1, Ops: []meta.Op{{Key: "policy", Value: []byte(policy)}}})
	src := &source{recorded: recordedDefaults(state)}
	const flags = " --config cleanup.policy=compact --config retention.ms=-1"
	if got := configFlags(src.settingsOf(store.TopicInfo{})); got != flags {
		t.Errorf("flags %q", got)
	}
}
