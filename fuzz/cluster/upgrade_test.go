package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/fuzz/internal/workload"
	"sekali/internal/cluster"
	"sekali/internal/localcluster"
	"sekali/internal/storage/store"
)

// upgrade is nodes under a workload that change between the released program and the present one.
type upgrade struct {
	*testing.T // of the step that runs
	*localcluster.Cluster
	ctx                context.Context
	load               *workload.Workload
	older, newer, held localcluster.Program
	downgraded         localcluster.Program // the release, with the setting that the manual gives for the way back
	oldLevel           int                  // the highest feature level of the release
	topics             int
}

func startUpgrade(t *testing.T, nodes int) *upgrade {
	if *binary == "" || *released == "" {
		t.Skip("needs both daemons: run make cluster-upgrade")
	}
	dir := t.TempDir()
	if *keep != "" {
		dir = filepath.Join(*keep, t.Name())
		ok(t, os.Mkdir(dir, 0o700))
	}
	settings := slices.Concat(workload.Settings, []string{"sekali.wal.bytes=16MiB"})
	u := &upgrade{
		T: t, older: localcluster.Sekali(*released, settings...), newer: localcluster.Sekali(*binary, settings...),
		downgraded: localcluster.Sekali(*released, slices.Concat(settings, []string{"log.retention.ms=-1"})...),
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var err error
	u.Cluster, err = localcluster.StartNodes(ctx, dir, nodes, u.older)
	ok(t, err)
	closeAtEnd(t, u.Cluster)
	u.load, err = workload.Start(ctx, u.Cluster, workload.Config{Large: true})
	ok(t, err)
	t.Cleanup(u.load.Close)
	u.step("the release serves", u.recovers)
	if nodes > 1 {
		s, err := u.Status(t.Context())
		ok(t, err)
		u.oldLevel = s.Nodes[0].LevelMax
		u.held = localcluster.Sekali(*binary, append(settings, fmt.Sprint("sekali.cluster.level.max=", u.oldLevel))...)
	}
	return u
}

// step runs a subtest, and ends the test if it fails.
func (u *upgrade) step(name string, do func()) {
	parent := u.T
	passed := parent.Run(name, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
		defer cancel()
		u.T, u.ctx = t, ctx
		do()
	})
	if u.T = parent; !passed {
		u.FailNow()
	}
}

func (u *upgrade) flows() {
	u.Helper()
	ok(u.T, errors.Join(u.Await(u.ctx, u.load.Progress()), u.load.Err()))
}

// recovers waits for a healthy cluster in which every node leads, and for the clients.
func (u *upgrade) recovers() {
	u.Helper()
	ok(u.T, u.Rebalance(u.ctx))
	ok(u.T, u.Await(u.ctx, func() error { return u.Healthy(u.ctx) }))
	u.flows()
}

func (u *upgrade) start(n *localcluster.Node, program localcluster.Program) {
	u.Helper()
	ok(u.T, u.StartAs(n, program))
	u.recovers()
}

// roll stops the nodes cleanly, one at a time, and starts each with the program.
func (u *upgrade) roll(program localcluster.Program, nodes ...*localcluster.Node) {
	u.Helper()
	for _, n := range nodes {
		ok(u.T, n.Stop(u.ctx))
		u.start(n, program)
	}
}

// kill ends a node in mid-write. If there are others, they serve on, and delete a topic behind its back.
func (u *upgrade) kill(n *localcluster.Node) {
	u.Helper()
	u.topics++
	scratch := fmt.Sprint("scratch-", u.topics)
	ok(u.T, u.CreateTopic(u.ctx, scratch, 1, nil))
	ok(u.T, u.load.Burst(u.ctx, 1))
	ok(u.T, n.Kill())
	if len(u.Nodes) > 1 {
		u.flows()
		_, err := kadm.NewClient(newClient(u.T, u.Addrs())).DeleteTopic(u.ctx, scratch)
		ok(u.T, err)
	}
}

