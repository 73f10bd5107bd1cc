package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cespare/xxhash/v2"

	"sekali/batch"
	"sekali/internal/localcluster"
)

// damageRecent flips a bit near the end of every active segment. Each offset belongs to one node, so every batch keeps
// two good copies.
func damageRecent(c *localcluster.Cluster) error {
	for i, n := range c.Nodes {
		paths, err := fs.Glob(os.DirFS(n.Dir), "*/*.log")
		for _, path := range paths {
			if err == nil && !sealed(n.Dir, path) {
				err = flipLatest(filepath.Join(n.Dir, path), uint64(i))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// flipLatest damages the last batch of a file that belongs to the node with this index, if there is one.
func flipLatest(path string, node uint64) error {
	data, err := os.ReadFile(path)
	at := 0
	for v, rest, bad := batch.Next(data); bad == nil; v, rest, bad = batch.Next(rest) {
		if xxhash.Sum64String(fmt.Sprint(v.BaseOffset()))%localcluster.Size == node {
			at = len(data) - len(rest) - len(v)/2
		}
	}
	if at == 0 {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte{data[at] ^ 1}, int64(at))
	return errors.Join(err, f.Close())
}
