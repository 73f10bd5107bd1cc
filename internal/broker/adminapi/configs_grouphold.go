package adminapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/share/grouphold"
	"sekali/internal/storage/store"
)

// A request waits this long for a coordinator's first list of held topics, which is due within a second.
const (
	heldTopicsWait = 10 * time.Second
	heldTopicsPoll = 50 * time.Millisecond
)

// checkHeldTopics rejects a list that leaves out a held topic. Only the group's coordinator knows whether the group
// reads one, and retention could delete its unread records before the coordinator has listed it again. To unset the
// list is safe, since retention then waits in all topics. So is to drop a missing topic or a mirror's copy, to which no
// retention applies.
func checkHeldTopics(before, set map[string]string, catalog *store.Catalog) *api.Refused {
	given := grouphold.Of(set)
	if !given.Listed {
		return nil
	}

	left := slices.DeleteFunc(grouphold.Of(before).Topics, func(name string) bool {
		t := catalog.ByName[name]
		atRisk := name == grouphold.All || (t != nil && t.Config.Mirror == "")
		return given.Has(name) || !atRisk
	})
	if len(left) == 0 {
		return nil
	}

	return api.Refuse(kerr.InvalidConfig, fmt.Sprintf("Setting %s leaves out %.300s, where retention waits for the "+
		"group. Keep that in the list. To release a topic, use sekali group delete-offsets, or unset the list, which "+
		"releases each topic that the group does not read.", grouphold.TopicsSetting, strings.Join(left, ",")))
}

// outrunsCoordinator reports whether a request gives the first list to a hold that is already on. Such a hold covers
// all topics, and there is no list from which checkHeldTopics could tell those that the group reads.
func outrunsCoordinator(before, set map[string]string) bool {
	was := grouphold.Of(before)
	return was.On && !was.Listed && grouphold.Of(set).Listed
}

// awaitHeldTopics delays a change of a group's settings for as long as it would outrun the coordinator, or until
// heldTopicsWait has passed.
func (s *Handlers) awaitHeldTopics(id string, fn alterFunc) {
	for range heldTopicsWait / heldTopicsPoll {
		before := s.store.GroupConfig(id)
		if !grouphold.On(before) {
			return
		}

		set := maps.Clone(before)
		if fn(set, noList) != nil || !outrunsCoordinator(before, set) {
			return
		}

		if !clock.SleepUnless(s.clk, heldTopicsPoll, s.stopped) {
			return
		}
	}
}
