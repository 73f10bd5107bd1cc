package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/internal/cli/config"

	"github.com/alecthomas/kong"
)

// spellings lists a command and those below it, each alone and with every flag.
func spellings(prefix string, n *kong.Node) []string {
	words := []string{prefix}
	for _, f := range slices.Concat(n.AllFlags(false)...) {
		words = append(words, prefix+" --"+f.Name)
		for _, alias := range f.Aliases {
			words = append(words, prefix+" --"+alias)
		}
		if f.Short != 0 {
			words = append(words, prefix+" -"+string(f.Short))
		}
	}
	for _, child := range n.Children {
		words = append(words, spellings(prefix+" "+child.Name, child)...)
	}
	return words
}

// TestWords: scripts rely on the commands, flags and settings, so none comes or goes without a change to their list.
func TestWords(t *testing.T) {
	const list = "testdata/words.txt"

	parser, err := newParser(&cli{}, streams{}, func(int) {})
	ok(t, err)

	have := spellings("sekali", parser.Model.Node)
	for _, name := range config.KnownSettings() {
		have = append(have, "setting "+name)
	}
	have = slices.Compact(slices.Sorted(slices.Values(have)))

	if *updateReference {
		ok(t, os.WriteFile(list, []byte(strings.Join(have, "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(list)
	ok(t, err)
	listed := strings.Split(strings.TrimSpace(string(text)), "\n")

	for _, word := range listed {
		if !slices.Contains(have, word) {
			t.Errorf("%s is gone: give the upgrade step in the changelog, and run this test with -update", word)
		}
	}
	for _, word := range have {
		if !slices.Contains(listed, word) {
			t.Errorf("%s is new: run this test with -update", word)
		}
	}
}
