package config

import "sekali/internal/storage/store"

// TopicSettingMeant returns the topic setting for a mistyped name, or for the name of its default on a node. It is
// empty if the name is right, or if none is near.
func TopicSettingMeant(name string) string {
	var names []string
	for _, s := range store.Settings() {
		switch {
		case name == s.Name || name == "":
			return ""
		case name == s.Server || "sekali."+name == s.Name:
			return s.Name
		}
		names = append(names, s.Name)
	}

	const typoEdits = 2
	return nearestOf(names, name, typoEdits)
}

// topicHint says where a topic's setting belongs that was given to a node. It is empty for any other name.
func topicHint(name string) string {
	for _, s := range store.Settings() {
		if s.Name != name {
			continue
		}

		hint := "; it belongs to a topic: sekali topic alter TOPIC --set " + name + "=VALUE"
		if s.Server != "" {
			hint += " (the default for all topics is " + s.Server + ")"
		}
		return hint
	}
	return ""
}
