package adminapi

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/kafkaconf"
	"sekali/store"
)

func groupResource(id string) *api.Refused {
	if id == "" {
		return api.Refuse(kerr.InvalidRequest, "Name a group; the defaults for all groups are the broker's group.* settings.")
	}
	return nil
}

func (s *Handlers) alterGroupSettings(id string, validateOnly bool, fn alterFunc) *api.Refused {
	if no := groupResource(id); no != nil {
		return no
	}
	conf, old := s.settings.Current(), s.store.GroupConfig(id)
	noList := func(string) (string, bool) { return "", false } // Kafka appends to no setting of a group
	err := s.store.UpdateGroup(id, validateOnly, func(set map[string]string) error {
		if err := fn(set, noList); err != nil {
			return err
		}
		if err := kafkaconf.CheckGroup(set, conf.Get); err != nil {
			return api.Refuse(kerr.InvalidConfig, "Setting "+err.Error())
		}
		return nil
	})
	switch {
	case errors.Is(err, store.ErrGroupSettings):
		return api.Refuse(kerr.PolicyViolation, api.ClientText(err))
	case err != nil:
		return api.RefuseErr(err)
	}
	s.settings.FollowGroups()
	s.settings.WarnOfGroup(clipTo(id, store.NameBytesMax), old, s.store.GroupConfig(id))
	return nil
}

// configuredGroups lists the groups that have settings of their own.
func (s *Handlers) configuredGroups() []string {
	all, _ := s.store.GroupSettings(0)
	return slices.Sorted(maps.Keys(all))
}
