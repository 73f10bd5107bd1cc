package share

import (
	"slices"
	"strings"
)

// FormerDeadTopicsSetting lists a queue's earlier dead-letter topics, with commas between them. They may have the last
// copies of open letters (Q11). The node adds to the list in the write that names another topic, or none. It is a
// setting so that every node, a backup and a mirror's target have it together with that change.
const FormerDeadTopicsSetting = SettingPrefix + "former.letter.topics"

// LetterTopics returns the topics that may have a queue's letters, each once: those of FormerDeadTopicsSetting, and the
// present one. Either argument may be empty.
func LetterTopics(former, present string) (all []string) {
	for name := range strings.SplitSeq(former+","+present, ",") {
		name = strings.TrimSpace(name)
		if name != "" && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// HasLettersIn reports whether a topic is among the queue's LetterTopics.
func (s *Settings) HasLettersIn(topic string) bool {
	return slices.Contains(LetterTopics(s.FormerDeadTopics, s.DeadTopic), topic)
}
