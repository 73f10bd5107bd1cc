package settings

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/kafkaconf"
	"sekali/internal/feature"
	"sekali/internal/group"
)

// groupSettings are the rows of serverSettings for the migration of groups, and the limits of their own settings.
func groupSettings() []Setting {
	const policy = "group.consumer.migration.policy"
	all := []Setting{{Name: policy, Type: kmsg.ConfigTypeString, Shared: true,
		Doc: "How a group with members may change its protocol: bidirectional, upgrade, downgrade or disabled.",
		get: func(c *Config) string { return string(cmp.Or(c.Groups.Migration, group.Defaults().Migration)) },
		set: func(c *Config, v string) error {
			kafka, _ := kafkaconf.Lookup(policy)
			v, err := kafka.Parse(v)
			if err == nil {
				c.Groups.Migration = group.Migration(strings.ToLower(v))
			}
			return err
		}}}

	for _, s := range feature.GroupSettings {
		if !s.OfQueues() && s.Type == feature.AsKafka {
			all = append(all, limitRows(s.Name)...)
		}
	}
	return append(all, queueRows()...)
}

// limitRows returns the rows for the broker's minimum and maximum of a group setting.
func limitRows(of string) []Setting {
	row := func(which, word string) Setting {
		return kafkaRow("group."+strings.Replace(of, ".", "."+which+".", 1),
			"The "+word+" "+of+" that a group may set for itself.")
	}
	return []Setting{row("min", "least"), row("max", "greatest")}
}

// kafkaRow is a setting with Kafka's type, bounds and default, which is read by its name.
func kafkaRow(name, doc string) Setting {
	kafka, _ := kafkaconf.Lookup(name)
	return Setting{Name: name, Type: kafka.Type, Shared: true, Doc: doc,
		get: func(c *Config) string { return cmp.Or(c.idle[name], kafka.Default) },
		set: func(c *Config, v string) error { return c.setIdle(name, v) }}
}

// FollowGroups puts the stored settings of groups into force, if they have changed.
func (st *Live) FollowGroups() {
	st.groupsMu.Lock()
	defer st.groupsMu.Unlock()
	stored, version := st.store.GroupSettings(st.groupsVersion)
	if version == st.groupsVersion {
		return
	}

	if len(stored) > 0 { // an import or another node may have stored them
		if err := st.store.UseFeature(feature.OwnSettings); err != nil {
			st.log.Error("group settings are not listed among the directory's features", "err", err)
		}
	}

	conf, all := st.Current(), make(map[string]group.Settings, len(stored))
	for id, set := range stored {
		session, _ := kafkaconf.GroupValue(feature.SessionSetting, set, conf.Get)
		beat, _ := kafkaconf.GroupValue(feature.HeartbeatSetting, set, conf.Get)
		if beat >= session { // the broker's settings have changed since the group's were checked
			beat = max(session/3, 1)
		}
		interval, own := kafkaconf.GroupValue(feature.AssignIntervalSetting, set, conf.Get)
		if !own {
			interval = -1
		}
		all[id] = group.Settings{SessionMs: int32(session), HeartbeatMs: int32(beat), AssignIntervalMs: int32(interval)}
	}

	st.groups.Store(&all)
	st.groupsVersion = version
}

// OfGroup is group.Config.Settings.
func (st *Live) OfGroup(id string) (own group.Settings, ok bool) {
	if all := st.groups.Load(); all != nil {
		own, ok = (*all)[id]
	}
	return own, ok
}

// DescribeGroup reports the settings of a group, which need not exist: its own, then the broker's.
func (st *Live) DescribeGroup(id string, names []string, synonyms, docs bool) []Described {
	conf := st.Current()
	set := st.store.GroupConfig(id)

	var all []Described
	for _, t := range kafkaconf.GroupSettings() {
		value, own := set[t.Name]
		if !Asked(names, t.Name) || (t.Internal && !own) {
			continue
		}

		chain := []sourced{{t.Name, t.Default, kmsg.ConfigSourceDefaultConfig}}
		if t.Broker != "" {
			_, _, chain = st.nodeSetting(nil, t.Broker, conf)
		}
		if own {
			chain = slices.Insert(chain, 0, sourced{t.Name, value, kmsg.ConfigSourceGroupConfig})
		} else {
			value = t.Inherited(conf.Get)
		}
		doc := cmp.Or(feature.GroupSettingNamed(t.Name).Doc, "No effect on this broker.")
		all = append(all, described(t.Name, value, t.Type, doc, chain, synonyms, docs))
	}
	return all
}

// WarnOfGroup logs the settings of a group that are new in set and have no effect.
func (st *Live) WarnOfGroup(id string, old, set map[string]string) {
	fresh := slices.Sorted(maps.Keys(changedValues(old, set)))
	idle := slices.DeleteFunc(fresh, func(name string) bool { return feature.GroupSettingNamed(name).Doc != "" })
	warnIdle(st.log, idle, "group", id)
}
