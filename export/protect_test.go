package export

import (
	"maps"
	"testing"

	"sekali/store"
)

func TestKafkaIsNotToldOfAProtection(t *testing.T) {
	topic := store.TopicInfo{Set: map[string]string{"sekali.protected": "true", "retention.ms": "-1"}}
	if got := new(source).settingsOf(topic); !maps.Equal(got, map[string]string{"retention.ms": "-1"}) {
		t.Errorf("Kafka would get %v", got)
	}
}
