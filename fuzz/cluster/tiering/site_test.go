package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/fuzz/internal/workload"
	"sekali/internal/blob"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/locals3"
	"sekali/internal/tier/tierstatus"
)

var (
	binary   = flag.String("sekali", "", "the daemon")
	server   = flag.String("s3", "", "the path of rclone or minio")
	patience = flag.Duration("patience", 4*time.Minute, "after which a test counts as stuck")
)

const (
	prod       = locals3.URL + "/prod"
	localBytes = 1 << 20 // of a partition
	partitions = 2
)

// quickSweep makes dead objects go within seconds.
const quickSweep = "sekali.tier.delete.delay.ms=1000"

// trial is a test with an S3 server of its own.
type trial struct {
	*testing.T
	ctx    context.Context
	s3     *locals3.Server
	bucket blob.Store // at prod
}

func newTrial(t *testing.T) *trial {
	if *binary == "" || *server == "" {
		t.Skip("needs the built daemon and an S3 server: run make compat-tier")
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), *patience)
	t.Cleanup(cancel)
	s3, err := locals3.Start(*server, t.TempDir())
	tr := &trial{T: t, ctx: ctx, s3: s3}
	tr.ok(err)
	t.Cleanup(s3.Close)
	tr.bucket, err = s3.Open(s3.Direct, prod)
	tr.ok(err)
	return tr
}

func (t *trial) ok(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try runs the command, and returns its output and exit status.
func (t *trial) try(words ...string) (string, int) {
	cmd := exec.CommandContext(t.ctx, *binary, words...)
	cmd.Env = localcluster.Environ()
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (t *trial) sekali(words ...string) string {
	t.Helper()
	out, exit := t.try(words...)
	if exit != 0 {
		t.Fatalf("sekali %v: exit status %d\n%s", words, exit, out)
	}
	return out
}

func (t *trial) objects(prefix string) []blob.Object {
	t.Helper()
	all, err := t.bucket.List(t.ctx, prefix)
	t.ok(err)
	return all
}

// settings are those of a node that tiers promptly, through the relay. Later ones override earlier ones.
func (t *trial) settings(more ...string) []string {
	byName := map[string]string{}
	for _, setting := range slices.Concat(workload.Settings, t.s3.Settings(t.s3.Relayed, prod), []string{
		"remote.log.manager.task.interval.ms=100",
		"sekali.tier.backup.interval.ms=-1", "sekali.wal.bytes=4194304",
	}, more) {
		name, _, _ := strings.Cut(setting, "=")
		byName[name] = setting
	}
	return slices.Sorted(maps.Values(byName))
}

// site is a cluster or a single node.
type site struct {
	*trial
	*localcluster.Cluster
}

func (t *trial) run(nodes int, program localcluster.Program) site {
	t.Helper()
	c, err := localcluster.StartNodes(t.ctx, t.TempDir(), nodes, program)
	t.ok(err)
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		for _, n := range c.Nodes {
			if t.Failed() {
				t.Logf("node %d at %s:\n%s", n.ID, n.Addr, n.Tail())
			}
		}
	})
	return site{t, c}
}

// start runs new nodes with the tiered topics "in" and "out".
func (t *trial) start(nodes int, more ...string) site {
	t.Helper()
	s := t.run(nodes, localcluster.Sekali(*binary, t.settings(more...)...))
	for _, topic := range []string{"in", "out"} {
		t.ok(s.CreateTopic(t.ctx, topic, partitions, map[string]string{"remote.storage.enable": "true",
			"segment.bytes": fmt.Sprint(localBytes), "local.retention.bytes": fmt.Sprint(localBytes)}))
	}
	return s
}

// restore runs a single node on the newest backup in the bucket.
func (t *trial) restore(settings ...string) site {
	t.Helper()
	return t.run(1, func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		t.Log(t.sekali(append([]string{"restore", prod, n.Dir}, t.s3.Flags()...)...))
		return localcluster.Sekali(*binary, settings...)(c, n)
	})
}

func (s site) bootstrap() string { return strings.Join(s.Addrs(), ",") }

func (s site) ask(words ...string) string {
	s.Helper()
	return s.sekali(append(words, "-b", s.bootstrap())...)
}

// awaitStatus repeats `sekali tier status` until it shows what the test waits for.
func (s site) awaitStatus(what string, reached func(*tierstatus.Status) bool) (last *tierstatus.Status) {
	s.Helper()
	var shown string
	s.ok(s.Await(s.ctx, func() error {
		out, exit := s.try("tier", "status", "--json", "-b", s.bootstrap())
		if last = new(tierstatus.Status); json.Unmarshal([]byte(out), last) == nil && exit >= 0 {
			if shown = out; exit != min(len(last.Problems), 1) {
				s.Fatalf("exit status %d with %s", exit, out)
			}
			if reached(last) {
				return nil
			}
		}
		time.Sleep(100 * time.Millisecond)
		return fmt.Errorf("waiting for %s: %s", what, strings.Join(strings.Fields(cmp.Or(shown, out)), " "))
	}))
	return last
}

func (s site) awaitProblem(text string) *tierstatus.Status {
	s.Helper()
	return s.awaitStatus("a problem with "+text, func(now *tierstatus.Status) bool {
		return strings.Contains(strings.Join(now.Problems, "\n"), text)
	})
}

// awaitMoved waits until nothing is due, and the leaders hold no more than the local retention and a segment.
func (s site) awaitMoved() *tierstatus.Status {
	s.Helper()
	return s.awaitStatus("the move to the bucket", func(now *tierstatus.Status) bool {
		return now.Settled() && !slices.ContainsFunc(now.Partitions, func(p tierstatus.Partition) bool {
			return p.LocalBytes > 2*localBytes
		})
	})
}

func (s site) killLeader(partition int32) *localcluster.Node {
	s.Helper()
	n, err := s.Leader(s.ctx, "in", partition)
	s.ok(err)
	s.ok(n.Kill())
	return n
}

func (s site) revive(n *localcluster.Node) {
	s.Helper()
	s.ok(n.Start())
	s.ok(s.AwaitInSync(s.ctx))
}
