package settings

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/kafkaconf"
	"sekali/internal/cluster"
	"sekali/internal/mirror/owner"
	"sekali/internal/protect"
	"sekali/internal/storage/store"
)

// DescribeNode reports broker settings: for this node its own and Kafka's, for all nodes only what was changed at run
// time. view is nil on a single node.
func (st *Live) DescribeNode(view *cluster.View, names []string, all, synonyms, docs bool) []Described {
	live := st.now.Load()
	listed := slices.Collect(maps.Keys(live.cluster))
	if !all {
		listed = slices.AppendSeq(listed, maps.Keys(live.node))
		for _, t := range serverSettings {
			listed = append(listed, t.Name)
		}
		for listener, own := range live.conf.Security.ByListener {
			for setting := range own {
				listed = append(listed, ListenerPrefix+listener+"."+setting)
			}
		}
		for _, t := range kafkaconf.All() {
			if !t.Internal {
				listed = append(listed, t.Name)
			}
		}
	}
	slices.Sort(listed)

	var out []Described
	for _, name := range slices.Compact(listed) {
		if !Asked(names, name) {
			continue
		}
		kind, doc, chain := st.nodeSetting(view, name, &live.conf)
		if all {
			chain = []sourced{{name, live.cluster[name], kmsg.ConfigSourceDynamicDefaultBrokerConfig}}
		}

		d := Described{Name: name, ConfigType: kind, Source: kmsg.ConfigSourceDefaultConfig, IsDefault: true}
		d.IsSensitive = (isSecret(name) && !IsSetting(name)) || kind == kmsg.ConfigTypePassword
		if len(chain) > 0 && !d.IsSensitive {
			d = described(name, chain[0].value, kind, doc, chain, synonyms, docs)
		} else if docs {
			d.Documentation = new(doc)
		}
		d.ReadOnly = !IsDynamic(name)
		out = append(out, d)
	}
	return out
}

// nodeSetting returns the type of a broker setting, its meaning, and the sources of its value. The first source has the
// value in force; there is none if the value is null.
func (st *Live) nodeSetting(view *cluster.View, name string, conf *Config) (kmsg.ConfigType, string, []sourced) {
	if t, ok := settingNamed(name); ok {
		if name == "broker.rack" && conf.rack == "" {
			return t.Type, t.Doc, nil
		}
		chain := st.chain(name, nil, "")
		chain[0].value = conf.Get(name)
		return t.Type, t.Doc, chain
	}

	kafka, present := kafkaconf.Lookup(name)
	if !present {
		kafka.Type = kmsg.ConfigTypeString
	}
	if view != nil {
		if chain, ok := conf.internalCopies(view, name); ok {
			return kafka.Type, "What the internal topic has; setting it has no effect.", chain
		}
	}

	// The other settings have no row of their own. A topic's default acts under its main name, and the rest is reported
	// as it was given, with a text that says what it does here.
	doc := "No effect on this broker."
	if t, ok := topicDefault(name); ok && t.Server == name {
		return kmsg.ConfigType(t.Type), t.Doc, inForce(st.chain(name, t.Synonyms, t.Default), t, conf)
	} else if ok {
		doc = "Used where " + t.Server + " is not set."
	} else if _, meaning, ok := conf.clusterValue(name); ok {
		doc = meaning
	} else if meaning, ok := conf.clusterDoc(name); ok {
		doc = meaning
	} else if _, fixed := conf.fixedValue(name); fixed {
		doc = "Fixed on this broker."
	}
	return kafka.Type, doc, st.idleChain(name)
}

// inForce puts the default of a topic setting, in that setting's unit, first in a chain that begins with a synonym.
func inForce(chain []sourced, t store.Setting, conf *Config) []sourced {
	if chain[0].name == t.Server {
		return chain
	}
	defaults := conf.Store.Topic
	return slices.Insert(chain, 0, sourced{t.Server, defaults.Value(t.Name), chain[0].source})
}

