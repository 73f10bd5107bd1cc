package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ownerWorld has the topic orders, with four partitions.
type ownerWorld struct{ *world }

func newOwnerWorld(t *testing.T) *ownerWorld {
	w := &ownerWorld{newWorld(t, testConfig())}
	w.topics.set("orders", 1, 4)
	return w
}

// commits stages a member's offsets for all four partitions, each of which must get the code.
func (w *ownerWorld) commits(when, member string, generation int32, want *kerr.Error) {
	w.t.Helper()
	in := commitOf(member, generation)
	in.Version, in.PID = 5, 7

	if got := w.stage(in).codes; !slices.Equal(got, repeat(want, 4)) {
		w.t.Errorf("%s: codes %v, want %v", when, got, want)
	}
}

func ordersAssignment(partitions ...int32) string {
	v := kmsg.ConsumerMemberAssignment{Version: 3, UserData: []byte("x"), Topics: []kmsg.ConsumerMemberAssignmentTopic{
		{Topic: "other", Partitions: []int32{0, 1, 2, 3}}, {Topic: "orders", Partitions: partitions},
	}}
	return string(v.AppendTo(nil))
}

func TestOwnersThroughAHandOverOfTheConsumerProtocol(t *testing.T) {
	w := newOwnerWorld(t)
	all := w.assigned(w.ok(w.pulse(joins("a", "orders")), 1), 0, 1, 2, 3)
	w.commits("alone", "a", 1, nil)

	w.ok(w.pulse(joins("b", "orders")), 2)
	kept := w.assigned(w.ok(w.pulse(beats("a", 1, all)), 1), 0, 1)
	w.commits("while it revokes", "a", 1, nil)

	w.ok(w.pulse(beats("a", 1, kept)), 2)
	w.commits("before the next owner has them", "a", 2, nil)

	w.assigned(w.ok(w.pulse(beats("b", 2, nil)), 2), 2, 3)
	w.commits("afterwards", "a", 2, kerr.IllegalGeneration)

	if plain := w.commit(commitOf("a", 2)); plain.codes[0] != nil {
		t.Errorf("outside a transaction: codes %v", plain.codes)
	}
}

func TestOwnersThroughACooperativeRebalance(t *testing.T) {
	w := newOwnerWorld(t)
	first, second := w.two()
	a, b := first.out.Member, second.out.Member
	w.commits("with assignments of an unknown form", a, 2, nil)

	// The leader's join begins a generation.
	rejoin := func() {
		first = w.join(asks(a))
		w.wantJoin(w.join(asks(b)), 1, nil)
	}
	assign := func(toA, toB string) {
		w.wantSync(w.sync(first, map[string]string{a: toA, b: toB}), 1, nil, toA)
	}

	rejoin()
	assign(ordersAssignment(0, 1), ordersAssignment())
	w.commits("while it revokes", a, 3, nil)

	rejoin()
	assign(ordersAssignment(0, 1), ordersAssignment(3, 2))
	w.commits("afterwards", a, 4, kerr.IllegalGeneration)

	rejoin()
	w.commits("before the leader has assigned", a, 5, nil)
	assign(ordersAssignment(0, 1, 2, 3), ordersAssignment(2, 3))
	w.commits("with an assignor that gives partitions to both", a, 5, nil)
}

func FuzzAssigns(f *testing.F) {
	f.Add([]byte(ordersAssignment(1, 2)), int32(2))
	f.Add([]byte(ordersAssignment(1, 2)), int32(3))
	f.Add([]byte(ordersAssignment(1, 2))[:50], int32(2))
	f.Add([]byte{0, 0, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, int32(0))

	f.Fuzz(func(t *testing.T, b []byte, partition int32) {
		got := assigns(b, TP{Topic: "orders", Partition: partition})

		var v kmsg.ConsumerMemberAssignment
		if v.ReadFrom(b) != nil {
			return
		}
		want := slices.ContainsFunc(v.Topics, func(t kmsg.ConsumerMemberAssignmentTopic) bool {
			return t.Topic == "orders" && slices.Contains(t.Partitions, partition)
		})
		if got != want {
			t.Errorf("partition %d in %+v: %v", partition, v, got)
		}
	})
}
