package share

import (
	"encoding/hex"
	"slices"
	"strings"

	"sekali/internal/feature"
)

// DeadTopicSetting names a queue's dead-letter topic.
const DeadTopicSetting = feature.DeadTopicSetting

// Two lists, with commas between their entries, lead to the copies of a queue's open letters, which may be the last
// ones (Q11). They are settings so that every node, a backup and a mirror's target have them.
const (
	// FormerDeadTopicsSetting lists earlier dead-letter topics. The node adds to it in the write that names another
	// topic, or none.
	FormerDeadTopicsSetting = feature.FormerDeadTopicsSetting

	// FormerIDsSetting lists entries of FormerID. A letter names its topic by id, and a mirror's copy has a new one, so a
	// takeover adds to it.
	FormerIDsSetting = feature.FormerIDsSetting
)

// FormerSettings are those lists. They shrink only when a request gives them a shorter value.
var FormerSettings = []string{FormerDeadTopicsSetting, FormerIDsSetting}

// Entries returns those of some lists, each once. Any list may be empty.
func Entries(lists ...string) (all []string) {
	for entry := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		entry = strings.TrimSpace(entry)
		if entry != "" && !slices.Contains(all, entry) {
			all = append(all, entry)
		}
	}
	return all
}

// LetterTopics returns the topics that may have a queue's letters: those of FormerDeadTopicsSetting, and the present
// one.
func LetterTopics(former, present string) []string { return Entries(former, present) }

// HasLettersIn reports whether a topic is among the queue's LetterTopics.
func (s *Settings) HasLettersIn(topic string) bool {
	return slices.Contains(LetterTopics(s.FormerDeadTopics, s.DeadTopic), topic)
}

// FormerID returns the entry which says that the topic with an id is a copy of the one with a former id.
func FormerID(id, former [16]byte) string {
	return hex.EncodeToString(id[:]) + ":" + hex.EncodeToString(former[:])
}

// TopicIDs returns, in hexadecimal, a topic's id and all that its records have had before. list is the value of
// FormerIDsSetting.
func TopicIDs(id [16]byte, list string) []string {
	all := []string{hex.EncodeToString(id[:])}
	entries := Entries(list)

	// all grows meanwhile, since the former topic may have been a copy too.
	for i := 0; i < len(all); i++ {
		for _, entry := range entries {
			later, former, _ := strings.Cut(entry, ":")
			if later == all[i] && !slices.Contains(all, former) {
				all = append(all, former)
			}
		}
	}
	return all
}
