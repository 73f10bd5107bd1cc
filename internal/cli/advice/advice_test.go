package advice

import (
	"slices"
	"strings"
	"testing"
)

var staging = Connection{Flags: " -b staging:1", TakesFlags: func(command string) bool {
	return slices.Contains([]string{"topic list", "group reset-offsets", "consume"}, command)
}}

// In these texts, @ marks where the flags belong.
var texts = []string{
	"no such topic; see: sekali topic list@",
	"run `sekali group reset-offsets@ --execute -- -g`, or see sekali topic list@.\nsekali consume@ orders -e",
	"sekali consume@ topic list",
	"sekali: no node; start one with: sekali serve, or run sekali check ./data",
	"sekali topic list@, and then sekali consume t -b other:1",
	"sekali topic list@\nis -b right?",
	`group "sekali topic list" is in /srv/sekali consume`,
	"sekali topic listing, sekali topic, sekali",
}

func TestCompleteAddsTheFlagsToCommandsThatConnect(t *testing.T) {
	for _, text := range texts {
		got, want := staging.Complete(strings.ReplaceAll(text, "@", "")), strings.ReplaceAll(text, "@", staging.Flags)
		if got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

func FuzzCompleteOnlyAddsTheFlags(f *testing.F) {
	for _, text := range texts {
		f.Add(text)
	}

	marking := Connection{Flags: "\x00", TakesFlags: staging.TakesFlags}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ReplaceAll(text, marking.Flags, "")
		if got := marking.Complete(text); strings.ReplaceAll(got, marking.Flags, "") != text {
			t.Errorf("%q became %q", text, got)
		}
	})
}
