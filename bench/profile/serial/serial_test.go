package main

import (
	"maps"
	"strings"
	"testing"
	"testing/fstest"
)

var files = fstest.MapFS{"store/a.go": {Data: []byte(`package store
func (y *syncer) run() {
	y.mu.Lock()
	if done() {
		y.mu.Unlock()
		return
	}
	work()
	y.mu.Unlock()
	work()
	y.turn.Lock()
	defer y.turn.Unlock()
	work()
}`)}}

const traces = `Duration: 1s, Total samples = 2s (200%)
-----------+-----
     250ms   runtime.memmove runtime/memmove_amd64.s:1
             sekali/store.(*syncer).run sekali/store/a.go:8 (inline)
             sekali/internal/broker.(*conn).read sekali/store/a.go:1
-----------+-----
     250ms   sekali/store.(*syncer).run sekali/store/a.go:10
             sekali/store.Open.func4 sekali/store/a.go:1
-----------+-----
     500ms   sekali/store.(*syncer).run sekali/store/a.go:13
-----------+-----
        1s   runtime.schedule runtime/proc.go:1
`

func TestShares(t *testing.T) {
	all, err := readSamples(strings.NewReader(traces))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]float64{
		"goroutine store.(*syncer).run": 0.375, "lock store.syncer.mu": 0.125, "lock store.syncer.turn": 0.25,
	}
	if got, err := shares(all, newSource(files)); err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

func FuzzShares(f *testing.F) {
	f.Add(traces)
	f.Fuzz(func(t *testing.T, text string) {
		all, _ := readSamples(strings.NewReader(text))
		got, _ := shares(all, newSource(files))
		for name, share := range got {
			if share > 1.001 {
				t.Errorf("%s has a share of %v", name, share)
			}
		}
	})
}
