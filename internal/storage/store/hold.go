package store

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Kafka's directory does not say what its server.properties did. A retention time in the settings of the start is taken
// as the sign that the operator has passed them on; Kafka's stock file has one. Without it the built-in defaults are a
// guess, and no imported record is deleted by a guess.

// heldNamesMax bounds the topics that the warning about held topics names.
const heldNamesMax = 10

// states reports whether server settings give a default for a topic setting, under any of its names.
func states(servers map[string]string, setting string) bool {
	return slices.ContainsFunc(rules[setting].server, func(s server) bool {
		_, ok := servers[s.name]
		return ok
	})
}

// holdImported turns off, for an imported topic, the compaction that would go by a built-in default; under mu.
func (s *Store) holdImported(c *TopicConfig) {
	if states(s.c.Topic.Set, "retention.ms") {
		return
	}

	stated := func(setting string) bool {
		_, own := c.Set[setting]
		return own || states(s.defaults.Set, setting)
	}
	c.compactionHeld = c.compactionHeld || !stated("min.compaction.lag.ms") || !stated("delete.retention.ms")
}

// AwaitsKafkaSettings reports whether some topic was imported from Apache Kafka while the settings of this start give
// no retention time. Nothing that was imported should then expire by a built-in default.
func (s *Store) AwaitsKafkaSettings() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if states(s.c.Topic.Set, "retention.ms") {
		return false
	}
	for _, r := range s.records {
		if r.Imported {
			return true
		}
	}
	return false
}

// warnHeld says at each start that holdImported is in force, and how to end that.
func (s *Store) warnHeld() {
	if !s.AwaitsKafkaSettings() {
		return
	}

	s.mu.Lock()
	var held []string
	for name, t := range s.cat.Load().ByName {
		c := &t.Config
		if t.Internal || !s.records[name].Imported {
			continue
		}
		compactionHeld := c.Compact && c.compactionHeld
		retentionUnknown := c.Delete && c.Set["retention.ms"] == "" && !states(s.defaults.Set, "retention.ms")
		if compactionHeld || retentionUnknown {
			held = append(held, name)
		}
	}
	s.mu.Unlock()
	slices.Sort(held)

	which := ""
	if len(held) > 0 {
		which = fmt.Sprintf(", and %d imported topics (%s) are neither trimmed by age nor compacted", len(held),
			strings.Join(held[:min(len(held), heldNamesMax)], ", "))
	}
	s.c.notice(Notice{Kind: NoticeKept, Path: s.c.Dir, Text: "the retention in Kafka's server.properties is not known, " +
		"so committed offsets do not expire" + which + ". To end this, start with that file as --config; if it gives no " +
		"retention time, add Kafka's default: --set log.retention.hours=168"})
}

// storedDefaults lays the defaults that were stored at run time over those of the start, the node's own last, so that
// nothing is deleted or compacted before the caller's first SetDefaults; under mu.
func (s *Store) storedDefaults() TopicConfig {
	props := map[string]string{}
	for _, node := range []string{"", strconv.Itoa(int(s.id.NodeID))} {
		for name, value := range s.servers[node] {
			if _, err := ParseServer(map[string]string{name: value}); err == nil && IsServerSetting(name) {
				props[name] = value
			}
		}
	}
	if len(props) == 0 {
		return s.c.Topic
	}

	all := map[string]string{}
	maps.Copy(all, s.c.Topic.Set)
	maps.Copy(all, props)
	d, _ := ParseServer(all) // every value has been checked; contradicting lags still resolve
	d.compactionHeld = s.c.Topic.compactionHeld
	return d
}
