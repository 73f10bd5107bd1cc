package unread

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/storage/store"
)

func TestOneSlowGroupErasesNoDiagnosis(t *testing.T) {
	clk := clock.NewSim(0)
	w := New(clk, slog.New(slog.DiscardHandler))

	hangs := false
	w.node.Store(&attached{Node: Node{
		Transactions: func(context.Context) *diagnosis.Transactions { return &diagnosis.Transactions{} },
		Describe: func(id string, done func(group.Info, *kerr.Error)) {
			if !hangs {
				done(group.Info{Members: []group.MemberInfo{{Member: "m"}}}, nil)
			} else if id == "slow" {
				clk.Advance(describeWait) // it uses up the poll's time, so that no later answer arrives either
			}
		},
	}})

	// The groups are diagnosed in this order.
	groups := []group.Summary{
		{Info: group.Info{Group: "slow", State: "Stable", Size: 1}},
		{Info: group.Info{Group: "unassigned", State: "Stable", Size: 1}},
		{Info: group.Info{Group: "stopped", State: "Empty"}},
	}
	want := []diagnosis.Cause{diagnosis.NoMember, diagnosis.NoMember, diagnosis.NoWorker}

	in := &partition{topic: &store.Topic{Name: "t", ID: store.TopicID{1}}}
	var all []GroupBacklog
	for i, g := range groups {
		all = append(all, GroupBacklog{Group: g.Group, in: in, summary: i, waited: time.Duration(9-i) * time.Hour})
		w.standstills.follow(g.Group, all[i:], clk.Mono())
	}
	clk.Advance(diagnosis.StallAfter)

	for _, hangs = range []bool{false, true} {
		w.diagnoseAll(t.Context(), groups, all, nil)
		for i, g := range groups {
			w.judge(all[i:i+1], false)
			if got := all[i].Diagnosis; got == nil || got.Cause != want[i] {
				t.Errorf("hangs=%t: %s has the diagnosis %+v, want %v", hangs, g.Group, got, want[i])
			}
		}
	}
}

func TestAQueueThatBeginsToFailHasNotMoved(t *testing.T) {
	in := &partition{topic: &store.Topic{Name: "t", ID: store.TopicID{1}}}
	known := &standstill{in: in.key(), done: 7}

	for done, want := range map[int64]bool{whileFailing: true, 8: false} {
		next := nextStall(known, []GroupBacklog{{Queue: true, in: in, done: done, waited: time.Minute}}, time.Hour)
		if next.unwatched != want {
			t.Errorf("from 7 done to %d, unwatched is %v", done, next.unwatched)
		}
	}
}
