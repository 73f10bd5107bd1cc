package etcdmeta

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/zap"

	"sekali/internal/storage/space"
	"sekali/internal/vfs"
)

type fullFS struct{ vfs.FS }

func (f fullFS) Free(dir string) (total, usable int64, err error) {
	total, _, err = f.FS.Free(dir)
	return total, 0, err
}

func TestMakingSpaceKeepsEveryEntry(t *testing.T) {
	c := configs(t, 1)[0]
	s := start(t, c)
	zeros := strings.Repeat("\x00", 1<<19)
	set(t, s, "k", zeros)
	must(t, s.Close())
	tight, err := makeSpace(fullFS{vfs.OS()}, c.Dir)
	must(t, err)
	logs, err := filepath.Glob(c.Dir + "/member/wal/*.wal")
	must(t, err)
	if st, err := vfs.OS().Stat(logs[0]); !tight || err != nil || st.Size > 2*tightLogBytes {
		t.Fatalf("tight: %v, the log has %d bytes: %v", tight, st.Size, err)
	}
	s = start(t, c)
	expect(t, s, "k", zeros)
	set(t, s, "k", "later")
}

func TestFailedPurgeDoesNotEndTheMember(t *testing.T) {
	s := start(t, configs(t, 1)[0])
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.newLogger().Fatal("failed to purge wal file", zap.Error(syscall.EMFILE))
	}()
	set(t, s, "k", "v")
	must(t, s.Close())
	select {
	case <-ended:
	case <-s.Failed():
		t.Fatal(s.Err())
	}
	if !space.Shortage(s.damaged(syscall.ENOSPC)) {
		t.Error("a full disk is taken for damage")
	}
}

func TestNewMemberOnAFullDiskUsesSmallFiles(t *testing.T) {
	if tight, err := makeSpace(fullFS{vfs.OS()}, t.TempDir()); !tight || err != nil {
		t.Errorf("tight: %v, %v", tight, err)
	}
}
