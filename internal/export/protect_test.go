package export

import (
	"maps"
	"testing"

	"sekali/internal/storage/store"
)

func TestKafkaIsNotToldOfAProtection(t *testing.T) {
	topic := store.TopicInfo{Set: map[string]string{"sekali.protected": "true", "retention.ms": "-1"}}
	if got := new(source).settingsOf(topic); !maps.Equal(got, map[string]string{"retention.ms": "-1"}) {
		t.Errorf("Kafka would get %v", got)
	}
}

func TestKafkaIsToldOfTheFloors(t *testing.T) {
	src := source{recorded: map[string]string{"retention.ms": "-1", "delete.retention.ms": "1"}}
	topic := store.TopicInfo{Set: map[string]string{"retention.bytes": "7"},
		Floors: map[string]string{"retention.ms": "5", "delete.retention.ms": "6", "retention.bytes": "-1"}}

	want := map[string]string{"retention.ms": "-1", "delete.retention.ms": "6", "retention.bytes": "7"}
	if got := src.settingsOf(topic); !maps.Equal(got, want) {
		t.Errorf("Kafka would get %v", got)
	}
}
