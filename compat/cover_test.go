package main

import (
	"maps"
	"slices"
	"testing"
)

func TestCoverHasEveryClientAndScenario(t *testing.T) {
	got := slices.Sorted(maps.Keys(cover([]row{
		{"a", []string{"gzip", "lz4", "loop"}},
		{"b", []string{"gzip", "lz4"}},
		{"c", []string{"gzip", "lz4"}},
		{"d", []string{"words"}},
		{"e", nil},
	})))
	if want := []string{"a/gzip", "a/loop", "b/lz4", "c/gzip", "d/words"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
