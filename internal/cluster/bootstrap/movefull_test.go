package bootstrap

import (
	"path"
	"sync/atomic"
	"syscall"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/porttest"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

// brieflyFullFS has no space for so many writes of the record.
type brieflyFullFS struct {
	vfs.FS
	failures atomic.Int32
}

func (f *brieflyFullFS) Rename(from, to string) error {
	if path.Base(to) == store.ClusterFile && f.failures.Add(-1) >= 0 {
		return syscall.ENOSPC
	}
	return f.FS.Rename(from, to)
}

// Each new count is a write to etcd and to every node's record, so the attempts must share one.
func TestMoveWaitsForFreeSpaceWithOneCount(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all, to := configs(t), porttest.Peers(t, 2)
	disks := []*brieflyFullFS{{FS: all[1].Store.FS}, {FS: all[2].Store.FS}}
	all[1].Store.FS, all[2].Store.FS = disks[0], disks[1]
	ps := launchAll(t, all)
	ps[2].set("1")
	for i, disk := range disks { // that of a node which stays, and then that of the one which moves
		ps[2].stop()
		plan := Plan{3: to[i]}
		all[2] = moved(t, all[2], plan)
		disk.failures.Store(4)
		ps[2] = launch(t, all[2]).joins()
		ps[2].has("1")
		for _, p := range ps {
			p.stores(plan)
			if got := p.member.Roster().Member(3).Moves; got != int64(i+1) {
				t.Fatalf("node %d counts %d moves, want %d", p.member.NodeID, got, i+1)
			}
		}
	}
}
