package cluster

import (
	"context"
	"testing"
	"time"
)

func TestOneMarkCoversEarlierDeletions(t *testing.T) {
	inWorld(t, func(w *world) {
		_, err := w.nodes[3].Place(context.Background(), Placement{Name: OffsetsTopic, ID: idOf("o"), Count: 2})
		w.check(err)
		w.write(topicOp(OffsetsTopic, idOf("o"), 2, "active"))
		w.write(topicOp("a", idOf("a"), 1, "deleting"), topicOp("b", idOf("b"), 1, "deleting"))
		w.write(topicOp("later", idOf("later"), 1, "deleting"))
		for shard, want := range [][]string{{"a", "b", "later"}, {"later"}} {
			w.nodes[3].MarkGone(idOf("b"), int32(shard), 0)
			w.sleep(time.Second)
			var left []string
			for _, name := range []string{"a", "b", "later"} {
				if w.view().Topic(name) != nil {
					left = append(left, name)
				}
			}
			equal(w.t, "not freed", left, want)
		}
		equal(w.t, "orphans", len(orphans(w.view())), 0)
	})
}
