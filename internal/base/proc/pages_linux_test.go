package proc

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestOnlyUnchangedPagesOfTheExecutableAreReleased(t *testing.T) {
	var smaps strings.Builder
	for _, m := range []struct {
		head            string
		anonymous, swap int
	}{
		{"1000-2000 r-xp 00000000 fe:00 7 /opt/my tools/sekali (deleted)", 0, 0},
		{"2000-3000 r--p 00001000 fe:00 7 /opt/my tools/sekali (deleted)", 0, 0},
		{"3000-4000 r--p 00002000 fe:00 7 /opt/my tools/sekali (deleted)", 4, 0}, // relocated
		{"4000-5000 r--p 00003000 fe:00 7 /opt/my tools/sekali (deleted)", 0, 4}, // and swapped out
		{"5000-6000 rw-p 00004000 fe:00 7 /opt/my tools/sekali (deleted)", 0, 0},
		{"6000-7000 r--s 00000000 fe:01 7 /data/t-0/00000000000000000000.log", 0, 0},
		{"7000-8000 r-xp 00000000 00:00 0", 0, 0},
	} {
		fmt.Fprintf(&smaps, "%s\nRss: 4 kB\nAnonymous: %d kB\nSwap: %d kB\nVmFlags: rd ex mr mw me\n",
			m.head, m.anonymous, m.swap)
	}
	for code, want := range map[uintptr][]uintptr{0x1800: {0x1000, 0x2000}, 0x7800: nil, 0x9000: nil} {
		var got []uintptr
		for _, m := range releasable(smaps.String(), code) {
			got = append(got, m.start)
		}
		if !slices.Equal(got, want) {
			t.Errorf("code at %x: %x, want %x", code, got, want)
		}
	}
	if got := releasable("1000-2000 r-xp 00000000 fe:00 7 /sekali\n", 0x1800); len(got) > 0 {
		t.Errorf("without counters: %v", got)
	}
	if err := ReleaseStartupPages(); err != nil {
		t.Error(err)
	}
}
