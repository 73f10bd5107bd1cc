package main

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestKindsAreThoseOfTheManual(t *testing.T) {
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	var promised, tried []string
	for _, row := range regexp.MustCompile(`(?m)^\| ((?:machine|link|disk) \| [^|]+) \|`).FindAllSubmatch(page, -1) {
		promised = append(promised, string(row[1]))
	}
	for _, k := range kinds {
		tried = append(tried, k.row())
	}
	if !slices.Equal(promised, tried) {
		t.Errorf("the manual has\n%q, the campaign\n%q", promised, tried)
	}
}
