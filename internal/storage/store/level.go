package store

import (
	"encoding/json"

	"sekali/internal/feature"
	"sekali/meta"
)

// levelKey is the key of a cluster's feature level.
const levelKey = "level"

// allows reports whether the cluster with this metadata has the level of a feature.
func allows(state *meta.State, name string) bool {
	var record struct {
		Level int `json:"level"`
	}
	it, _ := state.Get(levelKey)
	return json.Unmarshal(it.Value, &record) == nil && record.Level >= feature.Named(name).Level
}
