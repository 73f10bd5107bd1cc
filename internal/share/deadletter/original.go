package deadletter

import (
	"slices"
	"strings"

	"sekali/internal/front"
	"sekali/internal/share"
)

// Original returns the record that a letter is a copy of, without a timestamp and without its due time, which has
// passed. It reports false if the letter has no copy, or only a part of one.
func Original(letter *front.Record) (original front.Record, whole bool) {
	original = front.Record{Key: letter.Key, Value: letter.Value}
	message := ""

	for _, h := range letter.Headers {
		name, renamed := strings.CutPrefix(h.Name, headerPrefix+"original.")
		switch {
		case h.Name == headerPrefix+"message":
			message = string(h.Value)
		case name == share.NotBeforeHeader:
		case renamed || !strings.HasPrefix(name, headerPrefix):
			original.Headers = append(original.Headers, front.Header{Name: name, Value: h.Value})
		}
	}

	// A letter that lacks something says so after its message. One that was not meant to be a copy is empty.
	unabridged := message == limitMessage || message == rejectedMessage
	empty := original.Key == nil && original.Value == nil && len(original.Headers) == 0
	return original, unabridged && !empty
}

// MayBeOf reports whether a letter can be for a record of the topic with these share.TopicIDs, and not of a deleted one
// with the same name. One that was written below feature level 6 does not say.
func MayBeOf(letter *front.Record, topicIDs []string) bool {
	for _, h := range letter.Headers {
		if h.Name == topicIDHeader {
			return slices.Contains(topicIDs, string(h.Value))
		}
	}
	return true
}
