package group

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTheLongestIdleGroupsMakeRoom(t *testing.T) {
	w := expiryWorld(t)
	var evicted []string
	w.m.cfg.Events.Evicted = func(id string, _ int) { evicted = append(evicted, strings.TrimSpace(id)) }

	// Each of these takes a tenth of the limit.
	commit := func(name string, retainMs int64) *kerr.Error {
		in := plain(name+strings.Repeat(" ", 10_000), 0, 5)
		in.RetainMs = retainMs
		w.clk.SetWall(w.clk.Wall() + time.Minute.Milliseconds())
		return w.commit(in).codes[0]
	}
	store := func(name string, retainMs int64) {
		if code := commit(name, retainMs); code != nil {
			t.Fatalf("the commit of %s got %v", name, code)
		}
	}

	store("permanent", neverExpires)
	w.m.cfg.StateBytesMax = 10*w.m.Kept() + 5000

	for _, name := range []string{"c", "b", "a"} {
		store(name, -1)
	}
	w.pass(2 * day)
	for _, name := range []string{"1", "2", "3", "4", "5", "6"} {
		store(name, -1)
	}
	if len(evicted) > 0 {
		t.Fatalf("%v were evicted while there was room", evicted)
	}

	_ = commit("7", -1) // it may be rejected until the eviction has made room
	if want := []string{"c", "b"}; !slices.Equal(evicted, want) {
		t.Fatalf("%v were evicted, want %v", evicted, want)
	}

	// The last idle group goes too. Then the rest is in use, and a new group is rejected.
	var last *kerr.Error
	for _, name := range []string{"7", "8", "9", "10", "11"} {
		w.advance(evictRest)
		last = commit(name, -1)
	}
	if want := []string{"c", "b", "a"}; !slices.Equal(evicted, want) || last != codeFull {
		t.Errorf("%v were evicted, want %v; the last commit got %v", evicted, want, last)
	}
}
