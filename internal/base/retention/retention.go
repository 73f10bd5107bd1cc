// Package retention decides whether something may expire: which policy is in force when the settings of nodes change
// or differ, and how much time has really passed. The parts that delete or forget ask it.
package retention

import "strings"

// KafkaDefaultMs is the built-in retention.ms of Apache Kafka, and of sekali up to 0.8.0: seven days.
const KafkaDefaultMs = "604800000"

// Concerns reports whether a topic or broker setting has a say in when records are deleted or compacted. It goes by the
// words of the name, so that it also covers the settings of other versions and distributions of Kafka.
func Concerns(setting string) bool {
	for _, word := range []string{"retention", "cleanup.policy", "compaction"} {
		if strings.Contains(setting, word) {
			return true
		}
	}
	return false
}

// KeepAll returns the settings under which a topic accepts any record and loses none, whatever the defaults are.
func KeepAll() map[string]string {
	return map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
}
