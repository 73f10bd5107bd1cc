// Package convert turns the stopped directory of a single node into that of a cluster node, and back. Each direction
// has one deciding write, that of the directory's format: what comes before it leaves the node what it was, what comes
// after it is tidying, and all may be repeated.
package convert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"path"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/bootstrap"
	"sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// forever keeps producers that the daemon's own settings would keep, if the command was not given those.
const forever = 100 * 365 * 24 * time.Hour

// Init makes a single node the only node of a cluster, at the peer address. Its id is the listed one if that is
// above 0, and otherwise its own, or 1 for 0. The first start copies the metadata into etcd. already says that the
// directory was a cluster node's before.
func Init(ctx context.Context, c store.Config, listed int32, peer, secretFile string) (id int32, already bool,
	err error) {
	already, err = isClusterNode(c)
	if err != nil {
		return 0, false, err
	}
	if already {
		id, err = reinit(c, listed, peer, secretFile)
		return id, true, err
	}

	c.ProducerExpire, c.ProducersMax = forever, math.MaxInt32
	// A cluster node never reconciles: every open transaction must be known to its coordinator beforehand (R10).
	lock, err := node.Settle(ctx, node.Config{Store: c, Log: slog.New(slog.DiscardHandler)})
	if _, offline := errors.AsType[*store.OfflineError](err); offline {
		err = fmt.Errorf("%w; every partition must be whole first: run sekali check %s", err, c.Dir)
	}
	if err != nil {
		return 0, false, err
	}
	defer release(lock, &err)

	ledger, err := ledgerOf(c)
	if err != nil {
		return 0, false, err
	}
	if err := dropMetaMark(c); err != nil {
		return 0, false, err
	}

	single := ledger.NodeID
	ledger.NodeID = cmp.Or(listed, max(single, 1))
	if err := store.RemoveClusterFiles(c.FS, c.Dir); err != nil {
		return 0, false, err
	}
	self := cluster.Member{ID: ledger.NodeID, Peer: peer}
	if err := bootstrap.WritePlace(c.FS, c.Dir, single, self, secretFile); err != nil {
		return 0, false, err
	}
	if err := store.WriteReplicas(c.FS, c.Dir, ledger); err != nil {
		return 0, false, err
	}
	return ledger.NodeID, false, store.WriteClusterFormat(c.FS, c.Dir)
}

// isClusterNode also rejects what is no data directory, so that a mistyped path creates nothing.
func isClusterNode(c store.Config) (bool, error) {
	is, err := store.IsClusterNode(c.FS, c.Dir)
	if err != nil || is {
		return is, err
	}
	if ours, err := vfs.Exists(c.FS, path.Join(c.Dir, store.FormatFile)); err != nil || ours {
		return false, err
	}
	return false, fmt.Errorf("%s is no data directory of sekali: it has no %s; a new directory, or one of Apache Kafka, "+
		"becomes one by a start with `sekali serve`", c.Dir, store.FormatFile)
}

func release(lock io.Closer, err *error) { *err = errors.Join(*err, lock.Close()) }

// reinit can correct the address until the node has first started.
func reinit(c store.Config, listed int32, peer, secretFile string) (id int32, err error) {
	c.Cluster, c.Written = &store.Cluster{}, false
	lock, err := store.Lock(c)
	if err != nil {
		return 0, err
	}
	defer release(lock, &err)

	place, err := bootstrap.ReadPlace(c.FS, c.Dir)
	switch {
	case err != nil:
		return 0, err
	case place.Importing && listed > 0 && listed != place.Node:
		return 0, fmt.Errorf("%s is node %d already, but the settings list %q as node %d; run `sekali cluster detach "+
			"--data %s`, and then this command again", c.Dir, place.Node, peer, listed, c.Dir)
	case place.Importing:
		return place.Node, bootstrap.WritePlace(c.FS, c.Dir, place.Single, cluster.Member{ID: place.Node, Peer: peer},
			secretFile)
	case place.Peer != peer:
		return 0, fmt.Errorf("%s already belongs to a cluster, at the peer address %q; to begin a new one with its data, "+
			"run `sekali cluster detach` first", c.Dir, place.Peer)
	}
	return place.Node, nil
}

// ledgerOf lists every partition as a copy that the node answers for.
func ledgerOf(c store.Config) (store.Replicas, error) {
	id, err := store.ReadIdentity(c.FS, c.Dir)
	if err != nil {
		return store.Replicas{}, err
	}
	state, _, err := readMeta(c)
	if err != nil {
		return store.Replicas{}, err
	}

	topics, _, err := store.ReadCatalog(state)
	ledger := store.Replicas{Identity: id, Copies: map[store.Replica]bool{}}
	for _, t := range topics {
		for n := range t.Partitions {
			ledger.Copies[store.Replica{ID: t.ID, Partition: n}] = false
		}
	}
	return ledger, err
}

// dropMetaMark removes the durable mark of the metadata, since etcd counts revisions anew. A single node refiles it.
func dropMetaMark(c store.Config) error {
	marks, err := store.ReadOffsets(c.FS, c.Dir, store.MarkFile)
	if err != nil {
		return err
	}
	delete(marks, store.MetaPlace)
	return store.WriteOffsets(c.FS, c.Dir, store.MarkFile, marks)
}

// readMeta reads the directory's metadata files, and changes nothing.
func readMeta(c store.Config) (*meta.State, meta.Rev, error) {
	if _, err := c.FS.Stat(path.Join(c.Dir, meta.LogName)); err != nil { // a missing one is not an empty one
		return nil, 0, err
	}
	return meta.Read(c.Dir, c.FS)
}
