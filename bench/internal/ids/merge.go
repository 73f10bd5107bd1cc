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
	mergeBytesMin = 16 << 20

	// lately is how long after its last write a run counts as being written.
	lately = 200 * time.Millisecond
)

// latencyInMerge has the largest run of each partition written again. A damaged filter brings that merge about at any
// size of the topic, whereas the next ordinary one of that size may be hundreds of millions of ids away.
func (l *large) latencyInMerge(ctx context.Context) error {
	t := l.topic
	for partition := range t.Partitions {
		if err := t.flawLargestRun(partition); err != nil {
			return err
		}
	}
	time.Sleep(2 * lately) // or those writes would pass for a merge

	watch := &mergeWatch{topic: t, limit: l.latencyFor, began: time.Now()}
	p99, err := t.steady(ctx, watch.look)
	if err != nil {
		return err
	}

	l.figures.Add(l.area+", the merge was watched for", "s", thisTree, watch.last.Sub(watch.first).Seconds())
	l.figures.Add(l.area+", the merge's largest output by then", "MB", thisTree, float64(watch.largest)/1e6)
	return l.judgeLatency("p99 at 10,000 ids a second during a large merge", p99)
}

// flawLargestRun zeroes about one line in 300 of its filter, which a lookup soon meets.
func (t *topic) flawLargestRun(partition int32) error {
	var largest string
	var size int64
	for _, name := range t.daemon.Files(fmt.Sprintf("%s-%d/%s", t.Name, partition, idload.RunFiles)) {
		if file, err := os.Stat(name); err == nil && file.Size() > size {
			largest, size = name, file.Size()
		}
	}

	file, err := os.OpenFile(largest, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) { // there is no run, or a merge has removed it
		return nil
	}
	if err != nil {
		return err
	}

	const pastHeader = 4096
	_, err = file.WriteAt(make([]byte, size/4000), pastHeader)
	return errors.Join(err, file.Close())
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
	for _, file := range m.topic.files(idload.RunFiles) {
		if file.Size() < mergeBytesMin || now.Sub(file.ModTime()) > lately {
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
