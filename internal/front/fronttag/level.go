package fronttag

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/feature"
)

// The clients of 0.5.0 and earlier read only the first two of these tags, and its nodes send only those.
const (
	delaysTag     = 1010
	queueRulesTag = 1011
	levelTag      = 1013
)

var (
	delaysLevel     = feature.Named(feature.QueueDelays).Level
	queueRulesLevel = feature.Named(feature.QueueRules).Level
	trialsLevel     = feature.Named(feature.QueueTrials).Level
)

// AttachLevel tells, beside a Topic, the feature level in force.
func AttachLevel(tags *kmsg.Tags, level int) {
	tags.Set(levelTag, be.AppendUint16(nil, uint16(level)))

	if level >= delaysLevel {
		tags.Set(delaysTag, []byte{1})
	}
	if level >= queueRulesLevel {
		tags.Set(queueRulesTag, []byte{1})
	}
}

// LevelOf reads those tags. It returns 0 for a node of an earlier release that is below level 5.
func LevelOf(tags *kmsg.Tags) int {
	if b, _ := findNumber(tags, levelTag); len(b) == 2 {
		return int(be.Uint16(b))
	}
	if _, ok := findNumber(tags, queueRulesTag); ok {
		return queueRulesLevel
	}
	if _, ok := findNumber(tags, delaysTag); ok {
		return delaysLevel
	}
	return 0
}

// AwaitsLevel reports whether the node is of a new cluster that has no feature level yet.
func AwaitsLevel(tags *kmsg.Tags) bool {
	_, told := findNumber(tags, levelTag)
	return told && LevelOf(tags) == 0
}

// Delays reports whether, by LevelOf, queues obey the time that a record names.
func Delays(tags *kmsg.Tags) bool { return LevelOf(tags) >= delaysLevel }

// QueueRules reports whether, by LevelOf, queues take the settings of feature.QueueRules.
func QueueRules(tags *kmsg.Tags) bool { return LevelOf(tags) >= queueRulesLevel }

// Trials reports whether, by LevelOf, a queue takes the claim of a marked TxnOffsetCommit for a trial.
func Trials(tags *kmsg.Tags) bool { return LevelOf(tags) >= trialsLevel }
