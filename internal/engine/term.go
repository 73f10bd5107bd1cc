package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync/atomic"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// term is one leader epoch of a partition of an internal topic on this node. A log outlives its roles, so the shard is
// bound to log and epoch: once deposed it never writes again, even if the node is re-elected.
type term struct {
	c       *shards
	of      *journals
	log     *plog.Log
	epoch   int32
	journal *partition
	file    chan struct{} // the turn to use the snapshot file, shared with the partition's other terms

	ended, loaded, failed atomic.Bool
	retryAt, pause        time.Duration // of a load that failed; under shards.mu

	dropping atomic.Bool            // tombstones are being written; their callback owns reported
	reported map[store.TopicID]bool // topics in deletion that were reported gone
}

// check returns why the term is over, or nil.
func (t *term) check() error {
	if err := t.log.Err(); err != nil {
		return err
	}
	if role := t.log.Role(); t.ended.Load() || !role.Leader || role.Epoch != t.epoch ||
		!t.c.Leads(t.journal.tp, t.epoch) {
		return plog.ErrDeposed
	}
	return nil
}

// confirm implements the Confirm of group.Term and coord.Term.
func (t *term) confirm(done func(error)) {
	if err := t.check(); err != nil {
		done(err)
		return
	}
	t.c.Confirm(t.journal.tp, t.epoch, done)
}

// Save implements the coordinators' Snapshots. A snapshot holds committed records only. One that is finished after the
// term's end is removed: the log may have been seeded meanwhile, and that removes only the file it finds.
func (t *term) Save(shard int, asOf int64, b []byte) error {
	t.file <- struct{}{}
	defer func() { <-t.file }()

	if err := t.check(); err != nil {
		return err
	}

	files := t.c.snapshots(t.of, t.journal)
	err := files.Save(shard, asOf, b)
	if over := t.check(); over != nil {
		return errors.Join(over, files.remove(shard))
	}
	return err
}

// Load implements the coordinators' Snapshots.
func (t *term) Load(shard int) (asOf int64, b []byte, err error) {
	t.file <- struct{}{}
	defer func() { <-t.file }()

	if err := t.check(); err != nil {
		return -1, nil, err
	}
	return t.c.snapshots(t.of, t.journal).Load(shard)
}

func (c *shards) snapshots(of *journals, journal *partition) *snapshots {
	return &snapshots{fs: c.e.c.FS, dir: c.e.st.Dir(), prefix: of.prefix, fault: c.e.c.Fault,
		journal: func(int) *partition { return journal }}
}

// file returns the turn to use a partition's snapshot file, under shards.mu.
func (j *journals) file(partition int) chan struct{} {
	for len(j.files) <= partition {
		j.files = append(j.files, make(chan struct{}, 1))
	}
	return j.files[partition]
}

// checkSnapshot removes a snapshot that reaches past the high watermark of a log that has just been opened. Only that
// part of a log can be truncated, after an unclean election, and the snapshot would fit again once the log has grown.
func (c *shards) checkSnapshot(of *journals, partition int, l *plog.Log) error {
	if l == nil {
		return nil
	}
	high := l.Offsets().High

	c.mu.Lock()
	turn := of.file(partition)
	c.mu.Unlock()

	turn <- struct{}{}
	defer func() { <-turn }()

	files := c.snapshots(of, nil)
	file, err := vfs.ReadFile(files.fs, path.Join(files.dir, files.name(partition)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		// A damaged file is reported, and removed, by the load that meets it.
		if asOf, _, damage := DecodeSnapshot(files.prefix, partition, file); damage != nil || asOf <= high {
			return nil
		}
	}
	return files.remove(partition)
}

// remove deletes the snapshot of a shard, durably.
func (s *snapshots) remove(shard int) error {
	if err := s.fs.Remove(path.Join(s.dir, s.name(shard))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("engine: %w", err)
	}
	if err := s.fs.SyncDir(s.dir); err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}
