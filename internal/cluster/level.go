package cluster

import (
	"fmt"

	"sekali/internal/feature"
	"sekali/meta"
)

// The feature levels that some features need.
var (
	// LevelBeyondKafka is that of message ids and prepared transactions.
	LevelBeyondKafka = feature.Named(feature.MessageIDs).Level
	// LevelMirror is that of a mirror's target.
	LevelMirror = feature.Named(feature.Mirror).Level
	// LevelQueues is that of share groups.
	LevelQueues = feature.Named(feature.ShareGroups).Level
	// LevelTiering is that of tiered topics.
	LevelTiering = feature.Named(feature.Tiering).Level
)

// LevelOf returns the feature level in force. v is nil on a single node, which has the highest.
func LevelOf(v *View) int {
	if v == nil {
		return Level
	}
	return v.Level()
}

// CheckLevel returns an error that wraps ErrLevel if this program may misread the view.
func (v *View) CheckLevel() error {
	if v.Level() <= Level {
		return nil
	}
	return fmt.Errorf("%w: it is %d, and this program supports up to %d; run a newer release", ErrLevel, v.Level(), Level)
}

// LevelDue reports whether the controller is about to raise the feature level of a cluster founded with so many nodes.
func (v *View) LevelDue(founders int) bool { return raiseLevel(v, founders) != nil }

// RaiseToOldest returns the transaction that raises a lower feature level to feature.Oldest, whatever the nodes have
// registered. It is void if one of them registers first.
func (v *View) RaiseToOldest(r Roster) ([]meta.Cond, []meta.Op) {
	var registrations []string
	for _, id := range r.IDs() {
		registrations = append(registrations, nodeKey(nodePrefix, id))
	}

	next := v.level
	next.Level = feature.Oldest
	c := v.put(levelKey, encode(&next), registrations...)
	return c.conds, c.ops
}

// LevelMax is the highest feature level that the node allowed when it registered.
func (n *Node) LevelMax() int { return n.record.LevelMax }

// AllowedLevel is the highest feature level that this program allows under an operator's limit; 0 is no limit.
func AllowedLevel(limit int) int {
	if limit > 0 {
		return min(limit, Level)
	}
	return Level
}
