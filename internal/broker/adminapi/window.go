package adminapi

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/node/notes"
	"sekali/internal/tier/tierformat"
	"sekali/store"
)

// tierReach is what the check of a window needs to know. It is gathered first, because a change of settings runs under
// the store's lock.
type tierReach struct {
	topic    string
	defaults store.TopicConfig
	ageMs    int64 // of the topic's newest record in the tier
}

// checkWindow rejects a new or longer window of message ids, or another header, if the tier has records from within
// that window. Replicas read ids only from their disks, and each may have deleted what the tier has.
//
// A mirror's copy must follow its source, so it is not checked.
func (r tierReach) checkWindow(by author, old, set map[string]string) *api.Refused {
	if by.acceptsGap || by.mirror != "" {
		return nil
	}

	before, _ := store.ParseTopic(old, r.defaults)
	after, _ := store.ParseTopic(set, r.defaults) // the store reports invalid settings
	was, is := before.IDs, after.IDs

	widens := is.WindowMs > was.WindowMs || is.Header != was.Header
	if !is.On() || !widens || r.ageMs > is.WindowMs {
		return nil
	}
	return api.Refuse(kerr.InvalidConfig, fmt.Sprintf("nothing was changed: some records of that window may be only in "+
		"the bucket, from which no ids are read, so their repeats would be stored again. If those records will not be "+
		"sent again, or the local retention has kept a whole window on disk, use `sekali topic alter %s` with --yes",
		r.topic))
}

// ageInTier returns the milliseconds since a topic's newest record in the tier was written. That is 0 if the metadata
// cannot tell, and math.MaxInt64 if there is none.
func (s *Handlers) ageInTier(t *store.Topic) int64 {
	state := notes.Store{Meta: store.TierMeta{MetadataStore: s.meta, Store: s.store}}.State()
	if state == nil {
		return 0
	}

	age := int64(math.MaxInt64)
	for p := range t.Partitions {
		item, tiered := state.Get(tierformat.ID{Topic: t.ID, Partition: int32(p)}.Key())
		if !tiered {
			continue
		}

		key, err := tierformat.DecodeKey(item.Value)
		if err != nil {
			return 0
		}
		if key.Holds() {
			age = min(age, s.clk.Wall()-key.Written)
		}
	}
	return age
}
