package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func idSettings(scope string) map[string]string {
	return map[string]string{"sekali.dedup.window.ms": "60000", "sekali.dedup.scope": scope}
}

// idFixture has four nodes, and the topic "t" of three partitions with message ids.
func idFixture(t *testing.T, factor int) *fixture {
	f := newFixture(t)
	f.policy.nodes = 4
	for id := int32(1); id <= 4; id++ {
		f.must(register(f.v, id, f.record("old"), false))
		f.up(id)
	}
	f.converge()
	f.place(Placement{Name: "t", ID: idOf("t"), Count: 3, Factor: factor, Settings: idSettings("topic")})
	f.set(configPrefix+"t", string(encode(idSettings("topic"))))
	f.write(topicOp("t", idOf("t"), 3, "active"))
	return f
}

// each lists something of every partition of "t".
func (f *fixture) each(of func(*Partition) any) string {
	var all []string
	for _, p := range f.v.Topic("t").Partitions {
		all = append(all, fmt.Sprint(of(p)))
	}
	return strings.Join(all, " ")
}

func (f *fixture) idLeaders() string  { return f.each(func(p *Partition) any { return p.Leader }) }
func (f *fixture) idReplicas() string { return f.each(func(p *Partition) any { return p.Replicas }) }

func (f *fixture) setISR(partition int32, isr ...int32) {
	p := Proposal{TP: TP{Topic: idOf("t"), Partition: partition}, ISR: isr, Epochs: map[int32]int64{}}
	for _, id := range isr {
		p.Epochs[id] = f.v.Node(id).Epoch
	}
	p.Rev = f.v.Partition(p.TP).Rev
	f.must(alterISR(f.v, &p))
}

func (f *fixture) gatherer() func(now time.Duration) {
	c := newController(1, f.policy, Timers{}, slog.Default())
	return func(now time.Duration) { f.must(c.gather(f.v, now)...) }
}

func TestATopicWithIDsIsPlacedOnOneList(t *testing.T) {
	f := idFixture(t, 3)
	f.place(Placement{Name: "t", ID: idOf("t"), First: 3, Count: 1})
	f.write(topicOp("t", idOf("t"), 4, "active"))
	equal(t, "replicas", f.idReplicas(), "[1 2 3] [1 2 3] [1 2 3] [1 2 3]")
	for _, p := range []Placement{
		{Name: "t", ID: idOf("t"), First: 4, Count: 1, Assignment: [][]int32{{2, 1, 3}}},
		{Name: "u", Count: 2, Assignment: [][]int32{{1, 2}, {1, 3}}, Settings: idSettings("topic")},
	} {
		if _, _, err := f.policy.newKeys(f.v, []Placement{p}); !errors.Is(err, ErrAssignment) {
			t.Errorf("%v: %v", p.Assignment, err)
		}
	}
	keys, _, err := f.policy.newKeys(f.v, []Placement{{Name: "u", Count: 2, Settings: idSettings("partition")}})
	if err != nil || keys[0].record.Leader == keys[1].record.Leader {
		t.Errorf("scope partition: %+v, %v", keys, err)
	}
}

func TestAFailoverElectsTheNodeThatIsInEveryISR(t *testing.T) {
	f := idFixture(t, 3)
	f.setISR(1, 1, 3)
	f.must(fence(f.v, 2, 1)...)
	equal(t, "leaders", f.idLeaders(), "3 3 3")
}

func TestLeadersAreGatheredWhenOneNodeHasCaughtUp(t *testing.T) {
	f := idFixture(t, 3)
	gather := f.gatherer()
	f.setISR(0, 1, 2)
	f.setISR(1, 1, 3)
	f.must(fence(f.v, 2, 1)...)
	gather(0)
	equal(t, "without a node in every ISR", f.idLeaders(), "2 3 2")
	f.setISR(0, 1, 2, 3)
	gather(0)
	equal(t, "leaders", f.idLeaders(), "3 3 3")

	f.up(1)
	if err := f.granted(f.v.decide(first, prefer)); !errors.Is(err, ErrNoCandidate) {
		t.Errorf("the preferred leader, outside some ISRs: %v", err)
	}
	for p := range int32(3) {
		f.setISR(p, 1, 2, 3)
	}
	equal(t, "preferred", f.granted(f.v.decide(first, prefer)), nil)
	equal(t, "leaders", f.idLeaders(), "1 1 1")
}

func TestALeaderResignsFromTheWholeTopic(t *testing.T) {
	f := idFixture(t, 2)
	equal(t, "resign", f.granted(resign(f.v, f.p(), 1, f.p().LeaderEpoch, Unable)), nil)
	equal(t, "leaders", f.idLeaders(), "2 2 2")

	f = idFixture(t, 3)
	gather := f.gatherer()
	f.setISR(0, 1, 2)
	f.setISR(1, 1, 3)
	for _, step := range []struct {
		now  time.Duration
		want string
	}{{0, "1 1 1"}, {gatherPause - 1, "2 1 1"}, {gatherPause, "1 1 1"}} {
		equal(t, "resign", f.granted(resign(f.v, f.p(), 1, f.p().LeaderEpoch, Unable)), nil)
		gather(step.now)
		equal(t, "where no other node could lead all", f.idLeaders(), step.want)
	}
}

func (f *fixture) reassignAll(lists ...[]int32) error {
	var all []Reassignment
	for p, list := range lists {
		all = append(all, Reassignment{TP: TP{Topic: idOf("t"), Partition: int32(p)}, Replicas: list})
	}
	return f.granted(f.policy.alterUnit(f.v, &all[0], all))
}

func TestATopicWithIDsIsReassignedAsAWhole(t *testing.T) {
	f := idFixture(t, 3)
	to := []int32{4, 2, 3}
	for _, lists := range [][][]int32{{to}, {to, to, {4, 3, 2}}} {
		if err := f.reassignAll(lists...); !errors.Is(err, ErrAssignment) {
			t.Errorf("%v: %v", lists, err)
		}
	}
	equal(t, "all", f.reassignAll(to, to, to), nil)
	f.setISR(0, 1, 2, 3, 4)
	f.setISR(1, 1, 2, 3, 4)
	f.converge()
	equal(t, "while one partition copies", f.idReplicas(), "[4 2 3 1] [4 2 3 1] [4 2 3 1]")
	f.setISR(2, 1, 2, 3, 4)
	f.converge()
	equal(t, "replicas", f.idReplicas(), "[4 2 3] [4 2 3] [4 2 3]")
	equal(t, "leaders", f.idLeaders(), "4 4 4")
}

func TestATopicThatGetsAWindowIsMovedTogether(t *testing.T) {
	f := newFixture(t)
	f.converge()
	f.create("t", 3, 3)
	f.set(configPrefix+"t", string(encode(idSettings("topic"))))
	f.converge()
	f.gatherer()(0)
	equal(t, "replicas", f.idReplicas(), "[1 2 3] [1 2 3] [1 2 3]")
	equal(t, "leaders", f.idLeaders(), "1 1 1")
}

func TestIDsNeedTheirLevel(t *testing.T) {
	f := idFixture(t, 3)
	equal(t, "at the highest level", f.v.CheckIDs(), nil)

	f.set(levelKey, `{"level":1}`)
	_, _, err := f.policy.newKeys(f.v, []Placement{{Name: "a", ID: idOf("a"), Count: 1, Settings: idSettings("topic")}})
	for _, err := range []error{err, f.v.CheckIDs()} {
		if !errors.Is(err, ErrIDs) || !strings.Contains(err.Error(), "feature level 2") {
			t.Errorf("at level 1: %v", err)
		}
	}
}
