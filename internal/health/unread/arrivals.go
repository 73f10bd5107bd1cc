package unread

import (
	"slices"
	"sort"
	"time"

	"sekali/internal/base/retention"
	"sekali/internal/clock"
	"sekali/internal/storage/store"
)

// A timestamp is the producer's choice, and in a backfill it is days old on arrival. But a record cannot have arrived
// before a poll that found the log ending below it. So it waits from that poll or from its timestamp, whichever is
// later.

// unknownOffset is that of a queue's delayed record, of which only the due time is known. It is below every sample.
const unknownOffset = -1

// endSample says that no record from the offset end on had arrived at a monotonic time.
type endSample struct {
	end int64
	at  time.Duration
}

// endSamples are those of one partition, in ascending order. A value is never changed, so it needs no lock.
type endSamples []endSample

// with adds the latest sample. It thins the older ones out, to about a hundred for a month, which can make a wait look
// longer by a quarter but never shorter.
func (old endSamples) with(latest endSample) endSamples {
	// A leader that has just started may report too low an end. Records that have waited for long would then look new.
	if n := len(old); n > 0 && (latest.end < old[n-1].end || latest.at < old[n-1].at) {
		return old
	}

	all := slices.Concat(old, endSamples{latest})
	kept := all[:0]
	for i, s := range all[:len(old)] {
		next := all[i+1]
		dense := len(kept) > 0 && next.at-kept[len(kept)-1].at <= (latest.at-next.at)/4
		if s.end < next.end && !dense {
			kept = append(kept, s)
		}
	}
	return append(kept, latest)
}

// sampleAll remembers where every log ends, since any may get a reader, and any reader may move to this node.
func (v *view) sampleAll() {
	for _, t := range v.catalog.ByID {
		for number := range int32(len(t.Partitions)) {
			v.sampleEnd(t, number)
		}
	}
}

func (v *view) sampleEnd(t *store.Topic, number int32) {
	if end, ok := v.currentEnd(t, number); ok {
		latest := endSample{end: end, at: v.began}
		v.w.logs.update(partitionKey{t.ID, number}, func(m *logHistory) { m.samples = m.samples.with(latest) })
	}
}

// currentEnd reports false where it could find only an earlier end, by which later records would look too new.
func (v *view) currentEnd(t *store.Topic, number int32) (end int64, ok bool) {
	if !v.w.node.Load().IsCurrent() { // its replica may have dropped out of sync
		return 0, false
	}

	if _, inSync := v.leaders.Replica(t, number); !inSync {
		ends, ok := v.leaders.Ask(t, number)
		return ends.Appended, ok && ends.Appended >= ends.High // an older release does not report it
	}

	l := t.Partitions[number]
	if l == nil || l.Err() != nil {
		return 0, false
	}
	return l.Offsets().End, true
}

// waited limits the age of a record's timestamp to the time since its arrival, if that was after the first sample.
func (old endSamples) waited(offset int64, age, now time.Duration) time.Duration {
	if i := sort.Search(len(old), func(i int) bool { return old[i].end > offset }); i > 0 {
		return min(age, now-old[i-1].at)
	}
	return age
}

// waiting returns the age and the used retention of the record at an offset, whose timestamp or due time is ms.
func (p *partition) waiting(clk clock.Clock, offset, ms int64) Backlog {
	age := clock.Millis(clk.Wall() - ms)
	waited := max(p.samples.waited(offset, age, clk.Mono()), time.Millisecond) // 0 stands for no record
	return Backlog{Age: waited, Used: p.used(offset, age, waited)}
}

// used is Backlog.Used for a record: how near it is to the first of the three ways in which a topic deletes.
func (p *partition) used(offset int64, age, waited time.Duration) (part float64) {
	c := &p.topic.Config
	partOf := func(d time.Duration, ms int64) float64 { return float64(d.Milliseconds()) / float64(max(ms, 1)) }

	// Both the timestamp and the arrival must be old enough, as in retention.Ages.Expired.
	if c.Delete && c.RetainMs >= 0 {
		part = min(partOf(age, c.RetainMs), partOf(waited, min(c.RetainMs, retention.ArrivalFloorMs)))
	}

	// The bytes that follow the record are estimated from its offset.
	if c.Delete && c.RetainBytes >= 0 && offset != unknownOffset && offset < p.Stable {
		bytes := float64(p.Bytes) * float64(p.Stable-offset) / float64(p.Stable-p.Start)
		part = max(part, bytes/float64(max(c.RetainBytes, 1)))
	}

	// A reader that misses a tombstone keeps the deleted key for ever.
	if c.Compact {
		part = max(part, partOf(waited, c.DeleteHorizonMs))
	}
	return part
}
