package adminapi

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/kafkaconf"
	"sekali/internal/feature"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
	"sekali/internal/storage/store"
)

func groupResource(id string) *api.Refused {
	if id == "" {
		return api.Refuse(kerr.InvalidRequest, "Name a group; the defaults for all groups are the broker's group.* settings.")
	}
	return nil
}

// noList is the list of an alterFunc for a group. Kafka appends to no setting of a group.
func noList(string) (string, bool) { return "", false }

func (s *Handlers) alterGroupSettings(id string, by author, b *batch, fn alterFunc) *api.Refused {
	if no := groupResource(id); no != nil {
		return no
	}

	s.awaitHeldTopics(id, fn)

	conf, old := s.settings.Current(), s.store.GroupConfig(id)
	edit := store.EditGroup(id, func(set map[string]string) error {
		before := maps.Clone(set)
		if err := fn(set, noList); err != nil {
			return err
		}
		if no := s.authorizeLetters(id, by.caller, before, set); no != nil {
			return no
		}

		keepFormer(before, set)
		if s.listsLetterTopics(id, before) {
			listLetterTopic(before, set)
		}

		if err := kafkaconf.CheckGroup(set, conf.Get); err != nil {
			return api.Refuse(kerr.InvalidConfig, "Setting "+err.Error())
		}
		if err := grouphold.Settle(before, set, s.settings.Spares().Get(id) != nil); err != nil {
			return api.Refuse(kerr.InvalidConfig, "Setting "+err.Error())
		}
		if outrunsCoordinator(before, set) {
			return api.Refuse(kerr.RequestTimedOut, "The group's coordinator has not yet listed the topics that the group "+
				"reads, and "+grouphold.TopicsSetting+" must name those. Try again when the coordinator is available.")
		}
		if no := checkHeldTopics(before, set, s.store.Catalog()); no != nil {
			return no
		}
		if err := feature.CheckGroup(s.level(), old, set); err != nil {
			return api.Refuse(kerr.InvalidConfig, err.Error())
		}
		return nil
	})
	b.add(edit, func(err error) *api.Refused { return s.groupAltered(id, old, err) })
	return nil
}

// authorizeLetters checks a change of what a queue copies into its dead-letter topic. The node writes the letters with
// its own rights, so the caller must be allowed to copy those records itself.
func (s *Handlers) authorizeLetters(id string, caller api.Caller, before, set map[string]string) *api.Refused {
	if s.authorizer == nil || s.authorizer.May(caller.Who(), auth.Alter, auth.Cluster, auth.ClusterName) {
		return nil // the caller could grant itself any right, as a mirror's user can
	}

	changes := func(name string) bool { return strings.TrimSpace(before[name]) != strings.TrimSpace(set[name]) }
	if !slices.ContainsFunc([]string{share.DeadTopicSetting, feature.DeadCopySetting, share.TopicSetting}, changes) {
		return nil
	}

	sources := []string{strings.TrimSpace(before[share.TopicSetting]), strings.TrimSpace(set[share.TopicSetting])}
	if queue := s.settings.Spares().Get(id); queue != nil {
		sources = slices.AppendSeq(sources, maps.Keys(queue.Fresh))
	}
	for _, topic := range sources {
		if topic != "" && !s.guard.May(caller, auth.Read, auth.Topic, topic) {
			return api.Refuse(kerr.TopicAuthorizationFailed, "To change a queue's topic or its dead letters, you need "+
				"Read on the queue's topics.")
		}
	}

	target := strings.TrimSpace(set[share.DeadTopicSetting])
	if target != "" && !s.guard.May(caller, auth.Write, auth.Topic, target) {
		return api.Refuse(kerr.TopicAuthorizationFailed, "To name a dead-letter topic, or to change what it gets, "+
			"you need Write on that topic.")
	}
	return nil
}

// keepFormer restores the share.FormerSettings that a request has removed. Only one that gives a list a value can
// shorten it, because a tool that resets the settings that it does not know would give up last copies.
func keepFormer(before, set map[string]string) {
	for _, list := range share.FormerSettings {
		if _, given := set[list]; !given && before[list] != "" {
			set[list] = before[list]
		}
	}
}

// listsLetterTopics reports whether a group may have letters, and the cluster can store where they are. A mirror's
// target has only the settings of a queue, and a mirror of 0.4.0 waits for it to have no others than the source.
func (s *Handlers) listsLetterTopics(id string, own map[string]string) bool {
	mayHaveLetters := s.settings.Spares().Get(id) != nil || slices.Contains(feature.OfGroup(own), feature.QueueRules)
	return mayHaveLetters && s.level() >= feature.Named(feature.QueueRules).Level
}

// listLetterTopic adds a dead-letter topic that a request replaces or removes to the former ones. It does not ask
// whether letters are open, since one may be written at this moment.
func listLetterTopic(before, set map[string]string) {
	const list = share.FormerDeadTopicsSetting

	was := strings.TrimSpace(before[share.DeadTopicSetting])
	replaced := was != strings.TrimSpace(set[share.DeadTopicSetting])
	if replaced && store.CheckName(was) == nil {
		set[list] = strings.Join(share.Entries(set[list], was), ",")
	}
}

// groupAltered puts a group's new settings into effect, unless storing them has failed with err.
func (s *Handlers) groupAltered(id string, old map[string]string, err error) *api.Refused {
	switch {
	case errors.Is(err, store.ErrGroupSettings):
		return api.Refuse(kerr.PolicyViolation, api.ClientText(err))
	case err != nil:
		return api.RefuseErr(err)
	}

	s.settings.FollowGroups()
	name, now := clipTo(id, store.NameBytesMax), s.store.GroupConfig(id)
	s.settings.WarnOfGroup(name, old, now)
	for _, setting := range slices.Sorted(maps.Keys(old)) {
		if _, kept := now[setting]; !kept {
			s.log.Info("a request has removed a setting of a group", "group", name, "setting", setting,
				"was", api.Clip(old[setting]))
		}
	}
	return nil
}

// guardLetterTopic rejects an AlterConfigs that leaves out a group's dead-letter topic, without which rejected records
// are dropped. Any other setting that it leaves out falls back to its default, as in Kafka.
func (s *Handlers) guardLetterTopic(at resource, set map[string]string) *api.Refused {
	_, named := set[share.DeadTopicSetting]
	isGroup := at.kind == kmsg.ConfigResourceTypeGroupConfig
	if !isGroup || named || s.store.GroupConfig(at.name)[share.DeadTopicSetting] == "" {
		return nil
	}

	return api.Refuse(kerr.PolicyViolation, "The request leaves out "+share.DeadTopicSetting+", so the queue would "+
		"drop records that fail. Name the setting; an empty value accepts the loss.")
}

// configuredGroups lists the groups that have settings of their own.
func (s *Handlers) configuredGroups() []string {
	all, _ := s.store.GroupSettings(0)
	return slices.Sorted(maps.Keys(all))
}
