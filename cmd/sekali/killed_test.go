package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

const ringFile = "sekali.wal.ring"

// cutDirectory is a directory after a power cut. Its two records of "orders" are in the write-ahead log alone.
func cutDirectory(t *testing.T) string {
	n := &memNode{t, vfs.NewMem(), filepath.Join(t.TempDir(), "data")}
	var all map[string][]byte
	n.serve(nil, func(x *tools) {
		if code, _, errs := command("one\ntwo\n", "produce", "orders", "-p", "0", "-b", x.d.addr); code != exitOK {
			t.Fatal(errs)
		}
		all = storetest.Files(t, n.fs, n.dir)
	})
	if len(all[filepath.Join(n.dir, ringFile)]) == 0 {
		t.Fatal("nothing went through the ring")
	}
	all[filepath.Join(n.dir, "orders-0", "00000000000000000000.log")] = nil
	for name, b := range all {
		ok(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, b, 0o600)))
	}
	return n.dir
}

// Each command reads the ring, replays it, or says what must come first. None costs a record.
func TestCommandsAfterAPowerCut(t *testing.T) {
	const log = "DIR/orders-0/00000000000000000000.log"
	for _, c := range []struct {
		words, says string
		fails       bool
	}{
		{words: "check DIR", says: "bytes of 1 partitions"},
		{words: "check --repair --yes DIR", says: "orders-0"},
		{words: "dump -r " + log, says: "value=two"},
		{words: "dump -r DIR/" + ringFile, says: "value=two"},
		{words: "user set alice --data DIR", says: "set the password"},
		{words: "cluster init --data DIR --peer " + initPeer, says: "is now node 1"},
		{words: "export DIR DIR.kafka", says: "start the daemon on it", fails: true},
		{words: "backup DIR DIR.backup", says: "daemon", fails: true},
	} {
		t.Run(c.words, func(t *testing.T) {
			dir := cutDirectory(t)
			run := func(words string) (int, string) {
				list := strings.Fields(words)
				for i := range list {
					list[i] = strings.Replace(list[i], "DIR", dir, 1)
				}
				code, out, errs := command("a long password\n", list...)
				return code, out + errs
			}
			if code, said := run(c.words); (code != exitOK) != c.fails || !strings.Contains(said, c.says) {
				t.Fatalf("status %d: %s", code, said)
			}
			if _, said := run("dump -r " + log); strings.Count(said, "value=") != 2 {
				t.Fatal(said)
			}
			r, err := store.OpenWAL(vfs.OS(), dir)
			if replayed := strings.HasPrefix(c.words, "cluster"); err != nil || (r == nil) != replayed {
				t.Fatalf("the ring afterwards: %v, %v", r, err)
			}
		})
	}
}
