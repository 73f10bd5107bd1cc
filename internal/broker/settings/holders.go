package settings

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"sekali/internal/share"
	"sekali/internal/share/grouphold"
	"sekali/internal/share/spare"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// holderCache has the holders for one version of the groups' settings, of the metadata and of the catalog.
type holderCache struct {
	mu      sync.Mutex
	version uint64
	queues  []holder // sorted
	groups  map[string]grouphold.Hold
	state   *meta.State
	catalog *store.Catalog
	result  *holders
}

// holders are the readers that hold retention back. They are replaced, never changed.
type holders struct {
	byTopic  map[[16]byte][]string // the queues, and then the consumer groups
	groups   map[string]grouphold.Hold
	unlisted bool            // one of the groups has no list of topics yet
	mistaken map[string]bool // see MistakenHolds
}

// holder is a queue with share.HoldSetting.
type holder struct {
	id    string
	named []string // the topics that its settings name
}

// Holders is hold.Holders. Both the settings and the topics of a reader are in the metadata, so every node knows them
// from its start on, whether or not the reader's coordinator runs.
func (st *Live) Holders() (byTopic map[[16]byte][]string, known bool) {
	all := st.currentHolders()
	if all == nil {
		return nil, false
	}
	return all.byTopic, !all.unlisted
}

// HoldingGroups is hold.ListConfig.Groups.
func (st *Live) HoldingGroups() map[string]grouphold.Hold {
	if all := st.currentHolders(); all != nil {
		return all.groups
	}
	return nil
}

// MistakenHolds is hold.ListConfig.Mistaken.
func (st *Live) MistakenHolds() map[string]bool {
	if all := st.currentHolders(); all != nil {
		return all.mistaken
	}
	return nil
}

// GroupHolds is group.Config.Holds.
func (st *Live) GroupHolds(id string) bool { return grouphold.On(st.store.GroupConfig(id)) }

// HeldBy reports which kinds of readers hold a topic. A consumer group without a list may hold any.
func (st *Live) HeldBy(topic [16]byte) (queue, group bool) {
	all := st.currentHolders()
	if all == nil {
		return false, false
	}

	readers := all.byTopic[topic]
	if len(readers) == 0 {
		return false, all.unlisted
	}
	return !all.groups[readers[0]].On, all.unlisted || all.groups[readers[len(readers)-1]].On
}

// currentHolders returns nil before the node has its metadata.
func (st *Live) currentHolders() *holders {
	c := &st.holders
	c.mu.Lock()
	defer c.mu.Unlock()

	state := st.spares.Version()
	if state == nil {
		return nil
	}

	// The readers that hold change only with the groups' settings. Clearing the state has their topics looked up again.
	stored, version := st.store.GroupSettings(c.version)
	if version != c.version {
		c.version, c.queues, c.groups = version, holdersAmong(stored), holdingGroupsAmong(stored)
		c.state = nil
	}

	catalog := st.store.Catalog()
	if state != c.state || catalog != c.catalog {
		c.state, c.catalog = state, catalog
		c.result = c.lookUp(&st.spares)
	}
	return c.result
}

func (c *holderCache) lookUp(spares *spare.Records) *holders {
	all := &holders{byTopic: map[[16]byte][]string{}, groups: map[string]grouphold.Hold{}, mistaken: map[string]bool{}}
	for _, h := range c.queues {
		record := spares.Get(h.id)
		if record == nil && !c.groups[h.id].On {
			all.mistaken[h.id] = false
		}

		for topic := range h.topics(record, c.catalog) {
			all.byTopic[topic] = append(all.byTopic[topic], h.id)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		if spares.Get(id) != nil {
			all.mistaken[id] = true // a queue has taken the name
			continue
		}

		h := c.groups[id]
		all.groups[id] = h
		all.unlisted = all.unlisted || !h.Listed

		names := h.Topics
		if h.HasAll() {
			names = slices.Collect(maps.Keys(c.catalog.ByName))
		}
		for _, name := range names {
			if t := c.catalog.ByName[name]; t != nil && !store.IsInternalName(name) {
				all.byTopic[t.ID] = append(all.byTopic[t.ID], id)
			}
		}
	}
	return all
}

func holdingGroupsAmong(groups map[string]map[string]string) map[string]grouphold.Hold {
	all := map[string]grouphold.Hold{}
	for id, own := range groups {
		if h := grouphold.Of(own); h.On {
			all[id] = h
		}
	}
	return all
}

func holdersAmong(groups map[string]map[string]string) (all []holder) {
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		if own := groups[id]; holds(own) {
			letterTopics := share.LetterTopics(own[share.FormerDeadTopicsSetting], own[share.DeadTopicSetting])
			all = append(all, holder{id, append(letterTopics, strings.TrimSpace(own[share.TopicSetting]))})
		}
	}
	return all
}

// topics returns the ids of the topics that a queue's record or settings name. Going by the names holds a topic that is
// created again from its first record on. A deleted queue has no record, and holds nothing.
func (h holder) topics(record *share.Group, catalog *store.Catalog) map[[16]byte]bool {
	if record == nil {
		return nil
	}

	ids := map[[16]byte]bool{}
	for _, name := range slices.AppendSeq(slices.Clone(h.named), maps.Keys(record.Fresh)) {
		if t := catalog.ByName[name]; t != nil {
			ids[t.ID] = true
		}
	}
	return ids
}

func holds(own map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(own[share.HoldSetting]), "true")
}
