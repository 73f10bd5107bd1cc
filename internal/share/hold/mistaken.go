package hold

import (
	"context"
	"maps"
	"slices"

	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
)

// convertMistaken gives a consumer group's hold to those of this node's consumer groups that have a queue's. The node
// that takes the request cannot: only a group's coordinator knows its kind, and the group may not exist yet.
func (l *Lists) convertMistaken(ctx context.Context) {
	if l.c.NoQueues == nil {
		return
	}

	reads, _ := l.ask(ctx, l.c.NoQueues())
	maps.DeleteFunc(reads, func(_ string, topics []string) bool { return len(topics) == 0 })
	if len(reads) == 0 {
		return
	}

	ctx, cancel := clock.WithTimeout(ctx, l.c.Clock, stepWait)
	defer cancel()

	// The next update lists the topics, and until then the hold covers all.
	groups := slices.Sorted(maps.Keys(reads))
	err := l.c.Edit(ctx, groups, func(_ string, settings map[string]string) {
		if value, has := settings[share.HoldSetting]; has && !grouphold.On(settings) {
			settings[grouphold.EnableSetting] = value
			delete(settings, share.HoldSetting)
		}
	})
	if err != nil { // the next round tries again
		return
	}

	for _, id := range groups {
		l.c.Log.Info("a consumer group's "+share.HoldSetting+" has become "+grouphold.EnableSetting, "group", id)
	}
}
