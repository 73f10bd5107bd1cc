package store

import (
	"maps"
	"slices"
	"strings"

	"sekali/internal/feature"
	"sekali/internal/protect"
)

// FeatureProtected is the feature of a single node's directory in which a topic is, or once was, protected. A cluster
// node has FeatureClusterLevel6 instead.
const FeatureProtected = feature.Protected

var protectRule = rule{name: protect.Setting, typ: TypeBool, def: "false",
	doc: "Rejects the topic's deletion, its trimming and every change that keeps less, until a separate request sets " +
		"it to false. The defaults of retention and compaction become the topic's own settings."}

// canonical is protect.Values.
func (c TopicConfig) canonical(name string) string {
	text := c.Value(name)
	if v, err := rules[name].parse(name, text); err == nil {
		return v.text
	}
	return strings.TrimSpace(text)
}

// pinned returns own settings with the defaults of c that their protection, if any, takes over.
func (c TopicConfig) pinned(own map[string]string) map[string]string {
	own = maps.Clone(own)
	protect.Pin(own, TopicConfig{base: c.base}.canonical)
	return own
}

// pinNew returns new topics with the settings that they are stored with.
func pinNew(in []NewTopic, defaults TopicConfig) []NewTopic {
	in = slices.Clone(in)
	for i := range in {
		in[i].Config.Set = defaults.pinned(in[i].Config.Set)
	}
	return in
}

// checkProtection tests the settings that a topic is to have. asked are those of the request, before they were pinned.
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

	// Pinning would state the built-in values, and so end the hold of holdImported by a guess.
	held := c.Compact && t.Config.compactionHeld && !defaults.compactionHeld
	stated := asked["min.compaction.lag.ms"] != "" && asked["delete.retention.ms"] != ""
	if held && !stated {
		return &InvalidConfigError{protect.Setting, "the compaction of this imported topic waits for Kafka's settings; " +
			"set min.compaction.lag.ms and delete.retention.ms with it"}
	}
	return nil
}
