package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/testkit/slow"
)

func TestTheAdviceForAColdSnapshotKeepsItsRecords(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a, _, c := smallCluster(t)
	a.run("", "topic", "create", "sole", "--partitions", "1", "--replicas", "1")
	a.run("", "topic", "move", "sole", "--to", "3", "--execute")
	until(t, func() error { // until the move has ended, its source has a copy too
		_, err := os.Stat(filepath.Join(c.dir, "sole-0"))
		if _, out, _ := command("", "cluster", "status", "--json", "-b", a.addr); !strings.Contains(out, `"moves": []`) {
			return errors.New(out)
		}
		return err
	})
	a.run("", "cluster", "status", "--wait", "1m")
	a.run("one\ntwo\n", "produce", "sole")
	c.signal(syscall.SIGTERM)
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	ok(t, exec.Command("cp", "-a", c.dir, snapshot).Run())
	startReady(c)
	a.run("three\n", "produce", "sole")
	a.run("two\n", "produce", "orders")
	c.signal(syscall.SIGTERM)
	ok(t, os.RemoveAll(c.dir))
	ok(t, os.Rename(snapshot, c.dir))

	// The etcd member may first ask for another start, to be replaced.
	start := func() (log string) {
		for c.start(); ; c.start() {
			until(t, func() error {
				select {
				case <-c.exited:
				default:
					if !strings.Contains(c.log.String(), " of 3)") {
						return os.ErrDeadlineExceeded
					}
				}
				return nil
			})
			if log = c.log.String(); !strings.Contains(log, "start this node again") {
				return log
			}
			<-c.exited
		}
	}
	refusal, advice, found := strings.Cut(start(), "run: mv")
	if !found || !strings.Contains(refusal, "known to be whole: sole-0.") {
		t.Fatalf("the node says:\n%s", c.log)
	}
	advice, _, _ = strings.Cut(advice, "\n")
	ok(t, exec.Command("sh", "-c", "mv"+advice).Run())
	start()
	until(t, func() error { // the election comes one metadata write after the node is live
		if status, _, said := command("", "consume", "sole", "-e", "-b", c.addr); status != exitOK {
			return fmt.Errorf("consume says: %s", said)
		}
		return nil
	})
	c.serves("sole", "one\ntwo\n")
	c.serves("orders", "one\ntwo\n")
	until(t, func() error {
		if _, out, _ := command("", "cluster", "status", "-b", c.addr); !strings.Contains(out, "offsets 2 to 2") {
			return fmt.Errorf("the status is:\n%s", out)
		}
		return nil
	})
}
