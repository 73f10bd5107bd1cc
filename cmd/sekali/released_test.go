package main

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/internal/cli/config"

	"github.com/alecthomas/kong"
)

var writeWords = flag.String("write-words", "", "write the commands, flags and settings of this tree to that file")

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

// TestReleasedWords: every command, flag and setting of each release is still there.
func TestReleasedWords(t *testing.T) {
	parser, err := newParser(&cli{}, streams{}, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	have := spellings("sekali", parser.Model.Node)
	for _, name := range config.KnownSettings() {
		have = append(have, "setting "+name)
	}
	if *writeWords != "" {
		ok(t, os.WriteFile(*writeWords, []byte(strings.Join(slices.Compact(slices.Sorted(slices.Values(have))), "\n")+"\n"),
			0o644))
	}
	for _, release := range []string{"10ec83b", "a2ef75b", "69d2d2b", "8670882", "1b3c7a8", "60ee3ea", "afa5241"} {
		t.Run(release, func(t *testing.T) { hasWords(t, have, "testdata/"+release+"-words.txt") })
	}
}

func hasWords(t *testing.T, have []string, list string) {
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(text)), "\n")
	if !slices.Contains(released, "sekali serve --data") || !slices.Contains(released, "setting sekali.durability") {
		t.Fatalf("the list of %d words is not whole", len(released))
	}
	for _, word := range released {
		if !slices.Contains(have, word) {
			t.Errorf("%s is gone", word)
		}
	}
}