// ShowFloor reports, for a topic that does not set min.insync.replicas, the value in force: a majority of its replicas.
func ShowFloor(configs []Described, replicas int) []Described {
	for i := range configs {
		c := &configs[i]
		if c.Name != minISRSetting || c.Source != kmsg.ConfigSourceDefaultConfig {
			continue
		}
		c.Value = new(strconv.Itoa(replicas/2 + 1))
		for j := range c.ConfigSynonyms {
			c.ConfigSynonyms[j].Value = c.Value
		}
	}
	return configs
}

// ListValue returns the value of a server-wide list setting as it is without run-time changes for this resource.
func (st *Live) ListValue(name string) (string, bool) {
	if t, ok := settingNamed(name); ok {
		return t.get(st.Current()), t.Type == kmsg.ConfigTypeList
	}
	for _, t := range store.Settings() {
		if t.Server == name {
			return st.store.Defaults().Value(t.Name), kmsg.ConfigType(t.Type) == kmsg.ConfigTypeList
		}
	}

	kafka, _ := kafkaconf.Lookup(name)
	value, given := st.Current().idle[name]
	if !given {
		value = kafka.Default
	}
	return value, kafka.Type == kmsg.ConfigTypeList
}

// Described is one setting in a DescribeConfigs response.
type Described = kmsg.DescribeConfigsResponseResourceConfig

// Asked reports whether a setting is among the names of a request; no names mean all.
func Asked(names []string, name string) bool { return len(names) == 0 || slices.Contains(names, name) }

// DescribeTopic reports the settings of a topic. Among the sources of each, the topic's own value precedes the node's.
func (st *Live) DescribeTopic(c store.TopicConfig, names []string, synonyms, docs bool) []Described {
	unset := c // a default can depend on the topic's other settings, and on the feature level
	unset.Set = nil

	var all []Described
	for _, t := range store.Settings() {
		if t.Hidden || !Asked(names, t.Name) {
			continue
		}
		_, set := c.Set[t.Name]
		if strings.HasPrefix(t.Name, store.IDSettingPrefix) && !set && !c.IDs.On() && len(names) == 0 {
			continue // tools that copy all settings of a topic to Kafka would be rejected there
		}
		if (t.Name == owner.Setting || t.Name == protect.Setting) && !set && len(names) == 0 {
			continue
		}

		var chain []sourced
		if v, ok := c.Set[t.Name]; ok {
			chain = append(chain, sourced{t.Name, v, kmsg.ConfigSourceDynamicTopicConfig})
		}
		if t.Server != "" {
			chain = append(chain, st.chain(t.Server, t.Synonyms, t.Default)...)
		} else {
			chain = append(chain, sourced{t.Name, unset.Value(t.Name), kmsg.ConfigSourceDefaultConfig})
		}

		// A floor has the source of the default that it overrides, so that no tool takes it for a setting of the topic.
		if value := c.Value(t.Name); !set && protect.On(c.Set) && value != st.store.Defaults().Value(t.Name) {
			chain = slices.Insert(chain, 0, sourced{protect.FloorPrefix + t.Name, value, chain[0].source})
		}
		d := described(t.Name, c.Value(t.Name), kmsg.ConfigType(t.Type), t.Doc, chain, synonyms, docs)
		if t.Type == store.TypeInt {
			d = withNulls(d)
		}
		all = append(all, d)
	}
	return all
}

// withNulls reports a number that has no value as null, as Kafka does. A mirror of any release leaves such a setting
// alone, whereas it would copy a value that stood for "no limit" to a target that rejects it.
func withNulls(d Described) Described {
	if *d.Value == "" {
		d.Value = nil
	}
	for i, s := range d.ConfigSynonyms {
		if *s.Value == "" {
			d.ConfigSynonyms[i].Value = nil
		}
	}
	return d
}

// described builds one setting of a response from the chain of its sources, of which the first is in force.
func described(name, value string, kind kmsg.ConfigType, doc string, chain []sourced, synonyms,
	docs bool) Described {
	d := Described{Name: name, Value: new(value), ConfigType: kind, Source: chain[0].source,
		IsDefault: chain[0].source == kmsg.ConfigSourceDefaultConfig}
	if docs {
		d.Documentation = new(doc)
	}
	if synonyms {
		for _, c := range chain {
			d.ConfigSynonyms = append(d.ConfigSynonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
				Name: c.name, Value: new(c.value), Source: c.source})
		}
	}
	return d
}
