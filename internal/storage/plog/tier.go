package plog

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"sekali/batch"
	"sekali/pidmap"
	"sekali/segment"
)

// ErrNotTiered rejects a log start that would delete the only copy of a tiered partition's records (B5).
var ErrNotTiered = errors.New("plog: the records are neither in the tier nor deleted from it")

// TierConfig is a log's share of the tiering settings. A negative limit is none.
type TierConfig struct {
	On                  bool  // remote.storage.enable
	LocalMs, LocalBytes int64 // local.retention.*, or retention.* where that is not set
}

// TierMark is what the metadata says about a partition's tier, which holds the offsets [Start, End).
type TierMark struct {
	Known      bool
	Start, End int64
	Epoch      int32 // the leader epoch of offset End-1
	Uploading  bool  // a local start above End may be due to uploads that the mark has missed
	// LostSeq is positive if the metadata has forgotten the tier. It is the sequence number that its key had reached.
	LostSeq int64
}

// Holds reports whether the tier has any offset.
func (m TierMark) Holds() bool { return m.Start < m.End }

// Tier is a log as the local part of a tiered partition. The log never reaches the bucket. Its own start is the local
// start, and it deletes only what Options.Tier shows to be uploaded or deleted.
type Tier struct{ l *Log }

// Tiered returns that side of any log, tiered or not.
func Tiered(l *Log) Tier { return Tier{l} }

// Mark returns the latest mark that this node knows.
func (t Tier) Mark() TierMark {
	if t.l.o.Tier == nil {
		return TierMark{}
	}
	return t.l.o.Tier()
}

// LogStart returns the first offset that clients may read. It takes no lock.
func (t Tier) LogStart() int64 {
	local := t.l.lim.start.Load() // before the mark, which moves first
	m := t.Mark()
	if m.Holds() || m.Uploading {
		return m.Start
	}
	return max(m.Start, local)
}

// Offsets is Log.Offsets with the log start that clients see.
func (t Tier) Offsets() Offsets {
	start := t.LogStart()
	at := t.l.Offsets()
	at.Start = min(start, at.High)
	at.Stable = max(at.Stable, at.Start)
	return at
}

// ceiling is the highest local start that the log may choose (B5). It outlasts the setting until the tier has given up
// its records and uploads, so that turning tiering off and on again leaves no gap.
func (t Tier) ceiling(c *Config) int64 {
	if m := t.Mark(); c.Tier.On || m.Holds() || m.Uploading {
		return max(m.End, m.Start, t.l.lim.start.Load())
	}
	return math.MaxInt64
}

// localRetention returns the settings by which the log deletes its own segments.
func localRetention(c Config) Config {
	if c.Tier.On {
		c.Delete = true
		c.Mirror = ""
		c.RetainMs, c.RetainBytes = c.Tier.LocalMs, c.Tier.LocalBytes
	}
	return c
}

// tick takes the local start up to the log start, and rolls an active segment that has outlived the local retention.
// It rolls only when all others are uploaded, or an outage of the bucket would leave countless files. chore is held.
func (t Tier) tick(now int64) {
	l, m := t.l, t.Mark()
	if !m.Known {
		return
	}
	if m.Start > l.lim.start.Load() && l.leading() {
		_ = l.DeleteBefore(min(m.Start, l.lim.high.Load())) // a failure was reported, and the next Tick tries again
	}

	l.mu.Lock()
	c, active := localRetention(l.cfg), l.active
	age := (l.o.Clock.Mono() - l.born).Milliseconds()
	l.mu.Unlock()
	if !c.Tier.On || active.Size() == 0 || active.ID().Base > m.End {
		return
	}

	overdue := c.RetainMs >= 0 && age > rollAge(c.RetainMs, active.Size())
	if overdue || l.expired(&c, active, active.NextOffset(), 0, active.Size(), now) {
		l.mu.Lock()
		if l.active == active {
			l.rollIdle()
		}
		l.unlock()
	}
}

// rollAge returns after how many milliseconds an active segment that is still written to is rolled. A small one waits
// longer: it costs the disk little, and the bucket two objects for as long as its records are kept.
func rollAge(retainMs, size int64) int64 {
	const smallBytes, hourMs = 1 << 20, 3_600_000
	if size >= smallBytes {
		return retainMs
	}
	return max(retainMs, 24*min(retainMs, hourMs))
}

// Diverged reports whether the log does not continue the tier: it ends below the tier end, or another leader wrote its
// batch there. Such a log must not lead, and is replaced by an EmptyImage (B12).
func (t Tier) Diverged() bool {
	l, m := t.l, t.Mark()
	at := l.Offsets()
	if at.End < m.End {
		return true
	}

	if l.rep == nil || !m.Holds() || at.Start >= m.End || m.Epoch < 0 {
		return false
	}
	if epoch := l.EpochAt(m.End - 1); epoch == m.Epoch || epoch < 0 {
		return false
	}

	// The epochs differ. That counts if the offset is not committed here, or if a batch with records bears it out.
	_, proven := t.recordsAt(m.End - 1)
	return at.High < m.End || proven
}

// Contradicts reports whether both the log's batch before the tier end and its list of epochs name another leader than
// the tier does. It also serves a log without replicas, of which Diverged compares only the length.
func (t Tier) Contradicts() bool {
	m := t.Mark()
	if !m.Holds() || m.Epoch < 0 || t.l.EpochAt(m.End-1) == m.Epoch {
		return false
	}
	epoch, ok := t.recordsAt(m.End - 1)
	return ok && epoch >= 0 && epoch != m.Epoch
}

// recordsAt returns the leader epoch of the batch that holds an offset. ok is false for a hole, for damage, and for the
// empty batch of a repair, whose epochs prove nothing.
func (t Tier) recordsAt(offset int64) (epoch int32, ok bool) {
	var f Fetch
	defer f.Release()
	if t.l.Read(ReadIn{From: offset, AtLeast1: true, Copy: true}, &f) != nil || f.Size == 0 {
		return -1, false
	}
	v := batch.View(f.Parts[0])
	return v.LeaderEpoch(), v.Count() > 0 && v.BaseOffset() <= offset
}

// EmptyImage puts the files of an empty log that begins at end, which is also its recovery point and durable mark.
// Producers with an id below nextProducerID get ErrProducerLost, since their retries cannot be recognised.
func EmptyImage(end, nextProducerID int64, put PutFile) error {
	entries, trailer := lossSnapshot(pidmap.Options{}, end, nextProducerID, 0)
	head, middle := pidmap.SnapshotHead(entries, trailer)
	b := slices.Concat(head[:], entries, middle[:], trailer)
	err := put(segment.Name(end, snapshotSuffix), int64(len(b)), bytes.NewReader(b))

	for _, suffix := range []string{segment.IndexSuffix, segment.TimeSuffix, segment.TxnSuffix, segment.LogSuffix} {
		if err == nil {
			err = put(segment.Name(end, suffix), 0, bytes.NewReader(nil))
		}
	}
	return err
}

// Partition returns the topic id and the number of the log's partition.
func (t Tier) Partition() (topic [16]byte, n int32) { return t.l.o.TopicID, t.l.o.Partition }
