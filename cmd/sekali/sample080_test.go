package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/storage/checkpoint"
	"sekali/internal/testkit/slow"
	"sekali/segment"
)

var write080Samples = flag.String("write-080-samples", "", "the daemon of 2de70ac: let it write its samples")

// TestSamplesOf080: this program opens what 2de70ac left when it was killed, as one node and as three.
func TestSamplesOf080(t *testing.T) {
	slow.Test(t)
	testSamples070(t, "2de70ac", portsOf080, *write080Samples)
}

// TestDamageListOf080: this program reports the damage that 2de70ac has listed, before anybody reads those records.
func TestDamageListOf080(t *testing.T) {
	const sample = "testdata/2de70ac-damaged.tar.gz"
	home := t.TempDir()
	if *write080Samples != "" {
		writeDamageSample(t, home, sample)
		return
	}

	ok(t, unpack(sample, home))
	c := portsOf080.start(t, home, 1, "")
	x := c.tools()

	if log := c.nodes[0].log.String(); strings.Contains(log, checkpoint.DamageFile) {
		t.Errorf("the node complains of the list:\n%s", log)
	}
	if code, out, _ := x.run("cluster", "status"); code == exitOK || !strings.Contains(out, "damaged") {
		t.Errorf("the status is %d, and lacks the damage:\n%s", code, out)
	}
	x.prints("consume rotten -o 2 -e", segmentRecord(2)+" "+segmentRecord(3))
}

// writeDamageSample leaves four records, of which the node has found the second to be damaged.
func writeDamageSample(t *testing.T, home, sample string) {
	s := sample040{&sample030{portsOf080.start(t, home, 1, *write080Samples), home}}
	s.tools().must("topic", "create", "rotten", "--set", "internal.segment.bytes=1024")
	s.writeSegments("rotten", 0, 4)
	s.nodes[0].signal(syscall.SIGTERM)

	dir := s.nodes[0].dir
	second := filepath.Join(dir, "rotten-0", segment.Name(1, segment.LogSuffix))
	data, err := os.ReadFile(second)
	ok(t, err)
	data[200] ^= 1
	ok(t, os.WriteFile(second, data, 0o600))

	c := portsOf080.start(t, home, 1, *write080Samples)
	until(t, func() error {
		_, _, errs := c.tools().run("consume", "rotten", "-e", "--timeout", "2s")
		if _, err := os.Stat(filepath.Join(dir, checkpoint.DamageFile)); err != nil {
			return fmt.Errorf("%w; consume says: %s", err, errs)
		}
		return nil
	})
	c.killAndPack(home, sample)
}
