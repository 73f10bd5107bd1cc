package store

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

func sizedValue(partition, size int) string { return fmt.Sprint(partition, strings.Repeat("x", size)) }

// commitTogether appends a value to each partition, calls meanwhile, and returns the outcomes of their one round.
func commitTogether(t *testing.T, n *node, topic *Topic, size int, meanwhile func()) []error {
	errs, done := make([]error, len(topic.Partitions)), make(chan struct{}, len(topic.Partitions))
	n.s.sync.turn.Lock()
	for p, l := range topic.Partitions {
		_, err := put(l, oneBatch(-1, 0, sizedValue(p, size)))
		ok(t, err)
		l.AfterDurable(l.Offsets().End, &plog.Waiter{Fn: func(err error) { errs[p] = err; done <- struct{}{} }})
	}
	meanwhile()
	n.s.sync.turn.Unlock()
	for range errs {
		<-done
	}
	return errs
}

func hasSizedValue(t *testing.T, n *node, partition, size int) {
	t.Helper()
	if got := readAll(log(t, n, "t", int32(partition))); !slices.Equal(got, []string{sizedValue(partition, size)}) {
		t.Fatalf("partition %d holds %.10q", partition, got)
	}
}

// The load is more than the appends copy, and more than one round of the ring holds.
func TestWALTakesAHeavyRound(t *testing.T) {
	t.Parallel()
	const partitions, size = 50, 100 << 10
	m := vfs.NewMem()
	in := vfs.Inject(m)
	n := mustStart(t, in, withRing(4096))
	topic := n.create(t, "t", partitions, nil)
	flushes := in.Add(vfs.Rule{Op: "datasync"})
	ok(t, errors.Join(commitTogether(t, n, topic, size, func() {})...))
	equal(t, "flushes", flushes.Hits(), 2)
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	for p := range partitions {
		hasSizedValue(t, n, p, size)
	}
}

// After a failed write-back the system may drop pages, and only the file's own flush says so.
func TestWALReadsBackNoLostPage(t *testing.T) {
	t.Parallel()
	const size = 20 << 10
	for name, pos := range map[string]int64{"base offset": 7, "length": 9, "records": 5000} {
		m := vfs.NewMem()
		n := mustStart(t, m, withRing(64))
		topic := n.create(t, "t", 3, nil)
		file := wal.SegmentPath(topic.parts[1].dir, 0)
		heal := m.FailSync(file, 0, syscall.EIO)
		errs := commitTogether(t, n, topic, size, func() {
			f, err := m.OpenFile(file, os.O_RDWR, 0)
			ok(t, err)
			_, err = f.WriteAt([]byte{1}, pos)
			ok(t, errors.Join(err, f.Close()))
		})
		if heal(); errs[0] != nil || !errors.Is(errs[1], plog.ErrOffline) || errs[2] != nil {
			t.Fatalf("lost %s: %v", name, errs)
		}
		n = mustStart(t, cutPower(m, n), nil)
		hasSizedValue(t, n, 0, size)
		hasSizedValue(t, n, 2, size)
		mustClose(t, n)
	}
}

func TestWALFailedReadBackFlushesTheFile(t *testing.T) {
	t.Parallel()
	const partitions, size = 3, 20 << 10
	m := vfs.NewMem()
	in := vfs.Inject(m)
	n := mustStart(t, in, withRing(64))
	topic := n.create(t, "t", partitions, nil)
	reads := in.Add(vfs.Rule{Op: "readat", Match: "*.log", Err: syscall.EIO})
	ok(t, errors.Join(commitTogether(t, n, topic, size, func() {})...))
	equal(t, "a read has failed", reads.Hits() > 0, true)
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	for p := range partitions {
		hasSizedValue(t, n, p, size)
	}
}

func TestDeviceCostFollowsTheDevice(t *testing.T) {
	t.Parallel()
	var c deviceCost
	equal(t, "before any measurement", c.limit(100, 8), plog.StagedBytesMax)
	for _, device := range []struct {
		name          string
		flush, perMiB time.Duration
		want          int64
	}{
		{"fast flush", 20 * time.Microsecond, 500 * time.Microsecond, sharedBytesMin},
		{"slow flush", time.Millisecond, time.Millisecond, 384 << 10},
		{"little bandwidth", time.Millisecond, 4 * time.Millisecond, 96 << 10},
		{"spinning disk", 20 * time.Millisecond, 5 * time.Millisecond, sharedBytesMax},
	} {
		for i := range 2 * costSamples {
			stall := time.Duration(i%2) * time.Second
			c.logged(1000, device.flush+stall)
			c.logged(2<<20, device.flush+2*device.perMiB+stall)
		}
		equal(t, device.name, c.limit(100, 8), device.want)
		equal(t, device.name+", few logs", c.limit(8, 8), plog.StagedBytesMax)
	}
}

func TestWALMeasuresAnAvoidedRingAgain(t *testing.T) {
	t.Parallel()
	const size = 200 << 10
	m := vfs.NewMem()
	n := mustStart(t, m, func(c *Config) { c.WAL, c.WALBytes, c.Syncers = true, 4<<20, 2 })
	topic, other := n.create(t, "t", 3, nil), n.create(t, "other", 3, nil)
	ok(t, errors.Join(commitTogether(t, n, other, size, func() { n.s.sync.cost.unmeasured = probeRounds - 2 })...))
	equal(t, "rounds of the ring", n.s.WAL().Rounds, 0)
	ok(t, errors.Join(commitTogether(t, n, topic, size, func() {})...))
	equal(t, "rounds of the ring", n.s.WAL().Rounds, 1)
	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	for p := range topic.Partitions {
		hasSizedValue(t, n, p, size)
	}
}

func TestBulkAppendsSurvive(t *testing.T) {
	t.Parallel()
	const partitions, size, rounds = 3, 30 << 10, 6
	for _, end := range []func(*vfs.Mem, *node) *vfs.Mem{kill, cutPower} {
		for _, seconds := range []int{0, 40} { // before and after a checkpoint
			m := vfs.NewMem()
			n := mustStart(t, m, withRing(256))
			topic := n.create(t, "t", partitions, nil)
			for range rounds {
				ok(t, errors.Join(commitTogether(t, n, topic, size, func() {})...))
			}
			st, err := m.Stat(wal.SegmentPath(topic.parts[2].dir, 0))
			ok(t, err)
			equal(t, "batches in the file", st.Size/size, 3)
			n.tick(seconds)
			n = mustStart(t, end(m, n), nil)
			for p := range partitions {
				want := slices.Repeat([]string{sizedValue(p, size)}, rounds)
				equal(t, "all values", slices.Equal(readAll(log(t, n, "t", int32(p))), want), true)
			}
			mustClose(t, n)
		}
	}
}
