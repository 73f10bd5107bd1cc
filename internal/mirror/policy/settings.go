package policy

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sekali/internal/storage/store"
)

const (
	idWindow = store.IDSettingPrefix + "window.ms"
	idMax    = store.IDSettingPrefix + "max.ids"

	segmentBytesMin = 1 << 20

	// foreverMs stands for the delete.retention.ms of -1 that Redpanda describes and the target rejects: 100 years.
	foreverMs = "3155760000000"
)

// Settings are the copied settings of one topic, by name. They include the defaults of the source, because those of
// the target may be different.
type Settings map[string]string

// Compacted reports whether the topic is compacted.
func (s Settings) Compacted() bool { return strings.Contains(s["cleanup.policy"], "compact") }

// Deduplicated reports whether the topic has message ids.
func (s Settings) Deduplicated() bool { return s.number(idWindow) > 0 }

// DeleteRetention is how long compaction keeps tombstones and markers.
func (s Settings) DeleteRetention() time.Duration {
	return min(time.Duration(s.number("delete.retention.ms")), math.MaxInt64/time.Millisecond) * time.Millisecond
}

// value returns a setting, or else its built-in default.
func (s Settings) value(name string) string { return cmp.Or(s[name], copiedSettings()[name].Default) }

func (s Settings) number(name string) int64 {
	n, _ := strconv.ParseInt(s.value(name), 10, 64)
	return n
}

// targetsOwn begin the names of the settings that are not copied: replication, flushing, tiering and the fence.
var targetsOwn = []string{
	"min.insync.replicas", "unclean.", "leader.replication.", "follower.replication.",
	"flush.", "remote.", "local.retention.", "sekali.mirror",
}

func isTargetsOwn(name string) bool {
	return slices.ContainsFunc(targetsOwn, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

var copiedSettings = sync.OnceValue(func() map[string]store.Setting {
	all := map[string]store.Setting{}
	for _, s := range store.Settings() {
		if !isTargetsOwn(s.Name) && !s.Hidden {
			all[s.Name] = s
		}
	}
	return all
})

// keepingSettings names those that decide which records and message ids a topic keeps.
var keepingSettings = sync.OnceValue(func() []string {
	names := []string{"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "retention.bytes", "retention.ms"}
	for _, s := range store.Settings() {
		if strings.HasPrefix(s.Name, store.IDSettingPrefix) {
			names = append(names, s.Name)
		}
	}
	return names
})

// mayKeepMore compares one of keepingSettings. A lower limit does not count: Kafka's brokers may have different
// defaults, and one copied value must satisfy them all.
func (s Settings) mayKeepMore(than Settings, name string) bool {
	if name == "cleanup.policy" || strings.HasPrefix(name, store.IDSettingPrefix) {
		return canonical(copiedSettings()[name], s.value(name)) != than.value(name)
	}
	limit, other := s.number(name), than.number(name)
	return other >= 0 && (limit < 0 || limit > other)
}

// KeepsLess describes the settings under which a topic may keep less than before. old may be nil.
func (s Settings) KeepsLess(old Settings) (changes []string) {
	for _, name := range keepingSettings() {
		if old != nil && old.mayKeepMore(s, name) && !strings.HasPrefix(name, store.IDSettingPrefix) {
			changes = append(changes, fmt.Sprintf("%s from %s to %s", name, old.value(name), s.value(name)))
		}
	}
	return changes
}

// choose returns what is copied of all settings of a topic, in the form in which the target describes them.
func choose(effective Settings) (Settings, error) {
	for _, name := range []string{"cleanup.policy", "retention.ms", "retention.bytes"} {
		if _, ok := effective[name]; !ok {
			return nil, fmt.Errorf("the source does not describe %s, and the target's default could delete records", name)
		}
	}

	s := Settings{}
	for name, value := range effective {
		if known, ok := copiedSettings()[name]; ok {
			s[name] = canonical(known, value)
		}
	}

	// Kafka 3 has one bound for both directions, which applies where the newer setting is absent or unlimited.
	if bound, ok := effective["message.timestamp.difference.max.ms"]; ok {
		for _, name := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
			if s[name] == "" || s.number(name) == math.MaxInt64 {
				s[name] = bound
			}
		}
	}

	if s.number("segment.bytes") < segmentBytesMin { // Kafka 3 allows 14
		s["segment.bytes"] = strconv.Itoa(segmentBytesMin)
	}
	return s, nil
}

// canonical removes the spaces and repeated elements that Kafka keeps in a list.
func canonical(s store.Setting, value string) string {
	if s.Type != store.TypeList {
		return value
	}

	var list []string
	for element := range strings.SplitSeq(value, ",") {
		element = strings.TrimSpace(element)
		if element != "" && !slices.Contains(list, element) {
			list = append(list, element)
		}
	}
	return strings.Join(list, ",")
}

// changes returns what makes a topic's own settings equal to want. A nil value deletes a setting.
func changes(d description, want Settings) map[string]*string {
	all := map[string]*string{}
	for name, known := range copiedSettings() {
		have, has := d.own[name]
		switch value, wanted := want[name]; {
		case wanted && (!has || !equal(known, have, value)):
			all[name] = &value
		case has && !wanted:
			all[name] = nil
		}
	}
	return all
}

func equal(s store.Setting, a, b string) bool {
	if a == b || s.Type != store.TypeDouble {
		return a == b
	}
	x, errA := strconv.ParseFloat(a, 64)
	y, errB := strconv.ParseFloat(b, 64)
	return errA == nil && errB == nil && x == y
}
