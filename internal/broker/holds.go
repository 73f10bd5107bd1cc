package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/feature"
	"sekali/internal/share/hold"
	"sekali/internal/storage/store"
)

// newHeldLists comes before the store and the coordinators open, so its functions look those up when they are called.
func newHeldLists(s *Server) *hold.Lists {
	reads := func(group string, done func([]string, *kerr.Error)) {
		switch {
		case s.store.Catalog().ByName[engine.OffsetsTopic] == nil: // no group exists yet, and none has a coordinator
			done(nil, nil)
		case !s.core.Shares().Coordinates(group):
			done(nil, kerr.NotCoordinator)
		default:
			s.engine.Groups().Reads(group, done)
		}
	}

	edit := func(ctx context.Context, groups []string, edit func(string, map[string]string)) error {
		var edits []store.Edit
		for _, id := range groups {
			edits = append(edits, store.EditGroup(id, func(settings map[string]string) error {
				edit(id, settings)
				return nil
			}))
		}
		return errors.Join(s.store.Apply(ctx, false, edits...)...)
	}

	mistaken := func() map[string]bool {
		if cluster.LevelOf(s.topology.View()) < feature.Named(feature.GroupHolds).Level {
			return nil
		}
		return s.settings.MistakenHolds()
	}

	return hold.NewLists(hold.ListConfig{
		Clock: s.clk, Log: s.log, Groups: s.settings.HoldingGroups, Reads: reads, Edit: edit,
		Mistaken: mistaken,
		Exists:   func(topic string) bool { return s.store.Catalog().ByName[topic] != nil },
	})
}
