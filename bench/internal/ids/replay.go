package ids

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/procfs"

	"sekali/bench/goal"
	"sekali/internal/localcluster/idload"
	"sekali/internal/vfs"
)

// The sizes of a replay. They are small beside the topic, so that few duplicates find what others have read.
const (
	orderedIDs   = 30_000
	scatteredIDs = 500
	scatterBatch = 100
)

// replayInOrder sends a stretch of the topic again, as after a restore.
func (l *large) replayInOrder(ctx context.Context) error {
	rates, reads, err := l.replayCold(ctx, func() (spans []idload.Span) {
		count := min(orderedIDs, l.ids)
		first := rand.Int64N((l.ids-count)/2 + 1) // the newest ids are in memory
		for at := int64(0); at < count; at += idload.BatchIDs {
			spans = append(spans, idload.Span{First: first + at, Count: min(idload.BatchIDs, count-at)})
		}
		return spans
	})
	if err != nil {
		return err
	}

	return errors.Join(
		l.judge(goal.AtLeast(10_000), l.area, "a replay in order, cold, ids a second", rates...),
		l.note(l.area, "disk reads for a duplicate in order, cold, KiB", reads...))
}

// replayScattered sends ids from all over the topic again.
func (l *large) replayScattered(ctx context.Context) error {
	rates, reads, err := l.replayCold(ctx, func() (spans []idload.Span) {
		stride := max(l.ids/scatterBatch, 1)
		for range scatteredIDs / scatterBatch {
			spans = append(spans, idload.Span{First: rand.Int64N(stride), Count: scatterBatch, Gap: stride - 1})
		}
		return spans
	})
	if err != nil {
		return err
	}

	return errors.Join(
		l.note(l.area, "scattered duplicates, cold, a second", rates...),
		l.judge(goal.AtMost(150), l.area, "disk reads for a scattered duplicate, cold, KiB", reads...))
}

// replayCold sends duplicates after a cold start in each round. It returns their rates, and the KiB read for each.
func (l *large) replayCold(ctx context.Context, draw func() []idload.Span) (rates, reads []float64, _ error) {
	for range l.Rounds {
		before, err := l.startCold(ctx)
		if err != nil {
			return nil, nil, err
		}
		sent, took, err := l.topic.repeat(ctx, draw())
		if err != nil {
			return nil, nil, err
		}
		after, err := l.topic.daemon.io()
		if err != nil {
			return nil, nil, err
		}

		rates = append(rates, sent/took.Seconds())
		reads = append(reads, float64(after.ReadBytes-before.ReadBytes)/1024/sent)
	}
	return rates, reads, nil
}

// startCold restarts the daemon with none of its files in the page cache. It returns the daemon's counts once that has
// read its filters and ended its merges.
func (l *large) startCold(ctx context.Context) (counts procfs.ProcIO, err error) {
	d := l.topic.daemon
	if _, err := d.awaitIdleDisk(ctx); err != nil { // or a merge would begin again, and bring runs into the cache
		return counts, err
	}
	if err := d.node.Stop(ctx); err != nil {
		return counts, err
	}

	// The kernel may hold on to a page for a moment.
	evicting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := d.Await(evicting, func() error { return filepath.WalkDir(d.node.Dir, evict) }); err != nil {
		return counts, err
	}

	if err := errors.Join(d.start(), l.writeOne(ctx, patience)); err != nil {
		return counts, err
	}
	return d.awaitIdleDisk(ctx)
}

// evict takes a file out of the page cache.
func evict(name string, entry fs.DirEntry, err error) error {
	if err != nil || !entry.Type().IsRegular() {
		return err
	}

	f, err := vfs.OS().OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Datasync(), f.Uncache(0, 0), f.Close())
}

func (d *daemon) io() (procfs.ProcIO, error) {
	p, err := procfs.NewProc(d.node.PID())
	if err != nil {
		return procfs.ProcIO{}, err
	}
	return p.IO()
}

// awaitIdleDisk returns the daemon's counts when it has read next to nothing for longer than a tick of its logs.
func (d *daemon) awaitIdleDisk(ctx context.Context) (procfs.ProcIO, error) {
	const quiet, little = 1500 * time.Millisecond, 64 << 10

	now, err := d.io()
	for err == nil && ctx.Err() == nil {
		before := now
		time.Sleep(quiet)
		if now, err = d.io(); now.RChar-before.RChar < little {
			break
		}
	}
	return now, errors.Join(err, ctx.Err())
}

// repeat sends batches one at a time, and fails unless the daemon has dropped just so many ids since its start.
func (t *topic) repeat(ctx context.Context, spans []idload.Span) (sent float64, took time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c := &idload.Client{Topic: t.Topic}
	defer c.Close()

	began := time.Now()
	for i, s := range spans {
		if err := c.Write(ctx, int32(i)%t.Partitions, s); err != nil {
			return 0, 0, err
		}
		sent += float64(s.Count)
	}
	took = time.Since(began)

	dropped, err := t.metric("sekali_duplicate_records_total")
	if err == nil && dropped != sent {
		err = fmt.Errorf("the daemon dropped %.0f of %.0f duplicates", dropped, sent)
	}
	return sent, took, err
}
