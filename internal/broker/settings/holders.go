package settings

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"sekali/internal/share"
	"sekali/meta"
)

// holderCache has the result of Holders for one version of the groups' settings and one state of the metadata.
type holderCache struct {
	mu      sync.Mutex
	version uint64
	queues  []string // sorted; those with share.HoldSetting
	state   *meta.State
	byTopic map[[16]byte][]string
}

// Holders is hold.Holders. Both the settings and the topics of a queue are in the metadata, so every node knows them
// from its start on, whether or not the queue's coordinator runs.
func (st *Live) Holders() (byTopic map[[16]byte][]string, known bool) {
	c := &st.holders
	c.mu.Lock()
	defer c.mu.Unlock()

	state := st.spares.Version()
	if state == nil {
		return nil, false
	}

	stored, version := st.store.GroupSettings(c.version)
	if version != c.version {
		c.version, c.state = version, nil
		c.queues = slices.DeleteFunc(slices.Sorted(maps.Keys(stored)), func(id string) bool { return !holds(stored[id]) })
	}

	if state != c.state {
		c.state, c.byTopic = state, map[[16]byte][]string{}
		for _, id := range c.queues {
			if g := st.spares.Get(id); g != nil {
				for _, topic := range g.Fresh {
					c.byTopic[topic.ID] = append(c.byTopic[topic.ID], id)
				}
			}
		}
	}
	return c.byTopic, true
}

func holds(own map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(own[share.HoldSetting]), "true")
}
