package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"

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
}

// compareSettings is policy.CheckSettings, and has changed settings copied again.
func (r *run) compareSettings(
	ctx context.Context, from kmsg.Requestor, copied map[string]policy.Settings,
) map[string]error {
	failed := policy.CheckSettings(ctx, from, copied)
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, err := range failed {
		if t := r.topics[name]; t != nil && errors.Is(err, policy.ErrChanged) {
			t.settings = nil
		}
	}
	return failed
}
