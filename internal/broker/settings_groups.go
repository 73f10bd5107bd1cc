package broker

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"sekali/group"
	"sekali/internal/kafkaconf"
	"sekali/store"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupSettings are the rows of serverSettings for the migration of groups, and the limits of their own settings.
func groupSettings() []Setting {
	const policy = "group.consumer.migration.policy"
	all := []Setting{{Name: policy, Type: kmsg.ConfigTypeString,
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
	for _, of := range slices.Sorted(maps.Keys(groupDocs)) {
		for which, word := range map[string]string{"min": "least", "max": "greatest"} {
			kafka, _ := kafkaconf.Lookup("group." + strings.Replace(of, ".", "."+which+".", 1))
			all = append(all, Setting{Name: kafka.Name, Type: kafka.Type,
				Doc: "The " + word + " " + of + " that a group may set for itself.",
				get: func(c *Config) string { return cmp.Or(c.idle[kafka.Name], kafka.Default) },
				set: func(c *Config, v string) error { return c.setIdle(kafka.Name, v) }})
		}
	}
	return all
}

// groupDocs describe the group settings that have an effect.
var groupDocs = map[string]string{
	kafkaconf.GroupSession:        "A member of the consumer protocol silent for this long is removed.",
	kafkaconf.GroupHeartbeat:      "How often members of the consumer protocol send a heartbeat.",
	kafkaconf.GroupAssignInterval: "The least time between two assignments; if set, it holds for a group of any size.",
}

// followGroups puts the stored settings of groups into force, if they have changed.
func (st *settings) followGroups() {
	st.groupsMu.Lock()
	defer st.groupsMu.Unlock()
	stored, version := st.store.GroupSettings(st.groupsVersion)
	if version == st.groupsVersion {
		return
	}
	if len(stored) > 0 { // an import or another node may have stored them
		if err := st.store.UseFeature(store.FeatureGroupSettings); err != nil {
			st.log.Error("group settings are not listed among the directory's features", "err", err)
		}
	}
	conf, all := st.conf(), make(map[string]group.Settings, len(stored))
	for id, set := range stored {
		session, _ := kafkaconf.GroupValue(kafkaconf.GroupSession, set, conf.Get)
		beat, _ := kafkaconf.GroupValue(kafkaconf.GroupHeartbeat, set, conf.Get)
		if beat >= session { // the broker's settings have changed since the group's were checked
			beat = max(session/3, 1)
		}
		interval, own := kafkaconf.GroupValue(kafkaconf.GroupAssignInterval, set, conf.Get)
		if !own {
			interval = -1
		}
		all[id] = group.Settings{SessionMs: int32(session), HeartbeatMs: int32(beat), AssignIntervalMs: int32(interval)}
	}
	st.groups.Store(&all)
	st.groupsVersion = version
}

// ofGroup is group.Config.Settings.
func (st *settings) ofGroup(id string) (own group.Settings, ok bool) {
	if all := st.groups.Load(); all != nil {
		own, ok = (*all)[id]
	}
	return own, ok
}

func groupResource(id string) *refused {
	if id == "" {
		return refuse(kerr.InvalidRequest, "Name a group; the defaults for all groups are the broker's group.* settings.")
	}
	return nil
}

// describeGroupSettings reports the settings of a group, which need not exist: its own, then the broker's.
func (s *Server) describeGroupSettings(id string, names []string, synonyms, docs bool) ([]describedConfig, *refused) {
	if no := groupResource(id); no != nil {
		return nil, no
	}
	conf, set := s.settings.conf(), s.store.GroupConfig(id)
	var all []describedConfig
	for _, t := range kafkaconf.GroupSettings() {
		value, own := set[t.Name]
		if !asked(names, t.Name) || t.Internal && !own {
			continue
		}
		chain := []sourced{{t.Name, t.Default, kmsg.ConfigSourceDefaultConfig}}
		if t.Broker != "" {
			_, _, chain = s.nodeSetting(t.Broker, conf)
		}
		if own {
			chain = slices.Insert(chain, 0, sourced{t.Name, value, kmsg.ConfigSourceGroupConfig})
		} else {
			value = t.Inherited(conf.Get)
		}
		doc := cmp.Or(groupDocs[t.Name], "No effect on this broker.")
		all = append(all, described(t.Name, value, t.Type, doc, chain, synonyms, docs))
	}
	return all, nil
}

func (s *Server) alterGroupSettings(id string, validateOnly bool, fn alterFunc) *refused {
	if no := groupResource(id); no != nil {
		return no
	}
	conf, old := s.settings.conf(), s.store.GroupConfig(id)
	noList := func(string) (string, bool) { return "", false } // Kafka appends to no setting of a group
	err := s.store.UpdateGroup(id, validateOnly, func(set map[string]string) error {
		if err := fn(set, noList); err != nil {
			return err
		}
		if err := kafkaconf.CheckGroup(set, conf.Get); err != nil {
			return refuse(kerr.InvalidConfig, "Setting "+err.Error())
		}
		return nil
	})
	switch {
	case errors.Is(err, store.ErrGroupSettings):
		return refuse(kerr.PolicyViolation, clientText(err))
	case err != nil:
		return refuseErr(err)
	}
	s.settings.followGroups()
	fresh := slices.Sorted(maps.Keys(changedValues(old, s.store.GroupConfig(id))))
	warnIdle(s.log, slices.DeleteFunc(fresh, func(name string) bool { return groupDocs[name] != "" }),
		"group", clipTo(id, store.NameBytesMax))
	return nil
}

// configuredGroups lists the groups that have settings of their own.
func (s *Server) configuredGroups() []string {
	all, _ := s.store.GroupSettings(0)
	return slices.Sorted(maps.Keys(all))
}
