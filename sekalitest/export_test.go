package sekalitest

import (
	"bytes"
	"errors"
	"time"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
	"sekali/meta"
)

// These faults are for this package's own tests.

// StoringAsTheDaemon gives the nodes the write-ahead ring, recycled files and the rules for a full disk.
func StoringAsTheDaemon() Option {
	return func(o *options) error {
		s := &o.config.Store
		s.WAL, s.Recycle, s.KeepFree = true, true, true
		return nil
	}
}

// Disk returns a node's disk, until its next kill.
func (b *Broker) Disk(node int) *vfs.Mem { return b.nodes[node-1].mem }

// Peers returns the network between the nodes, or nil for a single node.
func (b *Broker) Peers() *peertest.Network { return b.peers }

// Log returns the end of the nodes' logs.
func (b *Broker) Log() string { return b.log.String() }

// TearingPowerCut is PowerCut of all nodes, whose disks keep a random half of the sectors that were not flushed.
func (b *Broker) TearingPowerCut(seed uint64) {
	b.Kill()
	for _, n := range b.nodes {
		n.mem = n.mem.Crash(vfs.CrashPlan{Seed: seed + uint64(n.id), KeepUnsynced: 50})
	}
}

// BackUp has a node take a backup. restore kills all nodes, and serves it as a single node at the first address.
func (b *Broker) BackUp(node int) (restore func()) {
	image, err := b.nodes[node-1].process.Load().server.Image(b.t.Context())
	b.check("BackUp", err)
	defer image.Close()

	var stream bytes.Buffer
	b.check("BackUp", backup.Send(&stream, image, time.Now().UTC().Format(time.RFC3339)))
	disk := vfs.NewMem()
	_, err = backup.Receive(&stream, disk, "/backup", image.Size(), func(int64) {})
	b.check("BackUp", err)

	return func() { b.restore(disk) }
}

func (b *Broker) restore(disk *vfs.Mem) {
	b.Kill()
	if b.peers != nil {
		b.peers.Close()
	}
	for _, n := range b.nodes[1:] {
		b.check("restore", n.port.Close())
	}
	b.nodes, b.peers = b.nodes[:1], nil

	_, err := tierbackup.Restore(b.t.Context(), tierbackup.Options{
		From: backup.Location{Bucket: blob.NewDir(disk, "/backup"), Serial: true},
		FS:   disk, Dir: b.nodes[0].dir, Now: time.Now().UnixMilli(), VerifyFirst: true,
	})
	b.check("restore", err)

	// The node would look for its old cluster on the machine's network, where the addresses in memory do not exist.
	store, closer, err := meta.Open(b.nodes[0].dir, disk, b.clock)
	b.check("restore", err)
	_, err = store.Txn(b.t.Context(), nil, []meta.Op{{Key: cluster.OriginKey}})
	b.check("restore", errors.Join(err, closer.Close()))

	b.nodes[0].mem = disk
	b.Restart()
}
