package store

import "testing"

func TestDefaultsWithoutCompactionReachEveryTopic(t *testing.T) {
	s := &Store{
		defaults: TopicConfig{}.WithoutCompaction(), records: map[string]record{"imported": {Imported: true}},
		sets: map[string]map[string]string{"own": {"cleanup.policy": "compact"}, "imported": {
			"cleanup.policy": "compact", "min.compaction.lag.ms": "0", "delete.retention.ms": "0",
		}},
	}
	for name := range s.sets {
		if c := s.configOf(name); !c.Compact || !c.compactionHeld {
			t.Errorf("%s: compact %v, held %v", name, c.Compact, c.compactionHeld)
		}
	}
}
