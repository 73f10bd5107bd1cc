package policy

import (
	"slices"
	"strings"

	"sekali/internal/share"
)

// Hold is what a queue's settings say of the topics that it has not begun. The zero value holds none of them.
type Hold struct {
	on    bool
	named string // by share.TopicSetting
}

// HoldOf takes the result of ReadQueue. A queue that starts at the latest record holds no topic before it begins it.
func HoldOf(queue Settings) Hold {
	start := queue["share.auto.offset.reset"]
	skipsRecords := start == "" || strings.EqualFold(start, "latest")
	if skipsRecords || !strings.EqualFold(queue[share.HoldSetting], "true") {
		return Hold{}
	}
	return Hold{on: true, named: strings.TrimSpace(queue[share.TopicSetting])}
}

// Topics returns those whose retention waits for the queue, if its own record names the recorded ones.
func (h Hold) Topics(recorded []string) []string {
	switch {
	case !h.on:
		return nil
	case h.named == "" || slices.Contains(recorded, h.named):
		return recorded
	}
	return append(slices.Clip(recorded), h.named)
}
