package main

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/internal/vfs"
	"sekali/meta"
)

func TestACopiedDirectoryLeavesTheBucketAlone(t *testing.T) {
	s := newTieredSite(t)
	s.begin().d.stop(t)
	ok(t, os.CopyFS(s.in("copy"), os.DirFS(s.in("data"))))
	objects := func() []string { return slices.Concat(s.glob("bucket/*/*"), s.glob("bucket/segments/*/*/*")) }
	before := objects()
	x := s.serve("copy", 1)
	s.awaitStatus(x, exitFailed, "This one is a copy")
	s.holds(x, 30)
	x.must("topic", "delete", "bank")
	s.offline(exitFailed, "This one is a copy", "backup", s.in("copy"), "--to-tier")
	if code, out, _ := x.run("cluster", "status"); code != exitFailed || !strings.Contains(out, "tier_copy") ||
		strings.Contains(out, "sekali tier claim") {
		t.Errorf("the copy's status is %d: %s", code, out)
	}
	x.d.stop(t)
	if after := objects(); !slices.Equal(before, after) || !strings.Contains(x.d.log.String(), "directory is a copy") {
		t.Errorf("the bucket goes from %v to %v, and the copy logs: %s", before, after, x.d.log)
	}

	ok(t, os.Rename(s.in("data"), s.in("renamed")))
	x = s.serve("renamed", -1)
	s.transfer(x, 30, 40)
	s.offline(exitOK, s.url, "backup", s.in("renamed"), "--to-tier")
	x.d.stop(t)

	ok(t, os.CopyFS(s.in("successor"), os.DirFS(s.in("renamed"))))
	x = s.serve("successor", -1)
	s.awaitStatus(x, exitFailed, "This one is a copy")
	x.must("tier", "claim", "--execute")
	s.transfer(x, 40, 50)
	s.holds(x, 50)
	x.d.stop(t)
}

func TestACopyWithItsOwnBucketNeedsNoClaim(t *testing.T) {
	s := newTieredSite(t)
	s.url = ""
	s.begin().d.stop(t)
	ok(t, os.CopyFS(s.in("copy"), os.DirFS(s.in("data"))))
	x := s.serve("copy", -1)
	s.transfer(x, 30, 40)
	x.d.stop(t)
}

func TestAVolumeOnAnotherHostNeedsNoClaim(t *testing.T) {
	s := newTieredSite(t)
	s.begin().d.stop(t)
	m, closer, err := meta.Open(s.in("data"), vfs.OS(), nil)
	ok(t, err)
	state, _, err := m.Snapshot(t.Context())
	ok(t, err)
	item, _ := state.Get("tierclaim")
	elsewhere := bytes.Replace(item.Value, []byte(`"mount":"`), []byte(`"mount":"another host `), 1)
	_, err = m.Txn(t.Context(), nil, []meta.Op{{Key: "tierclaim", Value: elsewhere}})
	ok(t, errors.Join(err, closer.Close()))
	x := s.serve("data", -1)
	s.offline(exitOK, s.url, "backup", s.in("data"), "--to-tier")
	s.transfer(x, 30, 40)
	x.d.stop(t)
	if log := x.d.log.String(); !strings.Contains(log, "begin later") || strings.Contains(log, "read-only") {
		t.Errorf("the node logs: %s", log)
	}
}
