package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/storage/idmap"
	"sekali/internal/testkit/slow"
	"sekali/internal/tier/tierformat"
)

// backUpTwice requires that neither of two backups has a run, or a segment of pay that the bucket has, and that the
// second uploads no part of the first again.
func (s *tieredSite) backUpTwice(dir string) {
	s.Helper()
	s.offline(exitOK, "", "backup", dir, "--to-tier")
	s.offline(exitOK, "", "backup", dir, "--to-tier")

	for _, name := range s.glob("bucket/backups/*/pay-0/*.log") {
		if len(s.glob("bucket/segments/*/0/"+strings.TrimSuffix(filepath.Base(name), ".log")+"-*.log")) > 0 {
			s.Errorf("%s was in the bucket already", name)
		}
	}
	if runs := s.glob("bucket/backups/*/pay-0/" + idmap.FilePrefix + "run.*"); len(runs) > 0 {
		s.Errorf("the backups have runs of their own: %v", runs)
	}
	for _, part := range s.sharedParts() {
		if copies := s.glob("bucket/" + tierformat.SharedPrefix + "*" + filepath.Ext(part)); len(copies) > 1 {
			s.Errorf("one part was uploaded as %v", copies)
		}
	}
}

func (s *tieredSite) sharedParts() []string { return s.glob("bucket/" + tierformat.SharedPrefix + "*") }

// awaitSealedUploads waits until the tier has all segments of pay but the active one.
func (s *tieredSite) awaitSealedUploads(x *tools, dir string) {
	until(s.T, func() error {
		local, err := filepath.Glob(filepath.Join(dir, "pay-0", "*.log"))
		if n := len(s.glob("bucket/segments/*/0/*.log")); n == 0 || n < len(local)-1 {
			return fmt.Errorf("%d of %d segments are uploaded", n, len(local))
		}
		return err
	})
	s.uploaded(x)
}

// siteWithWindow leaves two backups of the stopped directory "data", whose topic pay is tiered and has runs.
func siteWithWindow(t *testing.T) *tieredSite {
	s := newTieredSite(t)
	dirWithRuns(t, s.in("data"))
	x := s.serve("data", -1)
	x.must("topic", "alter", "pay", "--set", "remote.storage.enable=true")
	s.awaitSealedUploads(x, s.in("data"))
	s.backUpTwice(s.in("data"))
	x.d.stop(t)
	return s
}

func (s *tieredSite) paysOnce(dir string) {
	x := s.serve(dir, -1)
	wantPaidOnce(s.T, x.d.addr)
	x.d.stop(s.T)
}

func (s *tieredSite) flipBit(name string) {
	b, err := os.ReadFile(name)
	ok(s.T, err)
	b[len(b)/2] ^= 1
	ok(s.T, os.WriteFile(name, b, 0o600))
}

func TestATierBackupRefersToItsWindow(t *testing.T) {
	s := siteWithWindow(t)
	s.offline(exitOK, "", "restore", s.url, s.in("new"))
	wantRuns(t, s.in("new"), runsIn(t, s.in("data")))

	// The files of ids have the arrival times.
	for _, name := range slices.Concat(s.glob("data/pay-0/*.log"), s.glob("data/pay-0/"+idmap.FilePrefix+"*")) {
		want, err := os.ReadFile(name)
		ok(t, err)
		if got, err := os.ReadFile(s.in("new/pay-0/" + filepath.Base(name))); !slices.Equal(got, want) {
			t.Errorf("%s is not restored as it was: %v", name, err)
		}
	}

	// The new owner's backups refer to the same objects.
	x := s.serve("new", -1)
	x.must("tier", "claim", "--execute")
	s.backUpTwice(s.in("new"))
	wantPaidOnce(t, x.d.addr)
	x.d.stop(t)
	s.offline(exitOK, "", "restore", s.url, s.in("newer"))
	s.paysOnce("newer")
}

