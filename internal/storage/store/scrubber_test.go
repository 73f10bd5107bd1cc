package store

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// flip turns one bit of a file over, as rot does.
func flip(t *testing.T, fs vfs.FS, name string, at int64) {
	t.Helper()
	f, err := fs.OpenFile(dataDir+"/"+name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err = f.ReadAt(b, at); err == nil {
		b[0] ^= 4
		_, err = f.WriteAt(b, at)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// unverified sums up what no partition has verified.
func (n *node) unverified() (left, damaged int64) {
	n.s.parts(func(p *part) {
		u, d := p.log.Load().Unverified()
		left, damaged = left+u, damaged+d
	})
	return left, damaged
}

// TestScrubKeepsItsRate: the scrub begins by itself, never reads more than its rate allows but for the piece it is at,
// ends when all is verified, finds what nobody reads, and comes back after its interval, to what was written since too.
func TestScrubKeepsItsRate(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "t", 2, map[string]string{"internal.segment.bytes": "3000000"})
	value := strings.Repeat("v", 500_000)
	for p := range int32(2) {
		for range 10 {
			if _, err := putDurable(log(t, n, "t", p), oneBatch(-1, -1, value)); err != nil {
				t.Fatal(err)
			}
		}
	}
	mustClose(t, n)
	flip(t, m, "t-1/00000000000000000000.log", 700_000)

	const rate = 100_000
	synctest.Test(t, func(t *testing.T) {
		n := mustStart(t, m, func(c *Config) {
			c.Clock = clock.Real()
			c.Scrub = ScrubConfig{Rate: rate, Every: time.Hour}
		})
		defer mustClose(t, n)
		all, _ := n.unverified()
		if all < 10_000_000 {
			t.Fatalf("%d bytes are unverified", all)
		}
		began := time.Now()
		for left := all; left > 0; left, _ = n.unverified() {
			time.Sleep(time.Second)
			synctest.Wait()
			passed := time.Since(began)
			if read := all - left; float64(read) > passed.Seconds()*rate+1<<20 {
				t.Fatalf("%d bytes read after %v", read, passed)
			}
			if passed > 10*time.Minute {
				t.Fatalf("%d bytes are left after %v", left, passed)
			}
		}
		if _, damaged := n.unverified(); damaged < 500_000 || damaged > 600_000 {
			t.Fatalf("%d bytes are damaged", damaged)
		}
		for left := int64(0); left == 0; left, _ = n.unverified() {
			if time.Sleep(10 * time.Second); time.Since(began) > time.Hour+5*time.Minute {
				t.Fatal("nothing is verified again")
			}
		}
		if passed := time.Since(began); passed < time.Hour {
			t.Fatalf("verified again after %v", passed)
		}
	})
}

// TestScrubGoesOnAfterRestarts: no run is long enough for one log, and yet the end of each is reached, again and again.
func TestScrubGoesOnAfterRestarts(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "t", 2, map[string]string{"internal.segment.bytes": "15000"})
	for i := range int32(20) {
		_, err := putDurable(log(t, n, "t", i%2), oneBatch(-1, -1, strings.Repeat("v", 10_000)))
		ok(t, err)
	}
	mustClose(t, n)
	flip(t, m, "t-0/00000000000000000008.log", 5000)
	flip(t, m, "t-1/00000000000000000008.log", 5000)
	ok(t, vfs.WriteFileAtomic(m, dataDir, ScrubFile, []byte("damaged")))

	synctest.Test(t, func(t *testing.T) {
		var found []int32
		for range 8 {
			n := mustStart(t, m, func(c *Config) { c.Clock, c.Scrub.Rate = clock.Real(), 800 })
			before, _ := vfs.ReadFile(m, dataDir+"/"+ScrubFile)
			time.Sleep(scrubLook + 70*time.Second) // five segments and a half
			if now, _ := vfs.ReadFile(m, dataDir+"/"+ScrubFile); slices.Equal(now, before) {
				t.Error("a crash would lose the place")
			}
			for p := range int32(2) {
				if _, damaged := log(t, n, "t", p).Unverified(); damaged > 0 {
					found = append(found, p)
				}
			}
			mustClose(t, n)
		}
		if !slices.Equal(found, []int32{0, 1, 0, 1}) {
			t.Errorf("damage was found in the partitions %v", found)
		}
	})
}
