package adminapi

import (
	"cmp"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/idmap"
	"sekali/internal/node/notes"
	"sekali/internal/tier/tierformat"
	"sekali/store"
)

// windowReach is what the check of a window needs to know. It is gathered first, because a change of settings runs
// under the store's lock.
type windowReach struct {
	topic     string
	defaults  store.TopicConfig
	tierAgeMs int64 // of the topic's newest record in the tier
	oldNode   bool  // one runs a release up to 0.6.0
	offsets   int64 // of the largest partition
}

func (s *Handlers) windowReach(t *store.Topic, defaults store.TopicConfig) windowReach {
	view := s.core.View()
	return windowReach{t.Name, defaults, s.ageInTier(t), view != nil && !view.FillsWindows(), mostOffsets(t)}
}

// mostOffsets returns math.MaxInt64 if this node has no replica of a partition.
func mostOffsets(t *store.Topic) (most int64) {
	for _, l := range t.Partitions {
		if l == nil {
			return math.MaxInt64
		}

		offsets := l.Offsets()
		most = max(most, offsets.End-offsets.Start)
	}
	return most
}

// check rejects a new or longer window of message ids, or another header, if a replica might not read all records of
// that window. Replicas read ids only from their disks, and each may have deleted what the tier has.
//
// A mirror's copy must follow its source, so it is not checked.
func (r windowReach) check(by author, old, set map[string]string) *api.Refused {
	if by.acceptsGap || by.mirror != "" {
		return nil
	}

	before, _ := store.ParseTopic(old, r.defaults)
	after, _ := store.ParseTopic(set, r.defaults) // the store reports invalid settings
	was, is := before.IDs, after.IDs

	widens := is.WindowMs > was.WindowMs || is.Header != was.Header
	if !is.On() || !widens {
		return nil
	}

	// Such a release takes a limited number of ids into a first window, and none into a longer one.
	if r.oldNode && (was.On() || r.offsets > int64(cmp.Or(is.MaxIDs, idmap.MaxIDsDefault))) {
		return api.Refuse(kerr.InvalidConfig, fmt.Sprintf("nothing was changed: a node of 0.6.0 or earlier may not read "+
			"all records of that window, so their repeats would be stored again. First upgrade or remove it, even if it "+
			"is down. If no stored record will be sent again, use `sekali topic alter %s` with --yes", r.topic))
	}

	if r.tierAgeMs > is.WindowMs {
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
