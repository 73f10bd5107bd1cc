package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/sekalitest"
)

const liftAdvice = "sekali topic alter pay --set sekali.protected=false"

func TestCommandsNameTheProtection(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("pay", 1)))
	x.feeds("a\nb\n", exitOK, "produce pay")
	x.must("topic", "alter", "pay", "--set", "sekali.protected=true")
	wantParts(t, x.must("topic", "describe", "pay"), "sekali.protected=true")

	for _, words := range []string{
		"topic delete pay", "topic delete pay --dry-run", "topic trim pay --before end",
		"topic trim pay --before 1 --execute", "topic alter pay --set retention.ms=7",
		"config set retention.bytes=1 --topic pay",
	} {
		x.refused(liftAdvice, strings.Fields(words)...)
	}
	x.prints("consume pay -e", "a b")

	_, _, warnings := x.run("config", "set", "log.retention.ms=30d")
	wantParts(t, warnings, "protected topics follow retention.ms only where it keeps more, and never back: pay")

	x.must(strings.Fields(liftAdvice)[1:]...)
	x.must("topic", "delete", "pay")
}

// wantProtected checks the single node that a directory has become.
func wantProtected(t *testing.T, dir string) {
	t.Helper()
	features, err := store.Features(vfs.OS(), dir)
	if !slices.Contains(features, feature.Protected) || !slices.Contains(features, feature.Floors) {
		t.Errorf("an older release would open %s: %v, %v", dir, features, err)
	}

	x := &tools{t, startDaemon(t, "--data", dir, "--admin", "none", "--listen", "127.0.0.1:0")}
	defer x.d.stop(t)
	x.refused(liftAdvice, "topic", "delete", "pay")
}

func TestARestoredNodeKeepsTheProtection(t *testing.T) {
	serve := restoredFrom(t, func(x *tools) { x.must("topic", "create", "pay", "--set", "sekali.protected=true") },
		"listeners=PLAINTEXT://127.0.0.1:0")
	wantProtected(t, serve[1])
}

func TestWhatIsMadeOfAClusterKeepsTheProtection(t *testing.T) {
	slow.Test(t)
	nodes, _ := threeNodes(t)
	for _, n := range nodes {
		n.start()
	}
	x := &tools{t, &daemon{addr: nodes[0].addr}}
	x.must("cluster", "status", "--wait", "1m")
	x.must("topic", "create", "pay", "--set", "sekali.protected=true")

	offline := func(words ...string) {
		t.Helper()
		if code, _, errs := command("", words...); code != exitOK {
			t.Fatalf("%v: %s", words, errs)
		}
	}
	backup, restored := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	offline("backup", nodes[0].dir, backup)
	offline("restore", backup, restored)
	wantProtected(t, restored)

	for _, n := range nodes {
		ok(t, n.cmd.Process.Kill())
		<-n.exited
	}
	offline("cluster", "detach", "--data", nodes[0].dir, "--accept-data-loss")
	wantProtected(t, nodes[0].dir)
}

func TestACopyFollowsItsSourceAndIsProtectedAfterTheTakeover(t *testing.T) {
	src, tgt := toolsOf(t, sekalitest.Start(t)), toolsOf(t, sekalitest.Start(t))
	src.must("topic", "create", "pay", "--set", "sekali.protected=true")
	src.feeds("a\nb\n", exitOK, "produce pay")
	run := startProcess(t, "mirror run dr --interval 50ms --from "+src.d.addr+" -b "+tgt.d.addr)
	tgt.must("mirror", "status", "dr", "--wait", "1m")

	src.must(strings.Fields(liftAdvice)[1:]...)
	src.must("topic", "trim", "pay", "--before", "1", "--execute")
	src.must("topic", "alter", "pay", "--set", "retention.ms=1d", "--set", "sekali.protected=true")
	tgt.must("mirror", "switch", "dr", "--from", src.d.addr, "--quiet", "200ms")
	run.ends(exitOK)

	wantParts(t, tgt.must("topic", "describe", "pay"), " retention.ms=86400000")
	tgt.prints("consume pay -e", "b")
	tgt.refused(liftAdvice, "topic", "delete", "pay")

	// The way back would let the other side delete here.
	src.refused(liftAdvice, "mirror", "discard", "pay", "--from", tgt.d.addr, "--execute")
	back := startProcess(t, "mirror run back --adopt --interval 50ms --from "+tgt.d.addr+" -b "+src.d.addr)
	back.await(strings.Replace(liftAdvice, "alter", "alter -b "+src.d.addr, 1))
	src.must(strings.Fields(liftAdvice)[1:]...)
	src.must("mirror", "status", "back", "--wait", "1m")
}

func TestAResetIsLoggedWithTheFormerOffsets(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--partitions", "2", "--set", "retention.ms=-1")
	x.fill("pay", 2, 5)
	for _, to := range []string{"1", "3", "4"} {
		x.must("group", "reset-offsets", "billing", "--topic", "pay", "--to-offset", to, "--execute")
	}

	// A consumer that assigns its partitions itself gets a line for going back, and none for its progress, even if it
	// connects anew for each commit.
	for at := range int64(4) {
		adm := kadm.NewClient(x.client())
		offsets := kadm.Offsets{}
		offsets.AddOffset("pay", 0, at, -1)
		ok(t, adm.CommitAllOffsets(t.Context(), "billing", offsets))
	}
	x.must("group", "reset-offsets", "billing", "--all-topics", "--to-latest", "--execute")

	testkit.Eventually(t, "the last line", func() bool {
		return strings.Contains(x.d.log.String(), "partition_offsets=0:3,1:4 new_offsets=0:5,1:5")
	})
	log := x.d.log.String()
	wantParts(t, log, "group=billing topic=pay partition_offsets=0:1,1:1 new_offsets=0:3,1:3",
		"partition_offsets=0:3,1:3 new_offsets=0:4,1:4")
	if n := strings.Count(log, "set from outside the group"); n != 4 {
		t.Errorf("%d lines, want 4:\n%s", n, log)
	}
}
