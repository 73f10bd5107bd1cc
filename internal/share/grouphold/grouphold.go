// Package grouphold has the two settings by which retention by time waits for a consumer group. Package hold acts on
// them.
//
// The topics that a group holds are a setting, so that every node knows them without the group's coordinator, and so
// that they go wherever settings go: into a backup, an export and a mirror's target.
package grouphold

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"sekali/internal/feature"
)

const (
	// EnableSetting makes retention by time keep what a consumer group has not committed.
	EnableSetting = feature.GroupHoldSetting

	// TopicsSetting lists the topics that the group holds. Its coordinator adds each one that the group reads.
	TopicsSetting = feature.HeldTopicsSetting

	// All is the entry of TopicsSetting that stands for every topic.
	All = "*"
)

// Hold is what a group's settings say. The zero value holds nothing.
type Hold struct {
	On     bool
	Listed bool     // TopicsSetting is set, if only to nothing; until then the group may read any topic
	Topics []string // sorted
}

// On reports whether a group with these settings holds retention back.
func On(settings map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(settings[EnableSetting]), "true")
}

// Of reads the settings of a group.
func Of(settings map[string]string) Hold {
	if !On(settings) {
		return Hold{}
	}

	list, listed := settings[TopicsSetting]
	return Hold{On: true, Listed: listed, Topics: Parse(list)}
}

// Parse returns the entries of a value of TopicsSetting, sorted.
func Parse(list string) (topics []string) {
	for entry := range strings.SplitSeq(list, ",") {
		if name := strings.TrimSpace(entry); name != "" {
			topics = append(topics, name)
		}
	}
	return normal(topics)
}

func normal(topics []string) []string {
	if slices.Contains(topics, All) {
		return []string{All}
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// Has reports whether the list covers a topic.
func (h Hold) Has(topic string) bool {
	_, named := slices.BinarySearch(h.Topics, topic)
	return named || h.HasAll()
}

// HasAny reports whether retention waits in any topic. Without a list it does in all.
func (h Hold) HasAny() bool { return h.On && (!h.Listed || len(h.Topics) > 0) }

// HasAll reports whether the list covers every topic.
func (h Hold) HasAll() bool { return len(h.Topics) == 1 && h.Topics[0] == All }

// Fits reports whether the names of the topics are short enough for one setting.
func Fits(topics []string) bool { return len(strings.Join(normal(topics), ",")) <= math.MaxInt16 }

// Format returns the value of TopicsSetting that covers the topics. That is All if their names do not fit.
func Format(topics []string) string {
	if !Fits(topics) {
		return All
	}
	return strings.Join(normal(topics), ",")
}

var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// CheckTopics returns why a value is not one of TopicsSetting.
func CheckTopics(list string) error {
	for entry := range strings.SplitSeq(list, ",") {
		name := strings.TrimSpace(entry)
		if name != "" && name != All && !topicName.MatchString(name) {
			return fmt.Errorf("%.100q is not the name of a topic; give names with commas between them, or %s for all "+
				"topics", name, All)
		}
	}
	return nil
}

// Settle completes a request that has changed a group's settings from before to set: the list goes with the hold.
// It returns why the result would not do what it seems to.
func Settle(before, set map[string]string, isQueue bool) error {
	if On(before) && !On(set) {
		delete(set, TopicsSetting)
	}

	switch {
	case isQueue && On(set) && !On(before):
		return errors.New(EnableSetting + " is for consumer groups, and this is a queue; set " +
			feature.QueueHoldSetting + "=true instead")
	case !On(set) && set[TopicsSetting] != "":
		return errors.New(TopicsSetting + " holds nothing by itself; also set " + EnableSetting + "=true")
	case !On(set):
		delete(set, TopicsSetting)
	}
	return nil
}
