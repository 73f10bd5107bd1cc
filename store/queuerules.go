package store

import (
	"slices"

	"sekali/internal/share"
	"sekali/meta"
)

// FeatureQueueRules is the feature of a directory in which a queue has, or once had, a setting that 0.4.0 would ignore.
const FeatureQueueRules = "queue-rules"

// WithQueueRules adds FeatureQueueRules to the features of a directory that is made of a cluster's metadata, if a queue
// needs it. Only the node that has stored the setting lists the feature itself.
func WithQueueRules(features []string, state *meta.State) []string {
	if slices.Contains(features, FeatureQueueRules) {
		return features
	}

	groups, _ := ReadGroupSettings(state) // no release opens settings that cannot be read
	for _, set := range groups {
		if share.NeedsLevel6(set) {
			return append(slices.Clone(features), FeatureQueueRules)
		}
	}
	return features
}
