package settings

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"sekali/internal/share"
	"sekali/meta"
	"sekali/store"
)

// holderCache has the result of Holders for one version of the groups' settings, of the metadata and of the catalog.
type holderCache struct {
	mu      sync.Mutex
	version uint64
	queues  []holder // sorted
	state   *meta.State
	catalog *store.Catalog
	byTopic map[[16]byte][]string
}

// holder is a queue with share.HoldSetting.
type holder struct {
	id    string
	named []string // the topics that its settings name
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

	// The queues that hold change only with the groups' settings. Clearing the state has their topics looked up again.
	stored, version := st.store.GroupSettings(c.version)
	if version != c.version {
		c.version, c.queues = version, holdersAmong(stored)
		c.state = nil
	}

	catalog := st.store.Catalog()
	if state != c.state || catalog != c.catalog {
		c.state, c.catalog = state, catalog
		c.byTopic = map[[16]byte][]string{}
		for _, h := range c.queues {
			for topic := range h.topics(st.spares.Get(h.id), catalog) {
				c.byTopic[topic] = append(c.byTopic[topic], h.id)
			}
		}
	}
	return c.byTopic, true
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
