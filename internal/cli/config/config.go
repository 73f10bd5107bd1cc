// Package config resolves properties files, the environment and flags into a settings.Config.
package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/base/tlsconf"
	"sekali/internal/broker/kafkaconf"
	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
)

// Layer is one place settings come from, weakest first in the order of layers below.
type Layer struct {
	Source string
	Values map[string]string

	Warnings  []string
	fromKafka bool   // written for a Kafka node, which may have been a controller too
	listeners string // what its image would listen on if no layer says

	variables []string // the KAFKA_* variables behind its values
	refusals  []string // why a node must not start with it
	signs     []string // for Topology.Signs
	volumes   volumes  // of the container
}

// Resolved is a configuration with the place of each value that is not a default.
type Resolved struct {
	settings.Config
	From     map[string]string // setting -> source
	Warnings []string

	References References

	signs []string // of all layers
}

// apply lays the layers over the defaults, weakest first: defaults < file < environment < --set < named flags.
// An unknown setting is an error; settings Kafka knows and this daemon has no use for are named in one warning, unless
// they ask for protection the daemon would then not give.
func apply(layers ...Layer) (*Resolved, error) {
	c := &Resolved{Config: settings.Defaults(), From: map[string]string{}}
	values := map[string]string{}
	var idle []string
	if err := unknownNames(layers); err != nil {
		return nil, err
	}

	// Collect the strongest value of each setting first, so that a value that is overridden is never parsed.
	for _, l := range layers {
		c.signs = append(c.signs, l.signs...)
		if err := MisplacedSecret(l.Values, isOurs); err != nil {
			return nil, fmt.Errorf("%s: %w", l.Source, err)
		}
		if err := nameDirectory(l.Values); err != nil {
			return nil, fmt.Errorf("%s: %w", l.Source, err)
		}

		for _, name := range slices.Sorted(maps.Keys(l.Values)) {
			if refusal := unsafeToIgnore(name, l.Values[name]); refusal != "" {
				return nil, fmt.Errorf("%s: %s: %s", l.Source, settings.ShownName(name), refusal)
			}
			if !isSetting(name) && (!NeedsCluster(name) || !clustered(layers)) {
				_ = c.Set(name, l.Values[name]) // kept for DescribeConfigs; a malformed value has no effect either
				idle = append(idle, name)
				continue
			}
			for _, s := range rivals(name) {
				delete(values, s)
				delete(c.From, s)
			}
			values[name] = l.Values[name]
			c.From[name] = l.Source
		}
	}

	for _, name := range settingOrder(values) {
		if err := c.Set(name, values[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", c.From[name], err)
		}
	}

	if c.From["node.id"] == VotersSetting { // it gave the node its id, so it has had an effect
		idle = slices.DeleteFunc(idle, func(name string) bool { return name == VotersSetting })
	}
	idle = append(idle, c.idleTopicDefaults(clustered(layers))...)
	if len(idle) > 0 {
		slices.Sort(idle)
		c.Warnings = append(c.Warnings, "Kafka settings without meaning here: "+strings.Join(slices.Compact(idle), ", "))
	}
	if own := c.changedClusterSettings(); len(own) > 0 && !clustered(layers) {
		c.Warnings = append(c.Warnings, "settings without effect on a single node: "+strings.Join(own, ", "))
	}
	return c, nil
}

// settingOrder is alphabetical, but listeners come before what is advertised for them.
func settingOrder(values map[string]string) []string {
	names := slices.Sorted(maps.Keys(values))
	slices.SortStableFunc(names, func(a, b string) int { return btoi(b == "listeners") - btoi(a == "listeners") })
	return names
}

func isSetting(name string) bool {
	return store.IsServerSetting(name) || settings.IsSetting(name)
}

// isOurs reports whether the value of a setting is put to use, so that messages may show it.
func isOurs(name string) bool { return isSetting(name) || name == "log.dirs" }

// MisplacedSecret refuses a secret within the value of a setting that is shown, before anything shows it.
func MisplacedSecret(values map[string]string, shown func(name string) bool) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if shown(name) && !tlsconf.IsInline(name) && settings.HoldsSecret(values[name]) {
			return fmt.Errorf("%s: the value holds a key or a secret setting; give each setting by itself, "+
				"a key by the name of its file, and a URL without a password", name)
		}
	}
	return nil
}

// rivals are the other names of the same thing (log.retention.hours and log.retention.ms): in a stronger layer each of
// them takes the place of all.
func rivals(name string) []string {
	for _, s := range store.Settings() {
		if slices.Contains(s.Synonyms, name) {
			return s.Synonyms
		}
	}
	return []string{name}
}

// KnownSettings are all server-wide names, sorted.
func KnownSettings() []string {
	names := []string{"log.dirs"}
	for _, s := range settings.All() {
		names = append(names, s.Name)
	}
	for _, s := range ClusterSettings() {
		names = append(names, s.Name)
	}
	for _, s := range store.Settings() {
		names = append(names, s.Synonyms...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// nearest names a setting that differs little from a mistyped one.
func nearest(name string) string {
	best := nearestOf(slices.Concat(KnownSettings(), kafkaconf.Names()), name, len(name)/3)
	if best == "" {
		return ""
	}
	return ", did you mean " + best + "?"
}

// distance counts the single-character edits between two names. It keeps one row of Levenshtein's table.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			change := diagonal + btoi(a[i-1] != b[j-1])
			diagonal = row[j]
			row[j] = min(change, row[j]+1, row[j-1]+1)
		}
	}
	return row[len(b)]
}

const envPrefix = "SEKALI_"

// clientVariables are read by the client commands, and may be set where the daemon runs.
var clientVariables = []string{
	"SEKALI_BOOTSTRAP", "SEKALI_BOOTSTRAP_SERVERS", "SEKALI_BROKERS", "SEKALI_COMMAND_CONFIG",
}

// envName is the variable of a setting: log.segment.bytes is SEKALI_LOG_SEGMENT_BYTES, and the prefix of our own
// settings is not said twice: sekali.durability is SEKALI_DURABILITY.
func envName(setting string) string {
	name := strings.TrimPrefix(setting, "sekali.")
	return envPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(name))
}

// Env takes the settings out of the environment. A variable with our prefix that names no setting is returned
// apart: container platforms make such variables for a service called sekali, so it is no error.
func Env(environ []string) (l Layer, unknown []string) {
	l = Layer{Source: "environment", Values: map[string]string{}}
	names := map[string]string{}
	for _, s := range KnownSettings() {
		names[envName(s)] = s
	}

	for _, word := range environ {
		name, value, _ := strings.Cut(word, "=")
		if !strings.HasPrefix(name, envPrefix) {
			continue
		}
		if s, ok := names[name]; ok {
			l.Values[s] = value
		} else if !slices.Contains(clientVariables, name) && name != ClusterSecretVariable {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return l, unknown
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
