package main

import (
	"flag"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// writeReplicaSample is writeSample for the store's part of a cluster node's directory. It too is used once.
var writeReplicaSample = flag.Bool("write-replica-sample", false, "write the sample directory of a node's replicas")

const replicaSample = "testdata/format-2-replicas.tar.gz"

// TestFormatOfReplicas: this program opens the replicas of a format 2 directory with their high watermarks, leader
// epochs and responses to retries.
func TestFormatOfReplicas(t *testing.T) {
	if *writeReplicaSample {
		dir := t.TempDir()
		storetest.FillReplicas(t, vfs.OS(), dir)
		ok(t, pack(dir, replicaSample))
	}
	dir := t.TempDir()
	ok(t, unpack(replicaSample, dir))
	if code, out, errs := command("", "check", dir); code != exitOK || !strings.Contains(out, "40 records") {
		t.Errorf("check: status %d, %s%s", code, out, errs)
	}
	o := storetest.OpenReplicas(t, vfs.OS(), dir)
	defer func() { ok(t, o.Close()) }()
	for topic, high := range map[string]int64{"orders": 20, "tail": 15} {
		l, err := o.Store.Partition(store.TP{Topic: topic})
		ok(t, err)
		if at := l.Position(); at.High != high || at.End != 20 || at.LastEpoch != 4 {
			t.Errorf("%s: %+v", topic, at)
		}
		_, err = l.Lead(5)
		ok(t, err)
		if out, err := storetest.AppendReplica(l, 5, 19); err != nil || !out.Duplicate || out.Base != 19 {
			t.Errorf("%s: a retry gives %+v, %v", topic, out, err)
		}
	}
}

func TestCommandsRejectClusterNode(t *testing.T) {
	dir, elsewhere := t.TempDir(), t.TempDir()
	ok(t, unpack(replicaSample, dir))
	sum := func() [32]byte {
		files := storetest.Files(t, vfs.OS(), dir)
		delete(files, filepath.Join(dir, store.LockFile)) // it names the last process that held it
		return storetest.Sum(files)
	}
	before := sum()
	for says, words := range map[string][]string{
		"--cluster":        {"serve", "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none"},
		"backed up":        {"backup", dir, filepath.Join(elsewhere, "backup")},
		"exported":         {"export", dir, elsewhere},
		"--initial-user":   {"user", "set", "admin", "--data", dir},
		"leave --data out": {"user", "set", "admin", "--data", dir},
	} {
		code, out, errs := command("a long password\n", words...)
		if code == exitOK || !strings.Contains(errs, "belongs to a node of a cluster") || !strings.Contains(errs, says) {
			t.Errorf("%v: status %d, %s%s", words, code, out, errs)
		}
	}
	if sum() != before {
		t.Error("the directory has changed")
	}
}
