package cluster

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"sekali/fuzz/internal/workload"
	"sekali/internal/cluster/status"
	"sekali/internal/localcluster"
)

var heal = flag.Bool("heal", false, "enables the tests of sekali.cluster.heal.after.ms")

// startHealing runs a node in each of the racks, with partitions that are copied as files and a workload.
func startHealing(t *testing.T, racks string, settings ...string) *fullTrial {
	if *binary == "" || !*heal {
		t.Skip("needs the built daemon: run make cluster-heal")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	t.Cleanup(cancel)
	program := func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		rack := []string{"broker.rack=" + racks[n.ID-1:n.ID]}
		return localcluster.Sekali(*binary, slices.Concat(workload.Settings, settings, rack)...)(c, n)
	}
	c, err := localcluster.StartNodes(ctx, t.TempDir(), len(racks), program)
	ok(t, err)
	closeAtEnd(t, c)
	f := &fullTrial{trial: &trial{T: t, Cluster: c, ctx: ctx}}
	ok(t, c.CreateTopic(ctx, bulk, partitions, nil))
	f.writeBulk(partitions * 5 << 20)
	f.load, err = workload.Start(ctx, c, workload.Config{Removers: true})
	ok(t, err)
	t.Cleanup(f.load.Close)
	ok(t, c.Await(ctx, f.load.Raced))
	f.resumes()
	return f
}

// The controller is destroyed, and after the healing etcd's leader, which leaves just a majority of the voters.
func TestHealTwoOfFive(t *testing.T) {
	f := startHealing(t, "aabbc", "sekali.cluster.heal.after.ms=2000")
	s, err := f.Status(f.ctx)
	ok(t, err)
	first := f.Nodes[s.Controller-1]
	f.destroy(first)
	second, _, err := f.QuorumLeader(f.ctx)
	ok(t, err)
	f.destroy(second)
	f.hasBulk()
	ok(t, f.load.Finish(f.ctx))
	ok(t, f.Await(f.ctx, f.threeCopies))
	t.Logf("%d acknowledged records are there once, on three nodes", f.load.Acknowledged())

	f.command("cluster", "remove", fmt.Sprint(first.ID))
	f.command("cluster", "remove", fmt.Sprint(second.ID))
	f.command("cluster", "status", "--wait", "1m")
}

// The controller restarts amid the copying, and then the missing node returns.
func TestHealAndReturn(t *testing.T) {
	f := startHealing(t, "abcd", "sekali.replica.move.bytes.per.second=1000")
	gone := f.Nodes[3]
	f.command("config", "set", "sekali.cluster.heal.after.ms=1000")
	ok(t, gone.Kill())
	moving := func(s *status.Status) bool { return s.Heal != nil && s.Heal.Moving > 0 && s.Heal.Left > 0 }
	controller := f.Nodes[f.awaitStatus(moving).Controller-1]
	ok(t, errors.Join(controller.Kill(), controller.Start()))
	f.awaitStatus(func(s *status.Status) bool { return s.Controller != controller.ID && moving(s) })
	ok(t, gone.Start())
	f.awaitStatus(func(s *status.Status) bool { return s.Nodes[3].State == status.Live && s.Nodes[3].Responds })
	ok(t, f.Await(f.ctx, f.load.Progress()))

	// At the low rate, retention can overtake a copy again and again, and the cluster is then rightly degraded.
	f.command("config", "set", "sekali.replica.move.bytes.per.second=100MiB")
	f.resumes()
	before := f.awaitStatus(func(s *status.Status) bool { return s.Heal == nil && len(s.Moves) == 0 })
	f.command("cluster", "spread", "--by", "bytes")
	f.awaitStatus(func(s *status.Status) bool { return s.Nodes[3].InSync > before.Nodes[3].Replicas })
	f.hasBulk()
	ok(t, f.load.Finish(f.ctx))
	ok(t, f.Await(f.ctx, f.threeCopies))
}

// healedOnceThereIsSpace is a case of TestFull: one of four nodes is lost while another has a full disk.
func healedOnceThereIsSpace(t *fullTrial) {
	t.writeBulk(30 << 20)
	t.command("config", "set", "sekali.cluster.heal.after.ms=1000")
	files := t.fill(t.data[0])
	t.awaitFull(1)
	ok(t.T, t.Nodes[3].Kill())
	t.awaitStatus(func(s *status.Status) bool { return s.Heal != nil && s.Heal.Held == "" && s.Heal.Blocked > 0 })
	t.remove(files)
	t.awaitHealed(t.Nodes[3])
	ok(t.T, t.Nodes[3].Start())
	t.resumes()
	t.command("cluster", "spread", "--by", "bytes", "--replicas", "4")
	t.hasBulk()
}

func (t *fullTrial) command(words ...string) {
	t.Helper()
	t.Logf("sekali %v:\n%s", words, growing{trial: t.trial}.ask(words...))
}

// destroy kills a node in mid-write, deletes its directory, and waits for the healing.
func (t *fullTrial) destroy(n *localcluster.Node) {
	t.Helper()
	ok(t.T, errors.Join(t.load.Burst(t.ctx, 30), n.Kill(), os.RemoveAll(n.Dir)))
	t.awaitHealed(n)
}

func (t *fullTrial) awaitHealed(n *localcluster.Node) {
	t.Helper()
	t.awaitStatus(func(s *status.Status) bool { return s.Nodes[n.ID-1].Replicas+len(s.Unhealthy)+len(s.Moves) == 0 })
	ok(t.T, t.Await(t.ctx, t.load.Progress()))
}

// awaitStatus logs the state of the healing whenever it changes.
func (t *fullTrial) awaitStatus(want func(*status.Status) bool) (s *status.Status) {
	t.Helper()
	var shown string
	ok(t.T, t.Await(t.ctx, func() (err error) {
		if s, err = t.Status(t.ctx); err != nil {
			return err
		}
		if s.Heal != nil && s.Heal.String() != shown {
			shown = s.Heal.String()
			t.Log(shown)
		}
		if !want(s) {
			return fmt.Errorf("the status is %+v", s)
		}
		return nil
	}))
	return s
}

// threeCopies is nil if every partition is on exactly three disks, with the same contents.
func (t *fullTrial) threeCopies() error {
	copies := map[string][][]byte{}
	for _, n := range t.Nodes {
		dirs, _ := filepath.Glob(filepath.Join(n.Dir, "*-[0-9]")) // the pattern is well formed
		for _, dir := range dirs {
			contents, err := workload.Contents(dir)
			if err != nil {
				return err
			}
			copies[filepath.Base(dir)] = append(copies[filepath.Base(dir)], contents)
		}
	}
	for name, c := range copies {
		if len(c) != 3 || !bytes.Equal(c[0], c[1]) || !bytes.Equal(c[0], c[2]) {
			return fmt.Errorf("%s has %d copies, or they differ", name, len(c))
		}
	}
	s, err := t.Status(t.ctx)
	if err == nil && s.Partitions.Total != len(copies) {
		err = fmt.Errorf("the disks have %d of %d partitions", len(copies), s.Partitions.Total)
	}
	return err
}
