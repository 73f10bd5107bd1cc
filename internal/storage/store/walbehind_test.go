package store

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// Values of these sizes go through the ring, and through their log's own flush.
const ringSize, ownSize = 100 << 10, 600 << 10

// fetchLast reads the last committed batch of a log, as a consumer that keeps up does.
func fetchLast(l *plog.Log, f *plog.Fetch) error {
	return l.Read(plog.ReadIn{From: l.Offsets().High - 1, AtLeast1: true, Pieces: true}, f)
}

// commitRounds commits rounds of one value in each partition, which a consumer follows. It returns how many values each
// partition has acknowledged.
func commitRounds(t *testing.T, n *node, topic *Topic, size, rounds int) (acked int) {
	for acked < rounds && errors.Join(commitTogether(t, n, topic, size, func() {})...) == nil {
		acked++
		n.s.sync.turn.Lock()   // the write behind follows the acknowledgement
		n.s.sync.turn.Unlock() //nolint:staticcheck // it only waits

		var f plog.Fetch
		offline := slices.ContainsFunc(topic.Partitions, func(l *plog.Log) bool { return fetchLast(l, &f) != nil })
		f.Release()
		if offline {
			break
		}
	}
	return acked
}

func hasRounds(t *testing.T, n *node, partition, size, rounds int) {
	t.Helper()
	want := slices.Repeat([]string{sizedValue(partition, size)}, rounds)
	if got := readAll(log(t, n, "t", int32(partition))); !slices.Equal(got, want) {
		t.Fatalf("partition %d holds %d values, want %d", partition, len(got), rounds)
	}
}

func TestDirectAppendsSurvive(t *testing.T) {
	t.Parallel()
	for size, rounds := range map[int]int{ringSize: 8, ownSize: 4} {
		for _, end := range []func(*vfs.Mem, *node) *vfs.Mem{kill, cutPower} {
			for _, seconds := range []int{0, 40} { // before and after a checkpoint
				m := vfs.NewMem()
				in := vfs.Inject(m)
				direct := in.Add(vfs.Rule{Op: "writedirect"})
				n := mustStart(t, in, withRing(1024))
				topic := n.create(t, "t", 2, nil)
				equal(t, "rounds", commitRounds(t, n, topic, size, rounds), rounds)
				equal(t, "some writes are direct", direct.Hits() > 0, true)
				hasRounds(t, n, 0, size, rounds)

				n.tick(seconds)
				n = mustStart(t, end(m, n), nil)
				hasRounds(t, n, 0, size, rounds)
				hasRounds(t, n, 1, size, rounds)
				mustClose(t, n)
			}
		}
	}
}

// A stock producer sends one batch of up to 1 MB at a time, which is no heavy load and does not use the ring.
func TestLoneLargeBatchesGoDirectOnlyWithAReader(t *testing.T) {
	t.Parallel()
	const rounds = 4
	for _, end := range []func(*vfs.Mem, *node) *vfs.Mem{kill, cutPower} {
		m := vfs.NewMem()
		in := vfs.Inject(m)
		direct := in.Add(vfs.Rule{Op: "writedirect", Match: "*.log"})
		n := mustStart(t, in, withRing(1024))
		topic := n.create(t, "t", 1, nil)

		for range rounds {
			ok(t, errors.Join(commitTogether(t, n, topic, ownSize, func() {})...))
		}
		equal(t, "memory without a reader", n.s.c.Shared.BufferBytes(), 0)

		equal(t, "rounds", commitRounds(t, n, topic, ownSize, rounds), rounds)
		equal(t, "some writes are direct", direct.Hits() > 0, true)

		n = mustStart(t, end(m, n), nil)
		hasRounds(t, n, 0, ownSize, 2*rounds)
		mustClose(t, n)
	}
}

func TestLoneHeavyLogWithoutAReaderIsNotBuffered(t *testing.T) {
	t.Parallel()
	n := mustStart(t, vfs.NewMem(), withRing(1024))
	topic := n.create(t, "t", 1, nil)

	secondBatch := func() {
		_, err := put(topic.Partitions[0], oneBatch(-1, 0, sizedValue(0, ownSize)))
		ok(t, err)
	}
	for range 3 {
		ok(t, errors.Join(commitTogether(t, n, topic, ownSize, secondBatch)...))
	}

	equal(t, "memory", n.s.c.Shared.BufferBytes(), 0)
	mustClose(t, n)
}

// A program may keep a closed store for long, and the garbage collector does not count this memory.
func TestCloseFreesTheBuffers(t *testing.T) {
	t.Parallel()
	n := mustStart(t, vfs.NewMem(), withRing(1024))
	topic := n.create(t, "t", 2, nil)
	equal(t, "rounds", commitRounds(t, n, topic, ringSize, 4), 4)
	equal(t, "memory is taken", n.s.c.Shared.BufferBytes() > 0, true)

	mustClose(t, n)
	equal(t, "bytes after Close", n.s.c.Shared.BufferBytes(), 0)
}

func TestFetchKeepsItsBufferedBytes(t *testing.T) {
	t.Parallel()
	n := mustStart(t, vfs.NewMem(), withRing(1024))
	defer mustClose(t, n)
	topic := n.create(t, "t", 2, nil)
	equal(t, "rounds", commitRounds(t, n, topic, ringSize, 3), 3)

	var held plog.Fetch
	defer held.Release()
	ok(t, fetchLast(topic.Partitions[0], &held))
	equal(t, "the batch is lent in pieces", len(held.Parts) > 1, true)
	want := slices.Concat(held.Parts...)

	ok(t, plog.WriteBuffered(topic.Partitions[0])) // which frees the memory for the next appends
	equal(t, "rounds", commitRounds(t, n, topic, ringSize, 3), 3)
	equal(t, "the bytes are unchanged", slices.Equal(slices.Concat(held.Parts...), want), true)
}

// What a failed write was to store is either in the ring, or was not acknowledged.
func TestFailedDirectWriteLosesNothing(t *testing.T) {
	t.Parallel()
	const rounds = 12
	for _, size := range []int{ringSize, ownSize} {
		m := vfs.NewMem()
		in := vfs.Inject(m, vfs.Rule{Op: "writedirect", Match: "*.log", Nth: 1, Err: syscall.EIO, Short: 5000})
		n := mustStart(t, in, withRing(1024))
		topic := n.create(t, "t", 2, nil)
		acked := commitRounds(t, n, topic, size, rounds)
		failed := slices.IndexFunc(topic.Partitions, func(l *plog.Log) bool { return l.Err() != nil })
		if failed < 0 || !errors.Is(topic.Partitions[failed].Err(), plog.ErrOffline) {
			t.Fatalf("values of %d bytes: no log is offline after %d rounds", size, acked)
		}

		n.tick(80) // the log is reopened, and a checkpoint frees the ring
		equal(t, "used", n.s.WAL().Used, 0)
		n = mustStart(t, cutPower(m, n), nil)
		hasRounds(t, n, failed, size, acked)
		mustClose(t, n)
	}
}
