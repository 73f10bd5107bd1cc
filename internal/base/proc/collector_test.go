package proc

import "testing"

func TestGarbagePercent(t *testing.T) {
	for name, c := range map[string]struct {
		liveMiB, scannedMiB uint64
		want                int
	}{
		"before the first collection": {0, 0, 200},
		"a few partitions":            {5, 3, 200},
		"a small heap":                {20, 1, 100},
		"a million producers":         {180, 8, 25},
		"transactional ids":           {180, 150, 100},
		"some of both":                {360, 158, 50},
	} {
		if got := garbagePercent(c.liveMiB<<20, c.scannedMiB<<20); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
