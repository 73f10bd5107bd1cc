package metrics

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"sync"
	"syscall"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/pidmap"
	"sekali/segment"
)

// events turns what one log tells into counters and, where an operator must know, into one structured log line. It is
// called outside Log.mu by any goroutine and does not block. It implements plog.Events.
type events struct {
	m   *Metrics
	log *slog.Logger // names the partition
	tp  store.TP
	clk clock.Clock

	replica bool // the log is on a cluster node

	mu   sync.Mutex
	full map[string]time.Duration // by operation: when a full disk was last told
}

var _ plog.Events = (*events)(nil)

// Events returns what the store hands to the log of tp.
func (m *Metrics) Events(tp store.TP, log *slog.Logger, clk clock.Clock) plog.Events {
	return &events{m: m, log: log.With("topic", tp.Topic, "partition", tp.Partition), tp: tp, clk: clk}
}

// ReplicaEvents is Events on a cluster node.
func (m *Metrics) ReplicaEvents(tp store.TP, log *slog.Logger, clk clock.Clock) plog.Events {
	return &events{m: m, log: log.With("topic", tp.Topic, "partition", tp.Partition), tp: tp, clk: clk, replica: true}
}

// again reports whether that operation met the full disk a moment ago too: clients try again and again, and a log of it
// would fill the disk it is on.
func (e *events) again(op string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.clk.Mono()
	if last, told := e.full[op]; told && now-last < fullToldEvery {
		return true
	}
	if e.full == nil {
		e.full = map[string]time.Duration{}
	}
	e.full[op] = now
	return false
}

// Fault counts a failed operation on storage and logs it with the path, position and errno the error carries.
func (e *events) Fault(op string, err error) {
	e.m.faults.WithLabelValues(op).Inc()
	if d, ok := errors.AsType[*segment.DamageError](err); ok {
		e.damaged(d)
		return
	}
	if errors.Is(err, syscall.ENOSPC) && e.again(op) {
		return
	}
	attrs := []any{"op", op, "err", err}
	var path *fs.PathError
	var corrupt *segment.CorruptError
	if errors.As(err, &corrupt) {
		attrs = append(attrs, "path", corrupt.Path, "position", corrupt.Pos)
	} else if errors.As(err, &path) {
		attrs = append(attrs, "path", path.Path)
	}
	var no syscall.Errno
	if errors.As(err, &no) {
		attrs = append(attrs, "errno", int(no))
	}
	e.log.Error("storage fault", attrs...)
}

// damaged logs stored batches that fail their checks. Whoever reads there gets errors until they are given up, or he is
// moved behind them; the coordinators cannot be, they need every record at the next start.
func (e *events) damaged(d *segment.DamageError) {
	e.log.Error("stored records are damaged and not served; all others are", "path", d.Path, "position", d.Pos,
		"bytes", d.To-d.Pos, "first_offset", d.First, "next_offset", d.Next, "reason", d.Err, "help", e.damageHelp(d))
}

func (e *events) damageHelp(d *segment.DamageError) string {
	if e.replica {
		return "leave the files as they are and check the disk: this replica is healed or replaced from another " +
			"automatically; while no other has these records, it is kept and they cannot be read; see: sekali cluster status"
	}
	or := "give up these records alone: sekali check --repair " + shell.Word(path.Dir(path.Dir(d.Path)))
	if e.tp.Topic != engine.TxnTopic && e.tp.Topic != engine.OffsetsTopic {
		or += fmt.Sprintf("; without a stop, a group that has read up to offset %d can skip them: "+
			"sekali group reset-offsets GROUP %s --to-offset %d --execute",
			d.First, shell.Flag("--topic", fmt.Sprintf("%s:%d", e.tp.Topic, e.tp.Partition)), d.Next)
	}
	return "stop the daemon and copy the directory; then, if the topic was never compacted, restore the file from a " +
		"copy that has all its records; otherwise " + or
}

// Cut counts what recovery removed from the end of a log and says so, if it was anything.
func (e *events) Cut(c segment.Cut) {
	if c.Bytes == 0 {
		return
	}
	e.m.cutBytes.Add(float64(c.Bytes))
	e.m.cutBatches.Add(float64(c.Batches))
	attrs := []any{"position", c.At, "bytes", c.Bytes, "batches", c.Batches, "reason", c.Reason}
	if c.Copy != "" {
		attrs = append(attrs, "copy", c.Copy)
	}
	e.log.Warn("recovery cut the torn or damaged end of a log", attrs...)
}

// Rolled counts a new segment.
func (e *events) Rolled(int64) { e.m.rolled.Inc() }

// Synced counts one flush of the log: how long it took and how many bytes it made durable.
func (e *events) Synced(d time.Duration, bytes int64) {
	e.m.fsync.Observe(d.Seconds())
	e.m.flushedBytes.Add(float64(bytes))
}

// Duplicate counts a batch that is stored already.
func (e *events) Duplicate(old bool) {
	if old {
		e.m.duplicateOld.Inc()
	} else {
		e.m.duplicateWindow.Inc()
	}
}

// Reject counts a batch refused by producer state.
func (e *events) Reject(v pidmap.Verdict) { e.m.rejected(v) }

// Evicted counts producers forgotten over the cap; early ones are never forgotten silently.
func (e *events) Evicted(producers int, early bool) {
	if !early {
		e.m.evictedIdle.Add(float64(producers))
		return
	}
	e.m.evictedEarly.Add(float64(producers))
	e.log.Warn("producers idle for less than 24 hours were forgotten: their retries are no longer recognised",
		"producers", producers)
}

// Deleting does nothing: only a deletion that has happened is logged.
func (e *events) Deleting(*plog.Log, int64) {}

// Retired logs a deletion by retention.
func (e *events) Retired(from, to, newest int64, by *plog.Config) {
	e.log.Info("records deleted by retention", "first_offset", from, "last_offset", to-1,
		"newest_timestamp", time.UnixMilli(newest).UTC().Format(time.RFC3339),
		"retention.ms", by.RetainMs, "retention.bytes", by.RetainBytes)
}

// Cleaned counts what one turn of compaction did to the log.
func (e *events) Cleaned(c plog.Cleaned) {
	e.m.cleanedRead.Add(float64(c.Read))
	e.m.cleanedWritten.Add(float64(c.Written))
	e.m.cleanedRecords.Add(float64(c.Removed))
	e.log.Debug("compacted", "read", c.Read, "written", c.Written, "removed", c.Removed, "segments", c.Segments,
		"first_dirty", c.FirstDirty)
}
