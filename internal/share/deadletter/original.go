package deadletter

import (
	"strconv"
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

// TopicID returns, in hexadecimal, the id of the topic that a letter is for. It is empty in a letter that was written
// below feature level 6, which may therefore be for a deleted topic with the same name.
func TopicID(letter *front.Record) string { return header(letter, topicIDHeader) }

// Incarnation returns that of the queue's state for which a letter was written, or 0 for a letter of 0.5.0 or earlier.
func Incarnation(letter *front.Record) int64 {
	n, _ := strconv.ParseInt(header(letter, incarnationHeader), 16, 64)
	return n
}

func header(letter *front.Record, name string) string {
	for _, h := range letter.Headers {
		if h.Name == name {
			return string(h.Value)
		}
	}
	return ""
}
