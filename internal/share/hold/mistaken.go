package hold

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
)

// convertMistaken gives this node's groups the hold of their own kind in place of the other kind's. The node that takes
// the request cannot: only a group's coordinator knows its kind, and a name may pass from one kind to the other.
func (l *Lists) convertMistaken(ctx context.Context) {
	if l.c.Mistaken == nil {
		return
	}

	isQueue := l.c.Mistaken()
	reads, _ := l.ask(ctx, slices.Collect(maps.Keys(isQueue)))
	maps.DeleteFunc(reads, func(id string, topics []string) bool { return len(topics) == 0 && !isQueue[id] })
	if len(reads) == 0 {
		return
	}

	ctx, cancel := clock.WithTimeout(ctx, l.c.Clock, stepWait)
	defer cancel()

	groups := slices.Sorted(maps.Keys(reads))
	err := l.c.Edit(ctx, groups, func(id string, settings map[string]string) { convert(settings, isQueue[id]) })
	if err != nil { // the next round tries again
		return
	}

	for _, id := range groups {
		l.c.Log.Info("a group's retention hold is now the setting for its kind", "group", id, "queue", isQueue[id])
	}
}

// convert replaces the hold of the other kind. A queue's own setting stands, since the other one is the older.
func convert(settings map[string]string, isQueue bool) {
	switch own := settings[share.HoldSetting]; {
	case isQueue && grouphold.On(settings):
		settings[share.HoldSetting] = cmp.Or(own, "true")
		delete(settings, grouphold.EnableSetting)
		delete(settings, grouphold.TopicsSetting)
	case !isQueue && own != "" && !grouphold.On(settings):
		settings[grouphold.EnableSetting] = own // until the next update lists the topics, the hold covers all
		delete(settings, share.HoldSetting)
	}
}
