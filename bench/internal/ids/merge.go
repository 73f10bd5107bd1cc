package ids

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"sekali/internal/localcluster/idload"
)

const (
	// mergeBegins is how long a merge may take to begin.
	mergeBegins = 15 * time.Second

	// mergeBytesMin is well above a run that a checkpoint writes.
	mergeBytesMin = 8 << 20
)

// latencyInMerge brings about the largest merge that the topic can have. Open runs that span a quarter of the window
// are merged into one, so it shortens the window to a little more than the age of the oldest id.
func (l *large) latencyInMerge(ctx context.Context) error {
	t := l.topic
	oldest, err := t.metric("sekali_dedup_oldest_seconds")
	if err != nil {
		return err
	}

	const margin = 10 * time.Second
	window := time.Duration(oldest)*time.Second + mergeBegins + l.latencyFor + margin
	if err := t.set(ctx, map[string]string{idload.Window: fmt.Sprint(window.Milliseconds())}); err != nil {
		return err
	}

	watch := &mergeWatch{topic: t, limit: l.latencyFor, began: time.Now()}
	p99, err := t.steady(ctx, watch.look)
	if err := errors.Join(err, t.set(ctx, idload.ForADay())); err != nil {
		return err
	}

	l.figures.Add(l.area+", the merge was watched for", "s", thisTree, watch.last.Sub(watch.first).Seconds())
	l.figures.Add(l.area+", the merge's largest output by then", "MB", thisTree, float64(watch.largest)/1e6)
	return l.judgeLatency("p99 at 10,000 ids a second during a large merge", p99)
}

// mergeWatch recognises a merge by a large run whose file is being written.
type mergeWatch struct {
	topic *topic
	limit time.Duration // for which a merge is watched
	began time.Time

	mu          sync.Mutex
	looked      time.Time
	first, last time.Time // when a merge was seen
	largest     int64     // bytes of a merge's output
}

// look says whether the load should go on, and whether a merge is running.
func (m *mergeWatch) look() (goesOn, merging bool) {
	const every, lull = 50 * time.Millisecond, 3 * time.Second
	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now()
	if now.Sub(m.looked) >= every {
		m.looked = now
		m.scan(now)
	}

	if m.first.IsZero() {
		return now.Sub(m.began) < mergeBegins, false
	}
	return now.Sub(m.first) < m.limit && now.Sub(m.last) < lull, m.last.Equal(m.looked)
}

func (m *mergeWatch) scan(now time.Time) {
	const lately = 200 * time.Millisecond

	// A large merge has soon written a tenth of a partition's ids, which the frequent small ones never reach.
	const bytesPerID = 37
	least := max(mergeBytesMin, m.topic.next.Load()/int64(m.topic.Partitions)*bytesPerID/10)

	for _, file := range m.topic.files(idload.RunFiles) {
		if file.Size() < least || now.Sub(file.ModTime()) > lately {
			continue
		}

		if m.first.IsZero() {
			m.first = now
		}
		m.last, m.largest = now, max(m.largest, file.Size())
	}
}

// files are those in the topic's partitions that match a pattern.
func (t *topic) files(pattern string) (files []os.FileInfo) {
	for _, name := range t.daemon.Files(t.Name + "-*/" + pattern) {
		if file, err := os.Stat(name); err == nil { // a merge may have removed it
			files = append(files, file)
		}
	}
	return files
}
