package cluster

import "fmt"

// CheckLevel returns an error that wraps ErrLevel if this program may misread the view.
func (v *View) CheckLevel() error {
	if v.Level() <= Level {
		return nil
	}
	return fmt.Errorf("%w: it is %d, and this program supports up to %d; run a newer release", ErrLevel, v.Level(), Level)
}

// LevelDue reports whether the controller is about to raise the feature level of a cluster founded with so many nodes.
func (v *View) LevelDue(founders int) bool { return raiseLevel(v, founders) != nil }

// LevelMax is the highest feature level that the node allowed when it registered.
func (n *Node) LevelMax() int { return n.record.LevelMax }

// AllowedLevel is the highest feature level that this program allows under an operator's limit; 0 is no limit.
func AllowedLevel(limit int) int {
	if limit > 0 {
		return min(limit, Level)
	}
	return Level
}
