package broker

import (
	"errors"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/cluster"
	"sekali/internal/cluster/receipts"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

func findingsOfKind(n *node, kind string) []status.Finding {
	return slices.DeleteFunc(n.core.Findings(), func(f status.Finding) bool { return f.Kind != kind })
}

func awaitFinding(n *node, kind string) status.Finding {
	n.t.Helper()
	var found []status.Finding
	eventually(n.t, "the finding "+kind, func() bool {
		found = findingsOfKind(n, kind)
		return len(found) > 0
	})
	return found[0]
}

func TestARolledBackSoleCopyIsReported(t *testing.T) {
	t.Parallel()
	for _, witness := range []string{"metadata", "receipts"} {
		runInBubble(t, witness, func(t *testing.T) {
			book := (*receipts.Book)(nil).Clone()
			c := startTrio(t, func(cfg *Config) {
				if cfg.Cluster.NodeID == 3 && witness == "receipts" {
					cfg.Cluster.Receipts = book
				}
			})
			write := func(topic string, from, to int64) {
				conn := c.node(c.leader(topic, 0)).dial()
				for offset := from; offset < to; offset++ {
					acknowledged(t, conn, rawclient.Produce(9, topic, 0, rawclient.Batch(0, -1, -1, -1, 1, 8)), offset)
				}
			}
			c.create("t", 1, 3)
			c.create("idle", 1, 3)
			write("t", 0, 2)
			write("idle", 0, 2)
			disk, _ := c.disks[3].(*vfs.Mem)
			old := disk.Snapshot()
			c.create("newer", 1, 3)
			write("t", 2, 5)
			write("newer", 0, 1)
			if witness == "receipts" {
				c.kill(3)
			} else {
				c.stop(3)
			}
			c.disks[3] = old
			want := func(when string) {
				var got []string
				for _, f := range findingsOfKind(c.node(3), "rolled_back") {
					_, lost, _ := strings.Cut(f.Text, "has lost ")
					got = append(got, f.Partition+" "+f.State()+" "+lost[:strings.Index(lost, ",")])
				}
				if slices.Sort(got); !slices.Equal(got, []string{"newer-0 open offsets 0 to 0", "t-0 open offsets 2 to 4"}) {
					t.Fatalf("%s: %q", when, got)
				}
			}
			c.start(3)
			want("after the start")
			write("t", 2, 9)
			write("newer", 0, 1)
			c.stop(3)
			c.start(3)
			want("after the logs have grown, and a restart")
			names, _ := old.ReadDir("/data")
			for _, name := range names {
				if strings.HasSuffix(name, "-stray") && vfs.RemoveAll(old, path.Join("/data", name)) != nil {
					t.Fatal(name)
				}
			}
			eventually(t, "the end of the finding", func() bool { return len(findingsOfKind(c.node(3), "rolled_back")) == 0 })
		})
	}
}

func TestASoleCopyThatOpensLateIsComparedBeforeItGrows(t *testing.T) {
	inBubble(t, testASoleCopyThatOpensLateIsComparedBeforeItGrows)
}

func testASoleCopyThatOpensLateIsComparedBeforeItGrows(t *testing.T) {
	c := startTrio(t, nil)
	write := func(from, to int64) {
		conn := c.node(c.leader("t", 0)).dial()
		for offset := from; offset < to; offset++ {
			acknowledged(t, conn, rawclient.Produce(9, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 8)), offset)
		}
	}
	c.create("t", 1, 3)
	write(0, 2)
	c.stop(3)
	disk, _ := c.disks[3].(*vfs.Mem)
	old := vfs.Inject(disk.Snapshot())
	c.start(3)
	write(2, 5)
	c.stop(3)
	c.disks[3] = old
	if err := old.Remove("/data/" + store.IncarnationsFile); err != nil { // as the refusal advises
		t.Fatal(err)
	}
	full := old.Add(vfs.Rule{Op: "openfile", Match: "/data/t-0/*.log", Err: syscall.ENOSPC})
	c.start(3)
	c.await("node 3", func(v *cluster.View) bool { return v.Live(3) })
	// A stop stores the ends, and must keep that of the closed log.
	if err := errors.Join(c.node(3).Shutdown(t.Context()), <-c.node(3).ended); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	c.net.Kill(3)
	c.start(3)
	if found := findingsOfKind(c.node(3), "rolled_back"); full.Hits() == 0 || len(found) > 0 {
		t.Fatalf("%d openings have failed: %+v", full.Hits(), found)
	}
	full.Remove()
	if err := c.node(3).store.Reopen(store.TP{ID: partitionIn(c.node(3).core.View(), "t", 0).TP.Topic}); err != nil {
		t.Fatal(err)
	}
	write(2, 6)
	if f := awaitFinding(c.node(3), "rolled_back"); f.Partition != "t-0" || !strings.Contains(f.Text, "offsets 2 to 4") {
		t.Fatalf("%+v", f)
	}
}

func TestOneFileDoesNotAllowUncleanElections(t *testing.T) {
	inBubble(t, testOneFileDoesNotAllowUncleanElections)
}

func testOneFileDoesNotAllowUncleanElections(t *testing.T) {
	const setting = "unclean.leader.election.enable"
	c := startTrio(t, func(cfg *Config) {
		if cfg.Cluster.NodeID == 1 {
			fileWith(t, cfg, setting+"=true")
		}
	})
	eventually(t, "the disagreement", func() bool { return len(findingsOfKind(c.node(1), "retention_differs")) == 1 })
	wantSettingOn(c.node(1), brokerKind, "1", setting, "false")
}

func TestAnOldCopyCatchesUpFromTheOthers(t *testing.T) {
	inBubble(t, testAnOldCopyCatchesUpFromTheOthers)
}

func testAnOldCopyCatchesUpFromTheOthers(t *testing.T) {
	c := startTrio(t, nil)
	write := func(offset int64) {
		conn := c.node(c.leader("t", 0)).dial()
		acknowledged(t, conn, rawclient.Produce(9, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 8)), offset)
	}
	rejoin := func() {
		c.start(3)
		<-c.node(3).core.Ready()
		epoch := c.node(3).core.Agent().Epoch()
		c.await("node 3", func(v *cluster.View) bool {
			return v.Node(3).Epoch == epoch && v.Proven(partitionIn(v, "t", 0), 3)
		})
	}
	c.create("t", 1, 1, 2, 3)
	write(0)
	c.stop(3)
	disk, _ := c.disks[3].(*vfs.Mem)
	old := disk.Snapshot()
	rejoin()
	write(1)
	c.kill(3)
	c.disks[3] = old
	rejoin()
	log, err := c.node(3).store.Partition(store.TP{ID: partitionIn(c.node(3).core.View(), "t", 0).TP.Topic})
	if f := awaitFinding(c.node(3), "old_copy"); err != nil || !f.Resolved || log.Offsets().End != 2 {
		t.Fatal(err, f, log.Offsets())
	}
}
