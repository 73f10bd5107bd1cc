package store

import (
	"slices"
	"strings"

	"sekali/internal/protect"
)

var protectRule = rule{name: protect.Setting, typ: TypeBool, def: "false",
	doc: "Rejects deleting or trimming the topic, and any change that would keep less data, until a separate " +
		"request sets this to false. The topic ignores a new broker default that would keep less data."}

// canonical is protect.Values.
func (c TopicConfig) canonical(name string) string {
	text := c.Value(name)
	if v, err := rules[name].parse(name, text); err == nil {
		return v.text
	}
	return strings.TrimSpace(text)
}

// protectNew returns new topics with the settings and the floors that they are stored with.
func (s *Store) protectNew(in []NewTopic) []NewTopic {
	in = slices.Clone(in)
	defaults, apart := s.Defaults(), s.hasFloors()
	for i := range in {
		c := &in[i].Config
		c.floors = nil
		if protect.On(c.Set) {
			asked := TopicConfig{Set: c.Set, base: defaults.base}
			asked.recordFloors(apart, nil)
			c.Set, c.floors = asked.Set, asked.floors
		}
	}
	return in
}

// resolveChange returns the configuration of a topic whose own settings are replaced.
func (s *Store) resolveChange(t *Topic, asked map[string]string) (TopicConfig, error) {
	before, defaults, apart := &t.Config, s.Defaults(), s.hasFloors()
	c, err := ParseTopic(asked, defaults.over(before.floorsAfter(asked, apart)))
	if err == nil {
		err = checkProtection(t, asked, &c, &defaults)
	}
	if err != nil {
		return c, err
	}

	if protect.On(c.Set) {
		c.recordFloors(apart, before)
	} else {
		c.ownFloors(defaults)
	}
	return c, nil
}

// checkProtection tests the settings that a topic is to have. asked are those of the request.
func checkProtection(t *Topic, asked map[string]string, c, defaults *TopicConfig) error {
	if protect.On(t.Config.Set) {
		return protect.CheckChange(t.Name, t.Config.canonical, c.canonical)
	}
	if !protect.On(c.Set) {
		return nil
	}

	if t.Internal {
		return &InvalidConfigError{protect.Setting, "an internal topic cannot be deleted or trimmed anyway"}
	}

	// A copied default would state the built-in value, and so end the hold of holdImported by a guess.
	held := c.Compact && t.Config.compactionHeld && !defaults.compactionHeld
	stated := asked["min.compaction.lag.ms"] != "" && asked["delete.retention.ms"] != ""
	if held && !stated {
		return &InvalidConfigError{protect.Setting, "the compaction of this imported topic waits for Kafka's settings; " +
			"set min.compaction.lag.ms and delete.retention.ms with it"}
	}
	return nil
}
