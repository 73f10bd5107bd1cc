package queueadmin

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// consentInAPIs names the ways to set Letter.AssumeSameTopic. The command line asks before it calls this package.
const consentInAPIs = "Letter.AssumeSameTopic in Go, or assume_same_topic over HTTP"

// Doubtful returns the letters that are Unproven, and for which the caller has not vouched.
func Doubtful(letters []Letter) []Letter {
	return slices.DeleteFunc(slices.Clone(letters), func(l Letter) bool { return !l.Unproven || l.AssumeSameTopic })
}

// UnprovenAdvice is the remedy for one or more letters that are Unproven. option is how the caller vouches for them.
func UnprovenAdvice(letters []Letter, option string) string {
	var topics []string
	for _, l := range letters {
		if name := fmt.Sprintf("%.300q", l.Topic); !slices.Contains(topics, name) {
			topics = append(topics, name)
		}
	}

	where := ""
	if first := letters[0].Copy; first.At.Topic != "" {
		where = fmt.Sprintf(" (the first is at offset %d of %s-%d, written at %s)",
			first.At.Offset, first.At.Topic, first.At.Partition, first.Written.UTC().Format(time.RFC3339))
	}

	return "records in a dead-letter topic from below feature level 6 have no topic id" + where + ", so their reasons " +
		"and copies may be those of a deleted topic with the same name; only if nobody has ever deleted and created " +
		"again " + strings.Join(topics, " or ") + ", or you have read those records and know them to be of the present " +
		"topic, try again with " + option
}

// assumedOf returns the identities of the letters that have AssumeSameTopic.
func assumedOf(letters []Letter) map[Letter]bool {
	assumed := map[Letter]bool{}
	for _, l := range letters {
		if l.AssumeSameTopic {
			assumed[identity(l)] = true
		}
	}
	return assumed
}
