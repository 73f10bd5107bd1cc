package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/internal/feature"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// dirWithRuns makes a data directory whose topic pay has most of its ids in runs. The daemon writes runs only from half
// a million ids on, but goes on with those that it finds.
func dirWithRuns(t *testing.T, dir string) {
	t.Helper()
	ok(t, os.MkdirAll(dir, 0o700))
	clk := clock.NewSim(time.Now().Add(-time.Minute).UnixMilli())
	h := storetest.MustOpenHome(t, vfs.OS(), storetest.TinyIDTables, func(c *store.Config) { c.Dir, c.Clock = dir, clk })
	h.Clock = clk
	h.FillRuns(t)
	h.MustClose(t)
}

// runsIn returns the content of the runs of pay. A rebuilt run would differ, since it gets another secret.
func runsIn(t *testing.T, dir string) (runs []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "pay-0", idmap.FilePrefix+"run.*"))
	ok(t, err)
	for _, name := range names {
		b, err := os.ReadFile(name)
		ok(t, err)
		runs = append(runs, string(b))
	}
	return runs
}

// wantRuns requires that a stopped directory is sound, has these runs, and keeps earlier releases away.
func wantRuns(t *testing.T, dir string, runs []string) {
	t.Helper()
	if got := runsIn(t, dir); len(runs) == 0 || !slices.Equal(got, runs) {
		t.Errorf("%s has %d runs, which are not the %d of its source", dir, len(got), len(runs))
	}
	if names, err := store.Features(vfs.OS(), dir); !slices.Contains(names, feature.IDRuns) {
		t.Errorf("the features of %s: %v, %v", dir, names, err)
	}
	if code, out, errs := command("", "check", dir); code != exitOK || strings.Contains(out, idmap.FilePrefix) {
		t.Errorf("check of %s: status %d: %s%s", dir, code, out, errs)
	}
}

// wantPaidOnce sends all records of pay again, and one more.
func wantPaidOnce(t *testing.T, addr string) {
	t.Helper()
	var input, want strings.Builder
	for n := range storetest.PayIDs + 1 {
		fmt.Fprintf(&input, "p%d:p%d\n", n, n)
		fmt.Fprintf(&want, "p%d\n", n)
	}

	if code, _, errs := command(input.String(), append(strings.Fields(sendKeys), "-b", addr)...); code != exitOK {
		t.Fatalf("produce: %s", errs)
	}
	if _, out, errs := command("", "consume", "pay", "-e", "-b", addr); out != want.String() {
		t.Errorf("the topic has %q: %s", out, errs)
	}
}

func TestConsumeFindsAnIDInARun(t *testing.T) {
	data := t.TempDir()
	dirWithRuns(t, data)
	x := sampleDaemon(t, data)
	x.feeds("", exitOK, "consume pay --id p3 -n 1", "1 found in 1 of")
	x.prints(`consume pay --id p25 -f %o`, "25")
	x.d.stop(t)

	// A damaged page must not make a record look absent.
	name := filepath.Join(data, "pay-0", idmap.RunName(firstRun(t, data)))
	run, err := os.ReadFile(name)
	ok(t, err)
	run[len(run)-100] ^= 1
	ok(t, os.WriteFile(name, run, 0o600))
	says(t, exitFailed, "no record is lost", "check", data)

	x = sampleDaemon(t, data)
	x.prints(`consume pay --id p3 -f %o`, "3")
	wantPaidOnce(t, x.d.addr)
	x.d.stop(t)
}

func firstRun(t *testing.T, dir string) int64 {
	t.Helper()
	names, err := vfs.OS().ReadDir(filepath.Join(dir, "pay-0"))
	ok(t, err)
	for _, name := range names {
		if number, isRun := idmap.ParseRunName(name); isRun {
			return number
		}
	}
	t.Fatalf("no run among %v", names)
	return 0
}

