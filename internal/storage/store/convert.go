package store

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"syscall"

	"sekali/internal/storage/space"
	"sekali/internal/vfs"
)

// Renumber gives a stopped directory another node id, durably.
func Renumber(fs vfs.FS, dir string, node int32) error {
	id, err := ReadIdentity(fs, dir)
	if err != nil || id.NodeID == node {
		return err
	}
	id.NodeID = node
	return vfs.WriteFileAtomic(fs, dir, PropertiesFile, encodeProperties(id))
}

// Partitions lists the partition directories of a stopped directory, each with the topic id that it bears if that can
// be read, and returns the largest leader epoch that they have filed.
func Partitions(fs vfs.FS, dir string) (tps []TP, epoch int32, err error) {
	names, err := fs.ReadDir(dir)
	if err != nil {
		return nil, 0, fmt.Errorf("store: %w", err)
	}

	for _, name := range names {
		topic, n, kind := parseDir(name)
		if kind != dirLive {
			continue
		}
		if files, _ := fs.ReadDir(path.Join(dir, name)); slices.ContainsFunc(files, ourFile) {
			id, _ := ReadPartitionID(fs, path.Join(dir, name))
			tps = append(tps, TP{Topic: topic, ID: id, Partition: n})
		}
	}

	largest, err := largestEpoch(Config{FS: fs, Dir: dir})
	return tps, int32(largest), err
}

// RemoveClusterFiles removes, from a directory that is not a cluster node's, what only such a node has. ClusterFile
// goes last, so it shows that there is more to remove.
func RemoveClusterFiles(fs vfs.FS, dir string) error {
	names, err := fs.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}

	last, err := vfs.Exists(fs, path.Join(dir, ClusterFile))
	for _, name := range names {
		_, _, kind := parseDir(name)
		own := (clusterName(name) && name != FeaturesFile && kind != dirLive) || name == ReplicasFile+".tmp"
		unfinishedSeed := last && kind == dirFuture
		if err == nil && name == QuorumDir {
			err = removeQuorum(fs, path.Join(dir, name))
		} else if err == nil && name != ClusterFile && (own || unfinishedSeed) {
			err = vfs.RemoveAll(fs, path.Join(dir, name))
		}
	}

	if err == nil {
		err = fs.SyncDir(dir)
	}
	if err == nil && last {
		if err = fs.Remove(path.Join(dir, ClusterFile)); err == nil {
			err = fs.SyncDir(dir)
		}
	}
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	return nil
}

// removeQuorum removes etcd's files. Their directory may be a link or a mount point that holds other files too, which
// stay, as does a mount point.
func removeQuorum(fs vfs.FS, dir string) error {
	for _, name := range []string{"member", "ca.pem", "cert.pem", "key.pem", space.SpareFile} {
		if err := vfs.RemoveAll(fs, path.Join(dir, name)); err != nil && !errors.Is(err, syscall.ENOTDIR) {
			return err
		}
	}
	if err := vfs.RemoveAll(fs, dir); !errors.Is(err, syscall.EBUSY) {
		return err
	}
	return nil
}
