package store

import (
	"bytes"
	"io"
	"path"
	"slices"

	"sekali/internal/base/retention"
	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/meta"
)

// Collector turns the images of logs, which may lie on several nodes, into the files of a single node's data directory.
// One goroutine uses it.
type Collector struct {
	id   Identity
	time *retention.Timekeeper
	put  plog.PutFile

	recovery, starts, marks, cleaned Offsets
}

// Collect begins a copy that has this store's identity. put gets names that are relative to the data directory.
func (s *Store) Collect(put plog.PutFile) *Collector {
	return &Collector{id: s.id, time: s.time, put: put,
		recovery: Offsets{}, starts: Offsets{}, marks: Offsets{}, cleaned: Offsets{}}
}

// Partition adds a partition. fill puts the files of a plog.Image and returns its offsets.
func (c *Collector) Partition(tp TP, fill func(plog.PutFile) (Marks, error)) error {
	dir := tp.String()
	if err := c.small(path.Join(dir, TopicIDFile), encodeTopicID(tp.ID)); err != nil {
		return err
	}

	marks, err := fill(func(name string, size int64, content io.Reader) error {
		return c.put(path.Join(dir, name), size, content)
	})
	if err != nil {
		return err
	}

	at := Place{tp.Topic, tp.Partition}
	c.recovery[at], c.marks[at] = marks.Recovery, marks.End
	if marks.Start > 0 {
		c.starts[at] = marks.Start
	}
	if marks.FirstDirty > 0 {
		c.cleaned[at] = marks.FirstDirty
	}
	return nil
}

// Finish adds the files of the directory itself, the format marker last. features are those of the directories that
// the images came from, in any order.
func (c *Collector) Finish(state *meta.State, rev meta.Rev, features []string) error {
	if c.time != nil { // the zero Store collects too
		if err := c.small(retention.ClockFile, c.time.Backup()); err != nil {
			return err
		}
	}

	log, snapshot := meta.Image(state, rev)
	for _, f := range []struct {
		name string
		b    []byte
	}{
		{RecoveryFile, EncodeOffsets(c.recovery)},
		{StartFile, EncodeOffsets(c.starts)},
		{MarkFile, EncodeOffsets(c.marks)},
		{CleanerFile, EncodeOffsets(c.cleaned)},
		{meta.SnapshotName, snapshot},
		{meta.LogName, log},
		{PropertiesFile, encodeProperties(c.id)},
	} {
		if err := c.small(f.name, f.b); err != nil {
			return err
		}
	}

	// A copy is read from the segments, which have every byte, so it needs no write-ahead log.
	features = slices.Compact(slices.Sorted(slices.Values(features)))
	features = SingleNodeFeatures(withoutFeatures(features, feature.Names(feature.UntilStop)...), state)

	if len(features) == 0 {
		return c.small(FormatFile, encodeFormat(FormatVersion))
	}
	if err := c.small(FeaturesFile, encodeFeatures(features...)); err != nil {
		return err
	}
	return c.small(FormatFile, encodeFormat(FormatFeatures))
}

func (c *Collector) small(name string, b []byte) error {
	return c.put(name, int64(len(b)), bytes.NewReader(b))
}

// Features lists the features of the store's directory.
func (s *Store) Features() ([]string, error) { return Features(s.c.FS, s.c.Dir) }
