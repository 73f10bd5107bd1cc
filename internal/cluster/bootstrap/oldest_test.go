package bootstrap

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/meta"
)

// registerAt gives the cluster a feature level, and its three nodes live registrations that allow these levels.
func (p *process) registerAt(level int, allowed [3]int) {
	ops := []meta.Op{{Key: "level", Value: fmt.Appendf(nil, `{"level":%d}`, level)}}
	for i, highest := range allowed {
		ops = append(ops, meta.Op{Key: fmt.Sprint("node/", i+1), Value: fmt.Appendf(nil, `{"level_max":%d}`, highest)})
	}
	outcome, err := p.member.Meta().Txn(p.t.Context(), nil, ops)
	must(p.t, err)

	ops = nil
	for i := range allowed {
		ops = append(ops, meta.Op{Key: fmt.Sprint("live/", i+1), Value: fmt.Appendf(nil, `{"node_epoch":%d}`, outcome.Rev)})
	}
	_, err = p.member.Meta().Txn(p.t.Context(), nil, ops)
	must(p.t, err)
}

// hideLevel has a node respond as 0.8.0 and earlier releases do.
func (p *process) hideLevel() {
	p.member.Net.Serve(func(ctx context.Context, from int32, text []byte) []byte {
		var s status
		if json.Unmarshal(p.member.respond(ctx, from, text), &s) != nil {
			return nil
		}
		s.Level = 0
		text, _ = json.Marshal(s)
		return text
	})
}

func (p *process) hasLevel(want int) {
	p.t.Helper()
	p.hasQuorum()
	if got := cluster.NewView(p.member.Meta().Cached()).Level(); got != want {
		p.t.Fatalf("the cluster has level %d, want %d", got, want)
	}
}

func TestNodeDoesNotStartBesideAnOldOne(t *testing.T) {
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	ps[0].hasLevel(0)
	ps[0].registerAt(7, [3]int{8, 8, 7})
	ps[1].hideLevel()
	ps[2].hideLevel()
	ps[0].stop()

	launch(t, all[0]).fails("node 3 allows only feature level 7")
	ps[1].hasLevel(7)

	// Without the old node the level rises, which keeps that one from returning.
	ps[2].stop()
	launch(t, all[0]).joins().hasLevel(feature.Oldest)
}

func TestOldNodeThatReturnsStopsNoOther(t *testing.T) {
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	ps[0].registerAt(feature.Oldest, [3]int{8, 8, 7})
	ps[2].hideLevel()
	ps[0].stop()

	launch(t, all[0]).joins()
}

func TestNodesThatAreUpgradedTogetherIgnoreTheirOldRegistrations(t *testing.T) {
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	ps[0].registerAt(2, [3]int{2, 2, 2})
	for _, p := range ps {
		p.stop()
	}

	launchAll(t, all)[0].hasLevel(feature.Oldest)
}

func TestLimitBelowTheOldestLevelIsRejected(t *testing.T) {
	t.Parallel()
	c := configs(t)[0]
	c.LevelMax = feature.Oldest - 1

	launch(t, c).fails("sekali.cluster.level.max is 7")
	if left := files(t, c.Store.Dir); len(left) > 0 {
		t.Errorf("the node wrote %v", left)
	}
}
