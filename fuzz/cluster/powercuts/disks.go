package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"sekali/batch"
	"sekali/internal/localcluster"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// Nodes that return make up for each other's losses, so no client would notice a follower that confirms too early, or
// a write that damages one file. These checks look at each node by itself.

// copiesMin is min.insync.replicas. A third node may have left the in-sync set under the load.
const copiesMin = 2

// checkDisks wants every acknowledged record on enough disks, while all nodes are down.
func (c *campaign) checkDisks(l *load) error {
	var copies [partitions]int
	for _, n := range c.Nodes {
		disk, err := withRing(n.Dir)
		if err != nil {
			return fmt.Errorf("node %d: %w", n.ID, err)
		}

		for p := range partitions {
			end := int64(0)
			for _, w := range l.writers {
				end = max(end, w.ends[p].Load())
			}
			if holds(disk, filepath.Join(n.Dir, fmt.Sprint(l.topic, "-", p)), end-1) {
				copies[p]++
			}
		}
	}

	if slices.Min(copies[:]) < copiesMin {
		return fmt.Errorf("the last acknowledged record of each partition is on so many disks: %v", copies)
	}
	return nil
}

// withRing returns a data directory's files as the replay of its write-ahead log will leave them.
func withRing(dir string) (vfs.FS, error) {
	ring, err := store.OpenWAL(vfs.OS(), dir)
	if err != nil || ring == nil {
		return vfs.OS(), err
	}
	locate, err := store.LocateWAL(vfs.OS(), dir)
	if err != nil {
		return nil, err
	}

	disk, _, err := ring.Overlay(locate)
	return disk, err
}

// holds reports whether the segment of an offset is whole up to there.
func holds(disk vfs.FS, dir string, offset int64) bool {
	names, _ := filepath.Glob(filepath.Join(dir, "*.log")) // the pattern is valid
	later, _ := slices.BinarySearch(names, filepath.Join(dir, fmt.Sprintf("%020d.log", offset+1)))
	if later == 0 {
		return false
	}

	rest, err := vfs.ReadFile(disk, names[later-1])
	for err == nil {
		var v batch.View
		if v, rest, err = batch.Next(rest); err == nil {
			_, err = v.Validate(batch.Limits{Stored: true})
		}
		if err == nil && v.LastOffset() >= offset {
			return true
		}
	}
	return false
}

var damageLine = regexp.MustCompile(`.*replica is damaged.*`)

// checkLog fails if a node has had to heal anything but a torn write.
func checkLog(n *localcluster.Node) error {
	log, err := os.ReadFile(n.Log)
	if line := damageLine.Find(log); line != nil {
		return fmt.Errorf("node %d: %s", n.ID, line)
	}
	return err
}