func TestATierBackupWithLostPartsRebuildsItsIDs(t *testing.T) {
	s := siteWithWindow(t)
	parts := s.sharedParts()
	s.flipBit(parts[0])
	ok(t, os.Remove(parts[1]))
	s.offline(exitOK, "rebuilds the message ids of pay-0", "restore", s.url, s.in("rebuilt"))
	s.paysOnce("rebuilt")
}

func TestATierBackupWithADamagedWindowNeedsTheLossAccepted(t *testing.T) {
	s := siteWithWindow(t)
	s.flipBit(s.glob("bucket/segments/*/0/*.log")[0])
	s.offline(exitFailed, "--accept-data-loss", "restore", s.url, s.in("refused"))
	s.offline(exitOK, "lost: pay-0: the message ids below", "restore", s.url, s.in("short"), "--accept-data-loss")
	s.offline(exitOK, "", "check", s.in("short"))
}

func TestATierBackupOfAClusterRefersToItsWindow(t *testing.T) {
	slow.Test(t)
	s := newTieredSite(t)
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.words = slices.Insert(n.words, 1, s.setURL(), "--set=sekali.wal.bytes=4194304",
			"--set=remote.log.storage.system.enable=true", "--set=remote.log.manager.task.interval.ms=20",
			"--set=sekali.tier.backup.interval.ms=-1")
	}
	startReady(nodes...)
	a := nodes[0]
	a.run("", "cluster", "status", "--wait", "1m")
	a.run("", "topic", "create", "pay", "--dedup", "1d", "--set", "internal.segment.bytes=1024",
		"--set", "remote.storage.enable=true")
	for n := range 40 {
		a.run(fmt.Sprintf("p%d:p%d\n", n, n), strings.Fields(sendKeys)...)
	}
	s.awaitSealedUploads(&tools{t, &daemon{addr: a.addr}}, a.dir)

	// A backup has the segments from the newest producer snapshot on, and a stop writes one.
	for _, n := range nodes {
		n.signal(syscall.SIGTERM)
	}
	startReady(nodes...)
	a.run("", "cluster", "status", "--wait", "1m")
	s.backUpTwice(a.dir)
	s.backUpTwice(nodes[1].dir) // one of the two does not lead

	s.offline(exitOK, "", "restore", s.url, s.in("new"))
	s.paysOnce("new")
}

func TestALongerWindowOverTheTierNeedsYes(t *testing.T) {
	s := newTieredSite(t)
	dirWithRuns(t, s.in("data"))
	x := s.serve("data", -1)
	defer x.d.stop(t)
	x.must("topic", "alter", "pay", "--set", "remote.storage.enable=true")
	s.awaitSealedUploads(x, s.in("data"))

	// The disk still has all that was uploaded.
	x.must("config", "set", "--topic", "pay", "sekali.dedup.window.ms=3648d")
	code, errs := x.feed("", "topic", "alter", "pay", "--dedup", "3649d")
	if code != exitOK || strings.Contains(errs, "bucket") {
		t.Errorf("status %d: %s", code, errs)
	}
	wantPaidOnce(t, x.d.addr)

	x.must("topic", "alter", "pay", "--dedup", "0", "--set", "local.retention.bytes=0")
	until(t, func() error {
		if first := s.glob("data/pay-0/00000000000000000000.log"); len(first) > 0 {
			return fmt.Errorf("%s is still on the disk", first[0])
		}
		return nil
	})

	const consent = "topic alter pay --set sekali.dedup.window.ms=3650d --yes"
	x.feeds("", exitFailed, "topic alter pay --dedup 3650d", "only in the bucket", "--yes")
	x.feeds("", exitFailed, "config set --topic pay sekali.dedup.window.ms=3650d", "sekali "+consent)
	x.feeds("", exitOK, consent, "only the bucket has")
	x.must("config", "set", "--topic", "pay", "sekali.dedup.window.ms=3650d")
}
