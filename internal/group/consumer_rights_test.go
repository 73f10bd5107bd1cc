package group

import (
	"testing"
	"time"
)

func TestRegexFindsTheTopicsOfEveryMember(t *testing.T) {
	w := newConsumerWorld(t)
	w.topics.set("billing", 3, 2)
	sees := map[string]string{"a": "orders", "b": "billing"}
	epochs := map[string]int32{}

	beat := func(id string, in ConsumerIn) {
		in.MayDescribe = func(topic string) bool { return topic == sees[id] }
		epochs[id] = w.pulse(in).out.Epoch
	}
	for _, id := range []string{"a", "b"} {
		in := joins(id)
		in.Topics, in.Regex = nil, new(".*")
		beat(id, in)
	}

	for round := range 25 { // long enough for the expression to be resolved again
		w.advance(30 * time.Second)
		beat("a", beats("a", epochs["a"], nil))
		beat("b", beats("b", epochs["b"], nil))

		target := w.group("g").consumer.state.target
		if len(target["a"]) != 4 || len(target["b"]) != 2 {
			t.Fatalf("round %d: the targets are %v, want all of orders for a and all of billing for b", round, target)
		}
	}
	w.sameAfterRestart()
}
