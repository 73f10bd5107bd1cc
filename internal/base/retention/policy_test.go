package retention

import (
	"strings"
	"testing"
)

func TestDecide(t *testing.T) {
	const age, cleanup, cleaner, none = "log.retention.ms", "log.cleanup.policy", "log.cleaner.enable", "?"
	// A wish is a value that a file names, a default in parentheses, or none from a node that has told nothing.
	for _, c := range []struct{ why, setting, recorded, wishes, want string }{
		{"the first start", age, none, "(7)", "7"},
		{"an upgrade of nodes that differ", age, none, "1 (7) 30", "30"},
		{"a default that returns", age, "-1", "(7)", "-1"},
		{"a default that returns on all nodes", age, "30", "(7) (7) (7)", "30"},
		{"a default that returns on one node", age, "-1", "(7) -1 -1", "-1"},
		{"a default that keeps more", age, "1", "(7) 1 1", "7"},
		{"one file that keeps more", age, "7", "7 -1 7", "-1"},
		{"one file that keeps less", age, "7", "1 7 7", "7"},
		{"files that keep less in different ways", age, "7", "1 2 2", "7"},
		{"a file that names what the others have by default", age, "30", "7 (7) (7)", "30"},
		{"all files", age, "-1", "1 1 1", "1"},
		{"all files but that of a silent node", age, "7", "1 1 ?", "7"},
		{"a single node's file", age, "7", "0", "0"},
		{"delete in place of compact", cleanup, "compact", "(delete) compact compact", "compact"},
		{"compact in place of delete", cleanup, "delete", "compact (delete) (delete)", "delete"},
		{"compact in all files", cleanup, "delete", "compact compact compact", "compact"},
		{"one way to delete fewer", cleanup, "compact,delete", "(delete)", "delete"},
		{"one way to delete more", cleanup, "compact", "compact,delete compact", "compact"},
		{"another order of the list", cleanup, "compact", "compact,delete delete,compact", "compact,delete"},
		{"an upgrade of nodes with different policies", cleanup, none, "(delete) compact", ""},
		{"compaction that returns", cleaner, "false", "(true)", "false"},
		{"compaction that is named", cleaner, "false", "true", "true"},
	} {
		recorded := Policy{"of.a.later.release": "1"}
		if c.recorded != none {
			recorded[c.setting] = c.recorded
		}
		var wishes []Wish
		for _, text := range strings.Fields(c.wishes) {
			var w Wish
			if value := strings.Trim(text, "()"); text != none {
				w.Values = Policy{c.setting: value}
				if value == text {
					w.Named = []string{c.setting}
				}
			}
			wishes = append(wishes, w)
		}
		got := Decide(recorded, wishes)
		if value, ok := got[c.setting]; !ok || value != c.want || len(got) != 2 {
			t.Errorf("%s: %v, want %s=%s and the unknown setting", c.why, got, c.setting, c.want)
		}
		if again := Decide(got, wishes); again[c.setting] != c.want {
			t.Errorf("%s: the decision does not hold: %v", c.why, again)
		}
	}
}
