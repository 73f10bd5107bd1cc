package imaging

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/store"
)

// A mirror changes its topics only as far as its committed journal allows. So images that are taken while the journal
// stands still are a state in which the mirror could have crashed, and can be promoted (M3).

// HoldsJournals reports whether mirrors must wait with appends to the journals that the node leads.
func (s *Service) HoldsJournals() bool { return s.journalHolds.Load() > 0 }

// journalHold is a session's hold on the journals of mirrors. The zero value holds none.
type journalHold struct {
	highs map[*led]int64
	ended func()
}

// holdJournals keeps mirrors from appending to the journals that the node leads, for holdMax at most, and notes where
// each ends once it is committed.
func (n *session) holdJournals() error {
	topics := n.s.c.Store.Catalog().ByName
	journals := slices.DeleteFunc(slices.Clone(n.logs), func(l *led) bool {
		t := topics[l.name.Topic]
		return t == nil || !owner.IsJournal(t.Name, t.Config.Mirror)
	})

	n.journals.end()
	if len(journals) == 0 {
		return nil
	}

	n.s.journalHolds.Add(1)
	resume := sync.OnceFunc(func() { n.s.journalHolds.Add(-1) })
	timer := n.s.c.Clock.AfterFunc(holdMax, resume)
	n.journals = journalHold{map[*led]int64{}, func() { timer.Stop(); resume() }}

	err := n.each(journals, "is not committed", commit)
	for _, l := range journals {
		n.journals.highs[l] = l.Log.Offsets().High
	}
	return err
}

// release ends the hold, and fails if a journal has moved: the hold ran out, or an append was already under way.
func (h journalHold) release() error {
	defer h.end()
	for l, high := range h.highs {
		if l.Log.Offsets().High != high {
			return fmt.Errorf("%s was written meanwhile", l.name)
		}
	}
	return nil
}

func (h journalHold) end() {
	if h.ended != nil {
		h.ended()
	}
}

// checkOwners fails if a mirror has taken or released a topic since the view before. The backup would otherwise show
// the image from before a promotion as an ordinary topic.
func (m *Image) checkOwners(before *cluster.View) error {
	old, errOld := owners(before)
	now, errNow := owners(m.view)
	if err := errors.Join(errOld, errNow); err != nil {
		return err
	}
	if !maps.Equal(old, now) {
		return errChanged
	}

	if len(now) > 0 { // a node lists the feature only at its next tick
		m.features = append(m.features, feature.Mirror)
	}
	return nil
}

// owners returns the present owner, if any, of each topic that has ever had one.
func owners(v *cluster.View) (map[string]string, error) {
	topics, _, err := store.ReadCatalog(v.State())
	all := map[string]string{}
	for _, t := range topics {
		if t.Mirrored {
			all[t.Name] = t.Set[owner.Setting]
		}
	}
	return all, err
}
