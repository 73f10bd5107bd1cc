package broker

import (
	"maps"
	"slices"

	"sekali/internal/kafkaconf"
	"sekali/store"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeNode reports broker settings: for this node its own and Kafka's, for all nodes only what was changed at run
// time.
func (s *Server) describeNode(names []string, all, synonyms, docs bool) []describedConfig {
	live := s.settings.now.Load()
	listed := slices.Collect(maps.Keys(live.cluster))
	if !all {
		listed = slices.AppendSeq(listed, maps.Keys(live.node))
		for _, t := range serverSettings {
			listed = append(listed, t.Name)
		}
		for listener, own := range live.conf.Security.ByListener {
			for setting := range own {
				listed = append(listed, listenerPrefix+listener+"."+setting)
			}
		}
		for _, t := range kafkaconf.All() {
			if !t.Internal {
				listed = append(listed, t.Name)
			}
		}
	}
	slices.Sort(listed)
	var out []describedConfig
	for _, name := range slices.Compact(listed) {
		if !asked(names, name) {
			continue
		}
		kind, doc, chain := s.nodeSetting(name, &live.conf)
		if all {
			chain = []sourced{{name, live.cluster[name], kmsg.ConfigSourceDynamicDefaultBrokerConfig}}
		}
		d := describedConfig{Name: name, ConfigType: kind, Source: kmsg.ConfigSourceDefaultConfig, IsDefault: true}
		d.IsSensitive = isSecret(name) && !IsSetting(name) || kind == kmsg.ConfigTypePassword
		if len(chain) > 0 && !d.IsSensitive {
			d = described(name, chain[0].value, kind, doc, chain, synonyms, docs)
		} else if docs {
			d.Documentation = text(doc)
		}
		d.ReadOnly = !isDynamic(name)
		out = append(out, d)
	}
	return out
}

// nodeSetting returns the type of a broker setting, its meaning, and the sources of its value. The first source has the
// value in force; there is none if the value is null.
func (s *Server) nodeSetting(name string, conf *Config) (kmsg.ConfigType, string, []sourced) {
	if t, ok := settingNamed(name); ok {
		if name == "broker.rack" && conf.rack == "" {
			return t.Type, t.Doc, nil
		}
		chain := s.settings.chain(name, nil, "")
		chain[0].value = conf.Get(name)
		return t.Type, t.Doc, chain
	}
	kafka, present := kafkaconf.Lookup(name)
	if !present {
		kafka.Type = kmsg.ConfigTypeString
	}
	if s.clustered {
		if chain, ok := conf.internalCopies(s.core.View(), name); ok {
			return kafka.Type, "What the internal topic has; setting it has no effect.", chain
		}
	}
	doc := "No effect on this broker."
	if t, ok := topicDefault(name); ok && t.Server == name {
		return kmsg.ConfigType(t.Type), t.Doc, inForce(s.settings.chain(name, t.Synonyms, t.Default), t, conf)
	} else if ok {
		doc = "Used where " + t.Server + " is not set."
	} else if _, meaning, ok := conf.clusterValue(name); ok {
		doc = meaning
	} else if meaning, ok := conf.clusterDoc(name); ok {
		doc = meaning
	} else if _, fixed := conf.fixedValue(name); fixed {
		doc = "Fixed on this broker."
	}
	return kafka.Type, doc, s.settings.idleChain(name)
}

// inForce puts the default of a topic setting, in that setting's unit, first in a chain that begins with a synonym.
func inForce(chain []sourced, t store.Setting, conf *Config) []sourced {
	if chain[0].name == t.Server {
		return chain
	}
	defaults := conf.Store.Topic
	return slices.Insert(chain, 0, sourced{t.Server, defaults.Value(t.Name), chain[0].source})
}
