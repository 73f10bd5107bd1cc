package cluster

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"sekali/meta"
)

// fixture is a metadata store without goroutines. After every revision it compares the incremental view, and its
// Diff, with one decoded from scratch.
type fixture struct {
	t      testing.TB
	v      *View
	policy policy
	starts int
}

// newFixture has three live nodes.
func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t, v: NewView(nil, 0), policy: policy{nodes: 3}}
	for id := int32(1); id <= 3; id++ {
		f.restart(id)
	}
	return f
}

func (f *fixture) write(ops ...meta.Op) {
	f.t.Helper()
	old, c := f.v, meta.Change{Rev: f.v.rev + 1, Ops: ops}
	before := NewView(old.state, old.rev)
	f.v = old.Next(old.state.With(c), c)
	sameView(f.t, f.v, NewView(f.v.state, c.Rev))
	sameView(f.t, old, before)
	diff := f.v.Diff(old)
	for _, v := range []*View{old, f.v} {
		for p := range v.Partitions() {
			differs := !reflect.DeepEqual(old.Partition(p.TP), f.v.Partition(p.TP))
			if differs != slices.Contains(diff, p.TP) {
				f.t.Fatalf("partition %d: changed is %v, but Diff is %v", p.TP.Partition, differs, diff)
			}
		}
	}
}

func sameView(t testing.TB, got, want *View) {
	t.Helper()
	content := func(v *View) []any {
		topics := map[string]*Topic{}
		for topic := range v.Topics() {
			topics[topic.Name] = v.Topic(topic.Name)
		}
		return []any{v.nodes, v.level, v.settings, topics, len(v.names)}
	}
	if !reflect.DeepEqual(content(got), content(want)) {
		t.Fatalf("at revision %d the view is %+v, want %+v", got.rev, content(got), content(want))
	}
}

// try applies changes as one transaction if their conditions hold.
func (f *fixture) try(changes ...*change) bool {
	f.t.Helper()
	conds, ops := transaction(changes)
	for _, c := range conds {
		if f.v.unchanged(c.Key) != c {
			return false
		}
	}
	verified := f.v.Verifies()
	if len(ops) > 0 {
		f.write(ops...)
	}
	if f.v.Verifies() && !verified { // as the leaders do when the level rises
		var proofs []*change
		for p := range f.v.Partitions() {
			e := f.v.edit(p)
			e.prove(f.v, p.ISR...)
			proofs = append(proofs, e.change())
		}
		f.must(proofs...)
	}
	return true
}

func (f *fixture) must(changes ...*change) {
	f.t.Helper()
	if !f.try(changes...) {
		f.t.Fatal("a change that was decided on the latest view is rejected")
	}
}

// granted applies the result of a decision that may also be an error.
func (f *fixture) granted(c *change, err error) error {
	f.t.Helper()
	if c != nil {
		f.must(c)
	}
	return err
}

func (f *fixture) set(key, value string) { f.write(meta.Op{Key: key, Value: []byte(value)}) }

func (f *fixture) record(directory string) nodeRecord {
	f.starts++
	name := fmt.Sprint(f.starts)
	return nodeRecord{Directory: directory, Incarnation: name, GivesUp: name, ReportsIDs: name,
		LevelMin: 1, LevelMax: Level}
}

func (f *fixture) restart(id int32, cut ...string) {
	r := f.record("old")
	r.Cut = cut
	f.must(register(f.v, id, r, false))
	f.up(id)
}

func (f *fixture) up(id int32) { f.must(unfence(f.v, f.v.Node(id))) }

func (f *fixture) down(ids ...int32) {
	for _, id := range ids {
		f.write(meta.Op{Key: nodeKey(livePrefix, id)})
	}
}

func (f *fixture) drain(id int32) { f.must(drain(f.v, f.v.Node(id))) }

func (f *fixture) converge() {
	f.t.Helper()
	f.must(f.policy.converge(f.v)...)
	if again := f.policy.converge(f.v); len(again) > 0 {
		f.t.Fatalf("the controller is not done after one round: %s", again[0].ops[0].Value)
	}
}

func idOf(name string) (id [16]byte) {
	copy(id[:], name)
	return id
}

func topicOp(name string, id [16]byte, partitions int32, state string) meta.Op {
	r := topicRecord{ID: formatID(id), Partitions: partitions, State: state, Internal: name == OffsetsTopic}
	return meta.Op{Key: topicPrefix + name, Value: encode(r)}
}

// place writes the partition keys alone.
func (f *fixture) place(p Placement) {
	f.t.Helper()
	keys, _, err := f.policy.newKeys(f.v, []Placement{p})
	if err != nil {
		f.t.Fatal(err)
	}
	var changes []*change
	for _, k := range keys {
		changes = append(changes, create(f.v, k.tp, &k.record))
	}
	f.must(changes...)
}

func (f *fixture) create(name string, count int32, factor int) {
	f.t.Helper()
	f.place(Placement{Name: name, ID: idOf(name), Count: count, Factor: factor, Internal: name == OffsetsTopic})
	f.write(topicOp(name, idOf(name), count, "active"))
}

// first is partition 0 of topic "t"; as the first topic it has the replicas 1, 2, 3.
var first = TP{Topic: idOf("t")}

func (f *fixture) p() *Partition { return f.v.Partition(first) }

// propose makes the ISR of first what is listed.
func (f *fixture) propose(isr ...int32) *change {
	p := Proposal{TP: first, Rev: f.p().Rev, ISR: isr, Epochs: map[int32]int64{}}
	for _, id := range isr {
		p.Epochs[id] = f.v.Node(id).Epoch
	}
	return alterISR(f.v, &p)
}

func describe(p *Partition) string {
	s := fmt.Sprintf("leader %d epoch %d isr %v", p.Leader, p.LeaderEpoch, p.ISR)
	if len(p.Damaged) > 0 {
		s += fmt.Sprintf(" damaged %v", p.Damaged)
	}
	if p.Recovering {
		s += " recovering"
	}
	return s
}

func equal[T any](t testing.TB, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
