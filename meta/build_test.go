package meta

import (
	"fmt"
	"reflect"
	"testing"
)

func TestStateBuiltOutside(t *testing.T) {
	var items []Item
	for i := 3 * itemsPerChunk; i > 0; i-- {
		items = append(items, Item{Key: fmt.Sprintf("k%04d", i), Value: []byte("v"), Rev: Rev(i)})
	}
	old := NewState(append(items, Item{Key: "k0002", Rev: 7}))
	if it, _ := old.Get("k0002"); old.Len() != len(items) || it.Rev != 7 || it.Value == nil {
		t.Fatalf("%d keys, %+v", old.Len(), it)
	}
	ops := []Op{{Key: "k0001"}, {Key: "k0003", Value: []byte("v")}, {Key: "new", Value: []byte{}}}
	next := old.With(Change{Rev: 1000, Ops: ops})
	if it, _ := next.Get("k0003"); it.Rev != 1000 {
		t.Fatalf("changed key: %+v", it)
	}
	if it, _ := old.Get("k0003"); it.Rev != 3 {
		t.Fatalf("the earlier state changed: %+v", it)
	}
	if got := next.Since(old); !reflect.DeepEqual(got, ops) {
		t.Fatalf("difference: %+v", got)
	}
	if got := new(State).With(Change{Rev: 1, Ops: ops}); got.Len() != 2 {
		t.Fatalf("%d keys over the zero state", got.Len())
	}
}
