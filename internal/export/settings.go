package export

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/base/retention"
	"sekali/internal/kraft"
	"sekali/internal/protect"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// settingsOf returns what Kafka must be told about a topic: its own settings but those that Kafka lacks, and the
// stored defaults that decide how long its records are kept.
func (s *source) settingsOf(t store.TopicInfo) map[string]string {
	// Each source overrides those before it.
	set := map[string]string{}
	maps.Copy(set, s.recorded)
	maps.Copy(set, keepingDefaults(s.servers, s.node))
	for name, floor := range t.Floors {
		if value, ok := set[name]; ok {
			floor = protect.Most(name, floor, value)
		}
		set[name] = floor
	}
	maps.Copy(set, t.Set)

	maps.DeleteFunc(set, func(name, _ string) bool { return strings.HasPrefix(name, store.IDSettingPrefix) })
	maps.DeleteFunc(set, isTierSetting)
	delete(set, protect.Setting)
	return set
}

// recordedDefaults returns, by the names of topic settings, the defaults in force that keep what Kafka's built-in ones
// would delete.
func recordedDefaults(state *meta.State) map[string]string {
	policy := retention.Policy{"log.retention.ms": store.TopicConfig{}.Value("retention.ms")}
	if it, ok := state.Get(retention.PolicyKey); ok {
		maps.Copy(policy, retention.Decode(it.Value))
	}

	set := map[string]string{}
	for _, s := range retention.Settings {
		if v, ok := policy[s.Name]; ok && s.Topic != "" && s.KeepsLess(kafkaDefault(s.Topic), v) {
			set[s.Topic] = v
		}
	}
	return set
}

// nodeOf returns the node id of a directory, -1 if it cannot be read.
func nodeOf(fs vfs.FS, dir string) int32 {
	id, err := store.ReadIdentity(fs, dir)
	if err != nil {
		return -1
	}
	return id.NodeID
}

// keepingDefaults gives the run-time defaults about retention by the names of topic settings.
func keepingDefaults(servers map[string]map[string]string, node int32) map[string]string {
	set := map[string]string{}
	if len(servers) == 0 {
		return set
	}
	for _, setting := range store.Settings() {
		for _, scope := range []string{"", strconv.Itoa(int(node))} {
			if v, ok := servers[scope][setting.Server]; ok && retention.Concerns(setting.Name) {
				set[setting.Name] = v
			}
		}
	}
	return set
}

// missingSettings lists, by topic, the settings that the source has and Kafka's topic has not. Where Kafka's metadata
// cannot be read, those are all of them.
func missingSettings(src *source, dst *target, plan []planned) map[string]map[string]string {
	node := nodeOf(dst.fs, dst.dir)
	k, err := kraft.Read(dst.fs, dst.dir, node)
	if err != nil || k == nil {
		k = &kraft.Metadata{}
	}

	exported := exportedTopics(plan)
	missing := map[string]map[string]string{}
	for _, t := range src.topics {
		if t.Internal || !exported[t.Name] {
			continue
		}
		has := keepingDefaults(k.Brokers, node)
		maps.Copy(has, k.Sets[t.Name])
		set := src.settingsOf(t)
		maps.DeleteFunc(set, func(name, value string) bool {
			v, ok := has[name]
			if !ok && t.Mirrored { // a mirror has spelled out its source's defaults
				v, ok = kafkaDefault(name), true
			}
			return ok && strings.TrimSpace(v) == strings.TrimSpace(value)
		})
		if len(set) > 0 {
			missing[t.Name] = set
		}
	}
	return missing
}

// kafkaDefault returns Kafka's built-in value of a topic setting.
func kafkaDefault(name string) string {
	switch name {
	case "max.decompressed.message.bytes":
		return "2147483639"
	case "message.timestamp.after.max.ms":
		return "3600000"
	case "retention.ms":
		return retention.KafkaDefaultMs
	}
	return store.TopicConfig{}.Value(name)
}

// checkRetention rejects the topics of which Kafka would delete, at its start, records that the source keeps. Kafka's
// server.properties is not known, so only its metadata counts. If that cannot be read, missingSettings has to do.
func checkRetention(src *source, dst *target, plan []planned) error {
	node := nodeOf(dst.fs, dst.dir)
	k, _ := kraft.Read(dst.fs, dst.dir, node)
	if k == nil {
		return nil
	}

	exported := exportedTopics(plan)
	var wrong []error
	for _, t := range src.topics {
		if t.Internal || !exported[t.Name] {
			continue
		}

		there := keepingDefaults(k.Brokers, node)
		maps.Copy(there, k.Sets[t.Name])
		if needed := neededToKeep(src.settingsOf(t), there); len(needed) > 0 {
			wrong = append(wrong, fmt.Errorf("topic %s keeps records that Kafka could delete; start Kafka, and run: "+
				"kafka-configs.sh --alter --topic %[1]s --add-config '%s'", t.Name, strings.Join(needed, ",")))
		}
	}
	return errors.Join(wrong...)
}

// neededToKeep returns, as kafka-configs.sh takes them, the settings of a topic under which it keeps more here than
// there, in Kafka.
func neededToKeep(here, there map[string]string) (needed []string) {
	policy := cmp.Or(here["cleanup.policy"], kafkaDefault("cleanup.policy"))
	acts := map[string]bool{
		"cleanup.policy":        true,
		"retention.ms":          strings.Contains(policy, "delete"),
		"retention.bytes":       strings.Contains(policy, "delete"),
		"delete.retention.ms":   strings.Contains(policy, "compact"),
		"min.compaction.lag.ms": strings.Contains(policy, "compact"),
	}

	for _, s := range retention.Settings {
		value, isSet := here[s.Topic]
		inKafka, has := there[s.Topic]
		if !has {
			inKafka = kafkaDefault(s.Topic)
		}
		if !isSet || !acts[s.Topic] || !s.KeepsLess(inKafka, value) {
			continue
		}

		value = strings.Join(strings.Fields(value), "")
		if s.Topic == "cleanup.policy" {
			value = "[" + value + "]"
		}
		needed = append(needed, s.Topic+"="+value)
	}
	return needed
}

func exportedTopics(plan []planned) map[string]bool {
	exported := map[string]bool{}
	for _, p := range plan {
		exported[p.topic] = true
	}
	return exported
}

// missingGroupSettings lists, by group, the settings that the source has and Kafka has not.
func missingGroupSettings(src *source, dst *target) map[string]map[string]string {
	if len(src.groups) == 0 {
		return nil
	}

	k, err := kraft.Read(dst.fs, dst.dir, nodeOf(dst.fs, dst.dir))
	if err != nil || k == nil {
		k = &kraft.Metadata{}
	}

	missing := map[string]map[string]string{}
	for id, set := range src.groups {
		set = maps.Clone(set)
		maps.DeleteFunc(set, func(name, value string) bool {
			v, ok := k.Groups[id][name]
			return ok && strings.TrimSpace(v) == strings.TrimSpace(value)
		})
		if len(set) > 0 {
			missing[id] = set
		}
	}
	return missing
}

// configFlags are the options of kafka-topics.sh that give a topic these settings, quoted for a shell where needed.
func configFlags(set map[string]string) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(set)) {
		pair := name + "=" + strings.Join(strings.Fields(set[name]), "")
		if strings.Contains(pair, "*") {
			pair = "'" + pair + "'"
		}
		b.WriteString(" --config " + pair)
	}
	return b.String()
}
