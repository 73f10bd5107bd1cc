package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
)

// checkSettings drops a round if the target would keep less of its cut than the source. Other settings may follow late.
func (r *rounder) checkSettings(ctx context.Context) error {
	copied := map[string]policy.Settings{}
	r.locked(func() {
		for name, t := range r.topics {
			if t.followed() && t.settings != nil {
				copied[name] = t.settings
			}
		}
	})

	if failed := r.compareSettings(ctx, r.Source, copied); len(failed) > 0 {
		return failed[slices.Min(slices.Collect(maps.Keys(failed)))]
	}
	return nil
}

// checkSettings fails the fetched batches that may have been written under newer settings than the target has. Under
// the old ones the target could miss or displace message ids or records that the source keeps.
func (l *lane) checkSettings(ctx context.Context, feeds []*feed, fetched []source.Fetched) {
	copied := map[string]policy.Settings{}
	for i, got := range fetched {
		if s := feeds[i].settings; got.Last != nil && s != nil {
			copied[got.Topic] = s
		}
	}

	failed := l.compareSettings(ctx, l.fetcher.Broker(l.id.node), copied)
	for i, got := range fetched {
		if err := failed[got.Topic]; err != nil {
			fetched[i] = source.Fetched{Partition: got.Partition, Err: err}
		}
	}

	// The batches are judged with what was read after them, since the mirror may have been paused before the fetch.
	l.locked(func() {
		for _, f := range feeds {
			if f.part != nil {
				f.past = f.part.topic.History
			}
		}
	})
}

// compareSettings returns the topics that fail policy.CheckSettings, and enters the source's settings into the
// histories. A topic whose settings have changed loses its copied ones, so that discover copies them again.
func (r *run) compareSettings(
	ctx context.Context, from kmsg.Requestor, copied map[string]policy.Settings,
) map[string]error {
	asked := time.Now()
	seen, failed := policy.CheckSettings(ctx, from, copied)
	if err := r.observe(ctx, seen, asked); err != nil {
		for name := range seen {
			failed[name] = err
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for name, err := range failed {
		if t := r.topics[name]; t != nil && errors.Is(err, policy.ErrChanged) {
			t.settings = nil
		}
	}
	return failed
}
