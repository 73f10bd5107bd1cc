package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The daemons run throughout: the scrub finds the damage in the active segment.
func TestClusterHealsWhatItCanAndSkipsTheRestOnRequest(t *testing.T) {
	t.Parallel()
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.words = append(n.words, "--set", "sekali.scrub.interval.ms=1000")
		n.start()
	}
	a := nodes[0]
	healthy := []string{"cluster", "status", "--wait", "1m", "-b", a.addr}
	says(t, exitOK, "healthy", healthy...)
	values := []string{"first", "second", "third", "lost", "last"}
	for _, v := range values {
		a.run(v+"\n", "produce", "orders")
	}
	await := func(what string, reached func() bool) {
		t.Helper()
		for began := time.Now(); !reached(); time.Sleep(50 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("not reached: %s\n%s", what, a.log)
			}
		}
	}
	await("the loss is listed", func() bool {
		for i, n := range nodes { // again, if a replica was healed before the others were damaged
			name := filepath.Join(n.dir, "orders-0", "00000000000000000000.log")
			b, err := os.ReadFile(name)
			ok(t, err)
			f, err := os.OpenFile(name, os.O_RDWR, 0)
			ok(t, err)
			if bytes.Contains(b, []byte("lost")) {
				for _, v := range []string{values[i], "lost"} {
					if at := bytes.Index(b, []byte(v)); at >= 0 {
						_, err = f.WriteAt([]byte("?"), int64(at))
						ok(t, err)
					}
				}
			}
			ok(t, f.Close())
		}
		return strings.Contains(a.run("", "cluster", "accept-loss"), "orders-0: would give up offsets 3 to 3")
	})
	says(t, exitFailed, "no replica can read offset 3", "cluster", "status", "-b", a.addr)
	says(t, exitFailed, "are listed as lost", "cluster", "accept-loss", "other-0", "--execute", "-b", a.addr)
	says(t, exitOK, "gave up offsets 3 to 3", "cluster", "accept-loss", "orders-0", "--execute", "-b", a.addr)
	for _, n := range nodes {
		n.says("lost range was given up")
	}
	says(t, exitOK, "restored from node", healthy...)
	a.run("more\n", "produce", "orders")
	if got := a.run("", "consume", "orders", "-e"); got != "first\nsecond\nthird\nlast\nmore\n" {
		t.Errorf("consumed %q", got)
	}
}