// kills ends each of the nodes and then all at once. They return with the programs that they had.
func (u *upgrade) kills(nodes ...*localcluster.Node) {
	for _, n := range nodes {
		u.kill(n)
		ok(u.T, n.Start())
		u.recovers()
	}
	ok(u.T, u.load.AddTopic(u.ctx, fmt.Sprint("kept-", u.topics)))
	ok(u.T, u.load.Burst(u.ctx, 1))
	ok(u.T, u.KillAll())
	for _, n := range u.Nodes {
		ok(u.T, n.Start())
	}
	u.recovers()
}

// hasLevels waits until the status shows the cluster's level and the highest of each node.
func (u *upgrade) hasLevels(level int, highest ...int) {
	u.Helper()
	ok(u.T, u.Await(u.ctx, func() error {
		s, err := u.Status(u.ctx)
		if err != nil {
			return err
		}
		for i, n := range s.Nodes {
			if s.Level != level || n.LevelMax != highest[i] {
				return fmt.Errorf("level %d with %+v, want %d and %d", s.Level, n, level, highest[i])
			}
		}
		return nil
	}))
}

// exits starts a program on a node that is down, and wants it to exit with that message.
func (u *upgrade) exits(n *localcluster.Node, program localcluster.Program, message string) {
	u.Helper()
	before, err := os.ReadFile(n.Log)
	ok(u.T, err)
	ok(u.T, u.StartAs(n, program))
	_ = u.Await(u.ctx, func() error { return errors.New("it runs") }) // ends when a node exits
	log, err := os.ReadFile(n.Log)
	ok(u.T, err)
	if said := string(log[len(before):]); !n.Exited() || !strings.Contains(said, message) {
		u.Fatalf("the node does not exit with %q:\n%s", message, said)
	}
}

// digests has a hash of each file of a node but the lock, into which any process that tries it writes its id.
func (u *upgrade) digests(n *localcluster.Node) map[string][sha256.Size]byte {
	all := map[string][sha256.Size]byte{}
	ok(u.T, filepath.WalkDir(n.Dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || entry.Name() == store.LockFile {
			return err
		}
		data, err := os.ReadFile(name)
		all[name] = sha256.Sum256(data)
		return err
	}))
	return all
}

func (u *upgrade) run(program string, words ...string) string {
	u.Helper()
	out, err := exec.CommandContext(u.ctx, program, words...).CombinedOutput()
	if err != nil {
		u.Fatalf("%s %q: %v\n%s", program, words, err, out)
	}
	return string(out)
}

// releaseServesBackup ends the workload, and compares the cluster with a single node of the release on its backup.
func (u *upgrade) releaseServesBackup() {
	ok(u.T, u.load.Finish(u.ctx))
	home := u.TempDir()
	backup := filepath.Join(home, "backup")
	u.run(*binary, "backup", u.Nodes[0].Dir, backup)
	u.run(*released, "restore", backup, filepath.Join(home, "node1"))
	single, err := localcluster.StartNodes(u.ctx, home, 1, u.older)
	ok(u.T, err)
	closeAtEnd(u.T, single)
	for _, topic := range []string{workload.Ledger, workload.Transfers, workload.Orders} {
		read := func(n *localcluster.Node) []string {
			return slices.Sorted(strings.Lines(u.run(*binary, "consume", topic, "-e", "--json", "-b", n.Addr)))
		}
		if got, want := read(single.Nodes[0]), read(u.Nodes[0]); len(want) == 0 || !slices.Equal(got, want) {
			u.Errorf("%s: the backup's %d records differ from the cluster's %d", topic, len(got), len(want))
		}
	}
}

// finish checks every record and offset, and then the stopped directories.
func (u *upgrade) finish() {
	ok(u.T, u.load.Finish(u.ctx))
	ok(u.T, u.Await(u.ctx, u.load.CompareReplicas))
	for _, n := range u.Nodes {
		ok(u.T, n.Stop(u.ctx))
		u.run(*binary, "check", n.Dir)
	}
	u.Logf("%d records", u.load.Acknowledged())
}

