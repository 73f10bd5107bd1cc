package unread

import (
	"log/slog"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

func TestOrderOfARefusalAndACommit(t *testing.T) {
	refusal := Refusal{Start: 6, At: 5 * time.Second, Slack: 2 * time.Second}

	for name, c := range map[string]struct {
		commit offsetMove
		lost   bool
	}{
		"earlier":                 {offsetMove{at: 2 * time.Second, skipTo: 10}, false},
		"in doubt, to the start":  {offsetMove{at: 4 * time.Second, skipTo: 6}, false},
		"in doubt, and beyond it": {offsetMove{at: 4 * time.Second, skipTo: 10}, true},
		"later":                   {offsetMove{at: 6 * time.Second, skipTo: 6}, true},
	} {
		if got := refusal.precedes(c.commit); got != c.lost {
			t.Errorf("%s: lost is %v", name, got)
		}
	}
}

func TestACommitWaitsForItsLeadersReport(t *testing.T) {
	topic := &store.Topic{Name: "t", Partitions: make([]*plog.Log, 1)}
	catalog := &store.Catalog{ByName: map[string]*store.Topic{"t": topic}}

	for name, c := range map[string]struct {
		topic   string
		in      *partition
		waiting int
	}{
		"no report":     {"t", nil, 1},
		"old report":    {"t", &partition{topic: topic, stale: true}, 1},
		"new report":    {"t", &partition{topic: topic}, 0},
		"deleted topic": {"gone", nil, 0},
	} {
		w, tp := New(clock.Real(), slog.New(slog.DiscardHandler)), group.TP{Topic: c.topic}
		w.commits.add(offsetMove{group: "g", tp: tp, offset: 2, skipTo: 10})

		w.checkCommits(&view{w: w, catalog: catalog, partitions: map[group.TP]*partition{tp: c.in}})
		if got := len(w.commits.take()); got != c.waiting {
			t.Errorf("%s: %d commits wait", name, got)
		}
	}
}
