package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/node/notes"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// gapSearchMax bounds the questions to the leaders and the bucket that the check of one window needs.
const gapSearchMax = 5 * time.Second

// windowChange is a change of a topic's own settings, with what it means for the deduplication window.
type windowChange struct {
	old, set map[string]string
	was, is  idmap.Config
}

func windowChangeOf(old, set map[string]string, defaults store.TopicConfig) windowChange {
	before, _ := store.ParseTopic(old, defaults)
	after, _ := store.ParseTopic(set, defaults) // the store reports invalid settings
	return windowChange{old, set, before.IDs, after.IDs}
}

// widens reports whether the window is to cover ids that it has not covered.
func (c windowChange) widens() bool {
	return c.is.On() && (c.is.WindowMs > c.was.WindowMs || c.is.Header != c.was.Header)
}

// windowGap returns the rejection that applies if an edit turns out to widen a topic's window, or nil if the window
// would cover all its records. It runs before the change, which holds the store's lock and so cannot wait for other
// nodes.
//
// A mirror's copy must follow its source, so it is not checked.
func (s *Handlers) windowGap(t *store.Topic, by author, defaults store.TopicConfig,
	edit func(map[string]string) error) *api.Refused {
	if by.acceptsGap || by.mirror != "" {
		return nil
	}

	set := map[string]string{}
	maps.Copy(set, t.Config.Set)
	if edit(set) != nil { // the change itself reports that
		return nil
	}
	c := windowChangeOf(t.Config.Set, set, defaults)
	if !c.widens() {
		return api.Refuse(kerr.RequestTimedOut, "nothing was changed: another request has shortened the window meanwhile; "+
			"try again")
	}

	ctx, cancel := clock.WithTimeout(context.Background(), s.clk, gapSearchMax)
	defer cancel()

	switch cause, err := s.gapCause(ctx, t, c); {
	case err != nil:
		return api.Refuse(kerr.RequestTimedOut, fmt.Sprintf("nothing was changed: cannot tell whether that window would "+
			"cover all its records: %s. Try again, or if no stored record will be sent again, run: %s",
			api.ClientText(err), c.consent(t.Name)))
	case cause != "":
		return api.Refuse(kerr.InvalidConfig, fmt.Sprintf("nothing was changed: %s. If those records will not be sent "+
			"again, run this once, after which the same change is accepted from any program: %s", cause, c.consent(t.Name)))
	}
	return nil
}

// gapCause says why a window would leave out stored records, or returns "".
func (s *Handlers) gapCause(ctx context.Context, t *store.Topic, c windowChange) (string, error) {
	since := s.clk.Wall() - c.is.WindowMs
	if c.is.PerPartition && s.grownAt(t) > since {
		stored, err := s.hasRecords(ctx, t)
		if stored || err != nil {
			return "partitions were added within that window, so under the scope 'partition' the duplicates of older " +
				"records could miss their originals and be stored again. With sekali.dedup.scope=topic in the same " +
				"change, which allows 64 partitions, the window covers them", err
		}
	}

	left, err := s.leftDiskSince(ctx, t, since)
	if left || err != nil {
		return "some records of that window are only in the bucket, from which no ids are read, so their duplicates " +
			"would be stored again", err
	}
	return "", nil
}

// grownAt returns the date at which partitions were last added to a topic under a window, or math.MinInt64.
func (s *Handlers) grownAt(t *store.Topic) int64 {
	record := struct {
		GrownMs int64 `json:"grown_ms"`
	}{math.MinInt64}

	if state := s.metadata(); state != nil {
		item, _ := state.Get("topic/" + t.Name)
		_ = json.Unmarshal(item.Value, &record) // the catalog was made from it, unless the topic is gone by now
	}
	return record.GrownMs
}

func (s *Handlers) hasRecords(ctx context.Context, t *store.Topic) (bool, error) {
	starts, errStarts := s.leaderOffsets(ctx, t, earliestOffset)
	ends, errEnds := s.leaderOffsets(ctx, t, latestOffset)
	return !slices.Equal(starts, ends), cmp.Or(errStarts, errEnds)
}

// metadata returns nil if it cannot be read.
func (s *Handlers) metadata() *meta.State {
	return notes.Store{Meta: store.TierMeta{MetadataStore: s.meta, Store: s.store}}.State()
}

// leftDiskSince reports whether a record that arrived at or after a date is only in the bucket. The leaders' disks
// decide, since a follower deletes only what its leader has.
func (s *Handlers) leftDiskSince(ctx context.Context, t *store.Topic, date int64) (bool, error) {
	keys, err := s.tierKeysSince(t, date)
	if len(keys) == 0 {
		return false, err
	}
	localStarts, err := s.leaderOffsets(ctx, t, earliestLocal)
	if err != nil {
		return false, err
	}

	for p, key := range keys {
		localStart := localStarts[p]
		if localStart <= key.Start {
			continue
		}
		if localStart >= key.End || key.Manifest == "" || s.core.Tier() == nil {
			return true, nil
		}

		manifest, err := tierformat.LoadManifest(ctx, s.core.Tier().Bucket(), key)
		if err != nil {
			return false, err
		}
		left := func(o tierformat.Object) bool { return o.From < localStart && o.Written >= date }
		if slices.ContainsFunc(manifest.Objects, left) {
			return true, nil
		}
	}
	return false, nil
}

// tierKeysSince returns, by partition, the keys of the tiers that have a record which arrived at or after a date.
func (s *Handlers) tierKeysSince(t *store.Topic, date int64) (map[int]tierformat.Key, error) {
	state := s.metadata()
	if state == nil {
		return nil, store.ErrNoQuorum
	}

	keys := map[int]tierformat.Key{}
	for p := range t.Partitions {
		item, tiered := state.Get(tierformat.ID{Topic: t.ID, Partition: int32(p)}.Key())
		if !tiered {
			continue
		}

		key, err := tierformat.DecodeKey(item.Value)
		if err != nil {
			return nil, err
		}
		if key.Holds() && key.Written >= date {
			keys[p] = key
		}
	}
	return keys, nil
}

// plainWord matches what a shell takes literally.
var plainWord = regexp.MustCompile(`^[\w.=-]+$`)

// consent returns the command that makes the change to the window whatever it leaves out.
func (c windowChange) consent(topic string) string {
	words := []string{"sekali topic alter", topic}
	for _, name := range slices.Sorted(maps.Keys(c.set)) {
		if !strings.HasPrefix(name, store.IDSettingPrefix) || c.set[name] == c.old[name] {
			continue
		}

		word := name + "=" + c.set[name]
		if !plainWord.MatchString(word) {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		words = append(words, "--set", word)
	}

	for _, name := range slices.Sorted(maps.Keys(c.old)) {
		if _, kept := c.set[name]; !kept && strings.HasPrefix(name, store.IDSettingPrefix) {
			words = append(words, "--unset", name)
		}
	}
	return strings.Join(append(words, "--yes"), " ")
}