func TestUpgradeOfACluster(t *testing.T) {
	u := startUpgrade(t, localcluster.Size)
	old, now := u.oldLevel, cluster.Level
	a, b, c := u.Nodes[0], u.Nodes[1], u.Nodes[2]
	u.step("one new node, and kills", func() {
		u.roll(u.newer, a)
		u.kills(a, b)
		u.hasLevels(old, now, old, old)
	})
	u.step("two new nodes, and kills", func() {
		u.kill(b)
		u.start(b, u.newer)
		u.kills(c, a)
		u.hasLevels(old, now, now, old)
		u.run(*released, "cluster", "status", "--wait", "1m", "-b", a.Addr)
	})
	u.step("an empty disk on either side", func() {
		for _, n := range u.Nodes[1:] {
			u.kill(n)
			ok(u.T, errors.Join(os.RemoveAll(n.Dir), n.Start()))
			u.recovers()
		}
	})
	u.step("the last node holds the level", func() {
		u.roll(u.held, c)
		u.kills(c)
		u.hasLevels(old, now, now, now)
	})
	u.step("downgrade", func() {
		u.kill(c)
		u.start(c, u.downgraded)
		u.roll(u.downgraded, a, b)
	})
	u.step("the level rises", func() {
		u.roll(u.newer, c, b, a)
		u.hasLevels(now, now, now, now)
		u.kills(a)
	})
	if now > old {
		u.keepsReleaseOut(b, c)
	}
	u.step("the release serves a backup", u.releaseServesBackup)
	u.step("every record once", u.finish)
}

// keepsReleaseOut tries the release on two nodes of a cluster whose level is beyond it.
func (u *upgrade) keepsReleaseOut(b, c *localcluster.Node) {
	const now = cluster.Level
	u.step("the release changes no file", func() {
		u.kill(b)
		before := u.digests(b)
		u.exits(b, u.older, "which this program does not know")
		if !maps.Equal(before, u.digests(b)) {
			u.Error("the release has changed the directory")
		}
		u.start(b, u.held)
		u.hasLevels(now, now, now, now)
	})
	u.step("the release does not join with an empty disk", func() {
		u.kill(c)
		ok(u.T, os.RemoveAll(c.Dir))
		u.exits(c, u.older, cluster.ErrLevel.Error())
		u.start(c, u.newer)
	})
}

// A node that is down while the level rises has no mark in its directory, so the release gets as far as the metadata.
func TestUpgradeWhileANodeIsDown(t *testing.T) {
	u := startUpgrade(t, localcluster.Size)
	if u.oldLevel == cluster.Level {
		t.Skip("the release has the present feature level")
	}
	a, b, c := u.Nodes[0], u.Nodes[1], u.Nodes[2]
	u.step("the level rises without it", func() {
		u.roll(u.newer, a, b)
		u.kill(a)
		ok(u.T, c.Stop(u.ctx))
		ok(u.T, u.StartAs(c, u.newer))
		u.flows()
	})
	u.step("the release exits and keeps its segments", func() {
		before := u.digests(a)
		u.exits(a, u.older, cluster.ErrLevel.Error())
		after := u.digests(a)
		for name := range before {
			if _, kept := after[name]; !kept && strings.HasSuffix(name, ".log") && !strings.Contains(name, "scratch-") {
				u.Errorf("the release has removed %s", name)
			}
		}
		u.start(a, u.newer)
	})
	u.step("every record once", u.finish)
}

func TestUpgradeOfASingleNode(t *testing.T) {
	u := startUpgrade(t, 1)
	n := u.Nodes[0]
	u.step("upgrade after a kill", func() {
		u.kill(n)
		u.start(n, u.newer)
		u.kills()
	})
	u.step("downgrade", func() {
		ok(u.T, n.Stop(u.ctx))
		u.run(*released, "check", n.Dir)
		u.start(n, u.downgraded)
	})
	u.step("upgrade after a clean stop", func() { u.roll(u.newer, n) })
	u.step("every record once", u.finish)
}
