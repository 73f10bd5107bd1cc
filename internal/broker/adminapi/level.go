package adminapi

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/feature"
)

// level returns the feature level in force.
func (s *Handlers) level() int { return cluster.LevelOf(s.topology.View()) }

// checkTopicLevel rejects a change of a topic's own settings while some node may ignore it.
func (s *Handlers) checkTopicLevel(old, set map[string]string) *api.Refused {
	if err := feature.CheckTopic(s.level(), old, set); err != nil {
		return api.Refuse(kerr.InvalidConfig, err.Error())
	}
	return nil
}
