package store

import (
	"sekali/internal/feature"
	"sekali/internal/mirror/owner"
)

var mirrorRule = rule{name: owner.Setting, typ: TypeString,
	valid: func(v string) string {
		if _, ok := owner.Parse(v); !ok {
			return "the value must be NAME/GENERATION"
		}
		return ""
	},
	doc: "The mirror that writes the topic, as NAME/GENERATION. Only 'sekali mirror' sets it. While it is set, " +
		"clients can only read the topic, and retention deletes nothing.",
	apply: func(c *TopicConfig, v value) { c.Mirror = v.text },
}

// useMirror lists the feature, before a topic is given to a mirror.
func (s *Store) useMirror() error {
	if s.mirrorListed.Load() {
		return nil
	}
	err := s.UseFeature(feature.Mirror)
	s.mirrorListed.Store(err == nil)
	return err
}

// noticeMirror lists the feature where another node has given a topic to a mirror.
func (s *Store) noticeMirror() error {
	if s.mirrorSeen.Load() {
		return s.useMirror()
	}
	return nil
}

// checkMirroredIDs tests new settings of message ids against the old ones, if the topic belongs to a mirror.
func checkMirroredIDs(old, c *TopicConfig) error {
	if old.Mirror == "" {
		return nil
	}

	// A copy keeps what its source keeps, unless it forgets at the limit or has only the table to keep ids in.
	bounded := old.idMaxDefault() > 0 && c.idMaxDefault() > 0
	if bounded && old.IDs.On() && c.IDs.On() && c.idMax() < old.idMax() {
		return &InvalidConfigError{idMaxSetting, "it cannot be lowered while the topic belongs to a mirror, " +
			"whose source may still remember that many ids"}
	}
	return nil
}
