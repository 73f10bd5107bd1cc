package store

import (
	"slices"

	"sekali/internal/feature"
	"sekali/meta"
)

// SingleNodeFeatures returns the features of a single node's directory that is made of this metadata and of nodes which
// list these features: a backup, or a detached node.
func SingleNodeFeatures(listed []string, state *meta.State) []string {
	return slices.DeleteFunc(withSet(listed, state, feature.Names(feature.OfSettings)...), IsClusterFeature)
}

// withSet adds to a list those of some features that the settings of a topic or a group turn on.
func withSet(features []string, state *meta.State, among ...string) []string {
	features = slices.Clone(features)
	search := func(prefix string, turnedOn func(set map[string]string) []string) {
		state.Range(prefix, func(it meta.Item) bool {
			set, _ := decodeSet(it) // no release opens settings that cannot be read
			for _, name := range turnedOn(set) {
				if slices.Contains(among, name) && !slices.Contains(features, name) {
					features = append(features, name)
				}
			}
			return true
		})
	}

	search(configPrefix, feature.OfTopic)
	search(groupPrefix, feature.OfGroup)
	return features
}
