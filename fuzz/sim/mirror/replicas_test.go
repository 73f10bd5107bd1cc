package mirror

import (
	"errors"
	"slices"
	"testing"

	"sekali"
	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/takeover"
	"sekali/sekalitest"
)

// twoReplicas is a source whose topic keys is being copied from a leader that has not compacted it. The copy has a
// record whose tombstone is still to come, and one whose abort marker is.
type twoReplicas struct {
	*pair
	leader  int
	options mirror.Options
	m       *process
	copyID  journal.ID
}

// compacted shows the topic as a replica has it whose delete.retention.ms has passed.
func compacted(v batch.View) ([]byte, int16) {
	if slices.Contains([]int64{0, 1, 3, 4}, v.BaseOffset()) {
		return nil, 0
	}
	return v, 0
}

// newTwoReplicas calls first before the mirror begins.
func newTwoReplicas(t *testing.T, first func(*pair)) *twoReplicas {
	t.Parallel()
	p := &pair{t, newSite(t, sekalitest.Nodes(3), sekalitest.Topic("other", 1)), newSite(t)}
	first(p)
	must(t, p.from.DB().EnsureTopic(t.Context(), "keys", 1, map[string]string{"cleanup.policy": "compact"}))
	p.from.write("keys", "gone")
	w, err := p.from.DB().Writer(t.Context(), "writer")
	must(t, err)
	abort := errors.New("abort")
	if err := w.Transact(t.Context(), func(tx *sekali.Tx) error {
		_, err := tx.Append(t.Context(), "keys", record(0, "aborted"))
		must(t, err)
		p.from.write("keys", "plain")
		return abort
	}); !errors.Is(err, abort) {
		t.Fatal(err)
	}
	p.from.wantValues("the setup", "keys", "gone", "plain")
	_, err = p.from.DB().Append(t.Context(), "keys", sekali.Record{Key: []byte("gone")})
	must(t, err)
	p.from.transact("committed", "keys")
	md, err := p.from.asSource(t, nil).Metadata(t.Context())
	must(t, err)
	r := &twoReplicas{pair: p, leader: int(md.Topics["keys"].Partitions[0].Node)}
	slow := p.from.Addrs()[r.leader-1]
	r.options.Source = p.from.onFetch("keys", func(addr string, v batch.View) ([]byte, int16) {
		if addr != slow {
			return compacted(v)
		} else if v.BaseOffset() > 2 {
			return nil, 0
		}
		return v, 0
	}).source(p.from)
	r.m = p.run(r.options)
	p.await("a part of the copy", func(s *journal.State) bool {
		if len(s.Topics) < 2 {
			return false
		}
		r.copyID = s.Topics[0].TargetID
		return s.Topics[0].Partitions[0].Stored == 3 && s.Topics[0].Partitions[0].Origin.Time > 0
	})
	return r
}

func TestLeaderChangeDuringTheFirstCopy(t *testing.T) {
	for title, restart := range map[string]bool{"while it runs": false, "while it is stopped": true} {
		t.Run(title, func(t *testing.T) {
			p := newTwoReplicas(t, func(*pair) {})
			p.to.set("keys", "flush.messages=7")
			if restart {
				p.m.stop()
			}
			if p.from.Kill(p.leader); restart {
				p.run(p.options)
			}
			p.catchUp()
			must(t, p.switchOver())
			p.to.wantValues("M10", "keys", "plain", "committed")
			if own, err := policy.TargetsOwn(t.Context(), p.to.c.Kafka(), "keys"); err != nil || own["flush.messages"] != "7" {
				t.Errorf("the new copy has the settings %v, %v", own, err)
			}
		})
	}
}

func TestFirstCopyResumesAtItsReplica(t *testing.T) {
	p := newTwoReplicas(t, func(*pair) {})
	p.m.stop()
	p.copyAll(mirror.Options{Source: p.from.onFetch("keys", func(_ string, v batch.View) ([]byte, int16) {
		if v.BaseOffset() == 4 { // any hole
			return nil, 0
		}
		return v, 0
	}).source(p.from)})
	p.await("the same copy", func(s *journal.State) bool { return s.Topics[0].TargetID == p.copyID })
}

func TestCopyingAnewLeavesTheCutOfTheOthers(t *testing.T) {
	p := newTwoReplicas(t, func(p *pair) {
		p.from.transact("1", "other")
		p.copyAll(mirror.Options{})
	})
	p.m.stop()
	p.to.delete("keys")
	p.run(p.options)
	p.await("a new copy", func(s *journal.State) bool {
		if s.Cut == nil || !slices.Contains(s.Uncovered, "keys") {
			t.Fatalf("M3: the cut is %+v, and lacks %q", s.Cut, s.Uncovered)
		}
		return len(s.Topics) == 2 && s.Topics[0].TargetID != p.copyID
	})
}

func TestCopyThatIsReadIsNotMadeAnew(t *testing.T) {
	p := newTwoReplicas(t, func(*pair) {})
	p.to.commit("reader", "keys", 1)
	p.from.Kill(p.leader)
	p.await("the failure", func(s *journal.State) bool { return s.Topics[0].Failed != "" })
	p.wantRisk("M10", `group "reader" has a position in it on the target`)
	p.wantDiscardAdvice("keys")
	_, err := takeover.Promote(t.Context(), p.to.c, name, true)
	must(t, err)
	p.to.wantValues("M10", "keys", "gone", "plain")
	p.to.wantOffset("M11", "reader", "keys", 1)
}
