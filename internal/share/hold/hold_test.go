package hold

import (
	"context"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
	"sekali/internal/share/serve"
	"sekali/internal/storage/plog"
)

var topic = [16]byte{1}

// site is the leader of one partition, and the coordinators of its two queues.
type site struct {
	*Keeper
	serve.Log
	starts  map[string]int64 // a queue without one does not answer
	yielded map[string]int64
}

func newSite(starts map[string]int64) *site {
	holders := func() (map[[16]byte][]string, bool) { return map[[16]byte][]string{topic: {"a", "b"}}, true }
	lists := NewLists(ListConfig{Clock: clock.Real(), Groups: func() map[string]grouphold.Hold { return nil }})
	return &site{Keeper: New(clock.Real(), holders, lists), starts: starts, yielded: map[string]int64{}}
}

func (*site) Offsets() plog.Offsets { return plog.Offsets{Stable: 30, High: 30} }

func (s *site) call(call share.Call, done func(share.Reply)) {
	if start, answers := s.starts[call.Group]; answers {
		s.yielded[call.Group] = max(s.yielded[call.Group], call.Parts[0].Expired)
		done(share.Reply{Parts: []share.PartReply{{Start: start}}})
	}
}

// permitAfter lets retention ask for three expired segments over so many rounds.
func (s *site) permitAfter(rounds int) int64 {
	node := Leader{
		Partitions: func([16]byte) int32 { return 1 },
		Lead:       func(serve.Key) (serve.Led, int16) { return serve.Led{Topic: "t", Log: s, Settled: true}, 0 },
		Call:       s.call,
		Cause:      func(string, string, [16]byte) Cause { return Begun },
	}

	expired := []int64{10, 20, 30}
	for range rounds {
		s.Permit(topic, 0, expired)
		time.Sleep(roundEvery)
		s.round(context.Background(), node)
	}
	return s.Permit(topic, 0, expired)
}

func TestQueuesYieldOnlyWhatAllHaveFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(map[string]int64{"a": 30, "b": 15})
		if got := s.permitAfter(1); got != 0 {
			t.Errorf("offsets below %d may go before any queue has yielded them", got)
		}
		if got := s.permitAfter(1); got != 10 || s.yielded["a"] != 10 {
			t.Errorf("offsets below %d may go, and the queues have yielded %v; want 10", got, s.yielded)
		}
		if got := s.Permit([16]byte{2}, 0, []int64{10}); got != math.MaxInt64 {
			t.Errorf("a topic without queues is held at %d", got)
		}
	})
}

func TestSilentCoordinatorPermitsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(map[string]int64{"a": 30, "b": 30})
		if got := s.permitAfter(2); got != 30 {
			t.Fatalf("offsets below %d may go, want 30", got)
		}

		delete(s.starts, "b")
		if got := s.permitAfter(4); got != 0 || len(s.Findings()) > 0 {
			t.Errorf("during a failover, offsets below %d may go, and the findings are %v", got, s.Findings())
		}

		s.permitAfter(8)
		if found := s.Findings(); len(found) != 1 || !strings.Contains(found[0].Text, `coordinator of queue "b"`) {
			t.Errorf("the findings are %v", found)
		}
	})
}