func TestBackupsCarryRuns(t *testing.T) {
	s := newTieredSite(t)
	dirWithRuns(t, s.in("data"))
	runs := runsIn(t, s.in("data"))

	x := s.serve("data", -1)
	s.offline(exitOK, "", "backup", s.in("data"), s.in("saved"))
	x.must("topic", "alter", "pay", "--set", "remote.storage.enable=true", "--set", "local.retention.ms=1")
	until(t, func() error {
		if len(s.glob("bucket/segments/*/*/*.log")) == 0 {
			return errors.New("no segment is in the bucket")
		}
		return nil
	})
	s.uploaded(x)
	s.offline(exitOK, "", "backup", s.in("data"), "--to-tier")
	x.d.stop(t)

	for from, to := range map[string]string{s.in("saved"): "from-folder", s.url: "from-bucket"} {
		s.offline(exitOK, "", "restore", from, s.in(to), s.setURL())
		wantRuns(t, s.in(to), runs)
		if len(s.glob(to+"/pay-0/00000000000000000000.log")) == 0 {
			t.Errorf("%s lacks records of the window, from which the ids would be rebuilt", to)
		}

		x = s.serve(to, -1)
		wantPaidOnce(t, x.d.addr)
		x.d.stop(t)
		wantRuns(t, s.in(to), runs)
	}
}

// The ids stay behind, and a window that is set on the imported topic takes them from its records.
func TestAnExportLeavesRunsBehind(t *testing.T) {
	s := newTieredSite(t)
	dirWithRuns(t, s.in("data"))
	sampleDaemon(t, s.in("data")).d.stop(t)

	topicID, err := os.ReadFile(s.in("data/pay-0/" + store.TopicIDFile))
	ok(t, err)
	ok(t, os.MkdirAll(s.in("kafka/pay-0"), 0o700))
	for name, text := range map[string]string{
		store.PropertiesFile: "version=1\ncluster.id=Some-Kafka_Cluster-Id0\nnode.id=1\n",
		store.CleanFile:      `{"version":0,"brokerEpoch":-1}`,

		"pay-0/00000000000000000000.log": "", "pay-0/" + store.TopicIDFile: string(topicID),
	} {
		ok(t, os.WriteFile(s.in("kafka/"+name), []byte(text), 0o600))
	}

	s.offline(exitOK, "", "export", s.in("data"), s.in("kafka"))
	if left := s.glob("kafka/*/" + idmap.FilePrefix + "*"); len(left) > 0 {
		t.Errorf("the export has %v", left)
	}

	x := sampleDaemon(t, s.in("kafka"))
	x.must("topic", "alter", "pay", "--dedup", "1d")
	wantPaidOnce(t, x.d.addr)
	x.d.stop(t)
}

func TestRunsMoveThroughACluster(t *testing.T) {
	n, peerAddr := newNode(t)
	dirWithRuns(t, n.dir)
	runs, s := runsIn(t, n.dir), newTieredSite(t)
	ok(t, os.WriteFile(s.in("secret"), []byte(peer.NewSecret()), 0o600))

	says(t, exitOK, "is now node 1", "cluster", "init", "--data", n.dir, "--cluster-secret-file", s.in("secret"),
		"--peer", peerAddr)
	n.start()
	n.says("node 1 of 1)")
	wantPaidOnce(t, n.addr)
	says(t, exitOK, "", "backup", n.dir, s.in("saved"))
	n.signal(syscall.SIGTERM)
	wantRuns(t, n.dir, runs)

	says(t, exitOK, "", "cluster", "detach", "--data", n.dir)
	says(t, exitOK, "", "restore", s.in("saved"), s.in("restored"))
	for _, dir := range []string{n.dir, s.in("restored")} {
		wantRuns(t, dir, runs)
		x := sampleDaemon(t, dir)
		wantPaidOnce(t, x.d.addr)
		x.d.stop(t)
		wantRuns(t, dir, runs)
	}
}
