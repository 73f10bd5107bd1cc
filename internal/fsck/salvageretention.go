package fsck

import (
	"encoding/json"
	"slices"
	"strings"

	"sekali/meta"
)

// liftRetention turns off each retention limit that a lost change may have raised, for the topic or as a default. Only
// a limit that a topic has stored after the last lost change is certain. The topics in kept have no limits any more.
// mark is the last revision that is known to have existed.
//
// It returns the topics that it changes, each with its former limits.
func liftRetention(s *meta.Salvaged, mark int64, kept []string) (ops []meta.Op, lifted []string) {
	lost := lastLost(s, mark)
	if lost == 0 {
		return nil, nil
	}

	s.After.Range(metaTopic, func(topic meta.Item) bool {
		name := strings.TrimPrefix(topic.Key, metaTopic)
		if strings.HasPrefix(name, "__") || slices.Contains(kept, name) {
			return true
		}

		stored, _ := s.After.Get(metaConfig + name)
		if value, former := withoutLimits(stored.Value, stored.Rev > lost); value != nil {
			ops = append(ops, meta.Op{Key: metaConfig + name, Value: value})
			lifted = append(lifted, name+former)
		}
		return true
	})
	return ops, lifted
}

// withoutLimits returns a topic's settings without the limits that are in doubt, and those limits as text. It returns
// nil if nothing changes.
func withoutLimits(stored []byte, isCurrent bool) (value []byte, former string) {
	var settings map[string]string
	if json.Unmarshal(stored, &settings) != nil || settings == nil {
		settings = map[string]string{}
	}

	changed := false
	for _, limit := range []string{"retention.ms", "retention.bytes"} {
		was, isSet := settings[limit]
		if was == "-1" || (isSet && isCurrent) {
			continue
		}

		if isSet {
			former += " (was " + limit + "=" + was + ")"
		}
		settings[limit], changed = "-1", true
	}

	if changed {
		value, _ = json.Marshal(settings) // strings always encode
	}
	return value, former
}

// lastLost returns a revision above which no stored change precedes a lost one, or 0 if none is lost.
func lastLost(s *meta.Salvaged, mark int64) (rev meta.Rev) {
	if s.Beyond > 0 || mark > int64(s.Last()) {
		return s.Last() + 1
	}

	for _, c := range s.Changes {
		if len(c.Ops) == 0 {
			rev = c.Rev
		}
	}
	return rev
}
