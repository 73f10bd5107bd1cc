package export

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path"
	"strings"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

const (
	roundBytes   = 64 << 20 // after so many a log is flushed and its rolled segments are completed
	producersMax = 100_000  // remembered while a partition is copied; open transactions are never forgotten
)

const snapshotSuffix = ".snapshot"

// partition copies one partition, batch by batch, as a follower does.
func (x *exporter) partition(ctx context.Context, p planned) error {
	segs, err := x.src.segments(p)
	if err != nil {
		return err
	}
	c, err := store.ParseTopic(p.set, x.o.Defaults)
	if err != nil { // they only say where segments end
		c, _ = store.ParseTopic(nil, x.o.Defaults)
	}
	base, err := x.src.firstOffset(ctx, p, segs[0].base)
	if err != nil {
		return err
	}
	l, err := x.begin(p, base, c.Config)
	if err != nil {
		return err
	}
	defer l.log.Close() // after an error; else it is closed
	if err := x.src.whole(ctx, p, l.take); err != nil {
		return err
	}
	aborted, err := l.abortOpen(x.o.Clock.Wall())
	if err != nil {
		return err
	}
	end, err := l.end()
	if err != nil {
		return err
	}
	start := min(x.src.logStart(p, base), end)
	x.dst.made(p, start, end)
	x.rep.Partitions = append(x.rep.Partitions, Partition{Topic: p.topic, Partition: p.n, Start: start, End: end,
		Batches: l.batches, Bytes: l.bytes, Aborted: aborted})
	return nil
}

// copied is a log of Kafka's in the making.
type copied struct {
	log            *plog.Log
	fs             vfs.FS
	dir            string
	epoch          int32
	base           int64
	batches, bytes int64
	unflushed      int64
	now            func() int64
}

// begin makes the directory of a partition with its topic id, and an empty log that begins at an offset.
func (x *exporter) begin(p planned, base int64, c plog.Config) (*copied, error) {
	l := &copied{fs: x.o.FS, dir: path.Join(x.dst.dir, StageDir, p.name()), epoch: max(p.epoch, 0), base: base,
		now: x.o.Clock.Wall}
	if err := l.fs.MkdirAll(l.dir, 0o755); err != nil {
		return nil, err
	}
	id, err := vfs.ReadFile(l.fs, path.Join(x.dst.dir, p.name(), store.TopicIDFile))
	if err != nil {
		return nil, err
	}
	if err := vfs.WriteFileAtomic(l.fs, l.dir, store.TopicIDFile, id); err != nil {
		return nil, err
	}
	c.Compact, c.Delete = true, false // holes are as they are, and nothing expires here
	c.IDs.WindowMs = 0                // Kafka has no use for id files
	c.Tier = plog.TierConfig{}
	c.SegmentBytes = max(c.SegmentBytes, int64(c.BatchBytesMax))
	l.log, _, err = plog.Open(plog.Options{Dir: l.dir, Epoch: l.epoch, Config: c, FS: l.fs, Clock: x.o.Clock,
		Shared: x.shared, LogStart: base, Pids: pidmap.Options{ProducersMax: producersMax}})
	return l, err
}

// take appends a batch. A leader epoch above Kafka's newest would keep its clients from believing the present leader.
func (l *copied) take(v batch.View) error {
	v.Stamp(v.BaseOffset(), min(max(v.LeaderEpoch(), 0), l.epoch))
	if err := l.log.AppendAsFollower(v); err != nil {
		return err
	}
	l.batches++
	l.bytes += int64(len(v))
	if l.unflushed += int64(len(v)); l.unflushed < roundBytes {
		return nil
	}
	l.unflushed = 0
	var r plog.Round
	l.log.BeginSync(&r)
	l.log.EndSync(&r, r.Datasync())
	l.log.Tick(l.now())
	return l.log.Err()
}

// abortOpen ends the transactions that are open, as their coordinator would have done: it does not come along.
func (l *copied) abortOpen(now int64) (n int, err error) {
	var open []batch.Marker
	l.log.OpenTxns(func(pid int64, epoch int16, _ int64) bool {
		open = append(open, batch.Marker{PID: pid, Epoch: epoch, CoordEpoch: max(l.log.CoordEpoch(pid), 0), Time: now})
		return true
	})
	for _, m := range open {
		if _, err := l.log.AppendMarker(0, m, false); err != nil {
			return 0, fmt.Errorf("abort of the open transaction of producer %d: %w", m.PID, err)
		}
	}
	return len(open), nil
}

// end closes the log and takes out what it knows of producers: behind the last record begins an empty segment with a
// snapshot of nobody, from which Kafka starts, also after a crash.
func (l *copied) end() (end int64, err error) {
	end = l.log.Offsets().End
	if err := l.log.Close(); err != nil {
		return 0, err
	}
	names, err := l.fs.ReadDir(l.dir)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if strings.HasSuffix(name, snapshotSuffix) || name == plog.AbortedFile || strings.HasPrefix(name, plog.HolesFile) {
			if err := l.fs.Remove(path.Join(l.dir, name)); err != nil {
				return 0, err
			}
		}
	}
	if end > l.base {
		for _, suffix := range []string{segment.LogSuffix, segment.IndexSuffix, segment.TimeSuffix, segment.TxnSuffix} {
			if err := vfs.WriteFileAtomic(l.fs, l.dir, segment.Name(end, suffix), nil); err != nil {
				return 0, err
			}
		}
		if err := vfs.WriteFileAtomic(l.fs, l.dir, segment.Name(end, snapshotSuffix), nobody()); err != nil {
			return 0, err
		}
	}
	return end, l.fs.SyncDir(l.dir)
}

// nobody is a producer snapshot without producers, in Kafka's form.
func nobody() []byte {
	b := make([]byte, 10)
	binary.BigEndian.PutUint16(b, 1)
	binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[6:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}
