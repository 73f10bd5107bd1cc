package feature

import "fmt"

// Highest is the highest feature level of this program.
const Highest = 8

// Level is a feature level of a cluster.
type Level struct {
	Number  int
	Release string // the one whose highest level it is, if any
	Adds    string // what it brings besides its features, in Markdown
}

// Levels are the feature levels from 1 to Highest. It must not be changed.
var Levels = []Level{
	{1, "", "replication, groups and transactions"},
	{2, "0.2.0", ""},
	{3, "", "[verification of replicas after a crash, and restoration of damaged batches](replication.md), which " +
		"keep one bad disk from harming the other replicas; " +
		"[healing after the loss of a node](cluster-nodes.md#automatic-healing)"},
	{4, "0.3.0", ""},
	{5, "0.4.0", "another node takes over a [lost node's vote](cluster-nodes.md#after-healing) in etcd; faster " +
		"deletion of many topics"},
	{6, "0.5.0", ""},
	{7, "0.6.0", ""},
	{8, "0.7.0", ""},
}

// levelMark is the row of the feature that a node lists once its cluster has a level. A program without that level thus
// rejects the directory before it starts etcd or opens a log.
func levelMark(name string, level int) Feature {
	return Feature{Name: name, Kind: OfNode, Level: level,
		When: fmt.Sprintf("the node has seen its cluster at [feature level](../upgrading.md#feature-levels) %d", level)}
}

// LevelError refuses a setting for which a cluster's feature level is too low. A level never falls, so a setting that
// has passed the check may be stored at any later time.
type LevelError struct {
	Setting     string
	Level, Need int
}

// Error names both levels and the remedy.
func (e *LevelError) Error() string {
	return fmt.Sprintf("The cluster's feature level is %d, and %s needs %d; upgrade every node, and see "+
		"sekali cluster status", e.Level, e.Setting, e.Need)
}

// CheckTopic returns a *LevelError if a change of a topic's own settings turns on a feature above a level.
func CheckTopic(level int, old, set map[string]string) error {
	for _, f := range All {
		isNew := f.Setting != "" && f.Topic(set) && !f.Topic(old)
		if isNew && level < f.Level {
			return &LevelError{f.Setting, level, f.Level}
		}
	}
	return nil
}

// CheckGroup returns a *LevelError if a change gives a new value to a group's setting that is above a level.
func CheckGroup(level int, old, set map[string]string) error {
	for _, s := range GroupSettings {
		isNew := set[s.Name] != "" && set[s.Name] != old[s.Name]
		if isNew && level < s.Level() {
			return &LevelError{s.Name, level, s.Level()}
		}
	}
	return nil
}
