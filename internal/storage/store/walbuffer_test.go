package store

import (
	"strings"
	"syscall"
	"testing"

	"sekali/internal/vfs"
)

// bufferingNode has 30 acknowledged values in partition 0 of "t", of which the segment file lacks the last ones.
func bufferingNode(t *testing.T, fs vfs.FS) (*node, *Topic) {
	t.Helper()
	n := mustStart(t, fs, withRing(256))
	topic := n.create(t, "t", 1, map[string]string{"internal.segment.bytes": "16000"})
	appendValues(t, n, 0, 0, 30)
	if zerosAhead(t, n, topic) >= 0 {
		t.Fatal("the segment file has all batches")
	}
	return n, topic
}

// kill ends the process and keeps the page cache.
func kill(m *vfs.Mem, n *node) *vfs.Mem {
	after := m.Kill()
	_ = n.close() // of a dead process
	return after
}

func TestBufferedAppendsSurvive(t *testing.T) {
	for _, end := range []func(*vfs.Mem, *node) *vfs.Mem{kill, cutPower} {
		for _, seconds := range []int{0, 40} { // before and after a checkpoint
			m := vfs.NewMem()
			n, _ := bufferingNode(t, m)
			n.tick(seconds)
			n = mustStart(t, end(m, n), nil)
			hasValues(t, n, 0, 30)
			mustClose(t, n)
		}
	}
}

func TestTickWritesBufferedAppends(t *testing.T) {
	n, topic := bufferingNode(t, vfs.NewMem())
	defer mustClose(t, n)
	n.tick(1)
	equal(t, "bytes that the file lacks", zerosAhead(t, n, topic), 0)
}

// A segment that is complete must have all its batches, although no round has the last one yet.
func TestRollWritesBufferedAppends(t *testing.T) {
	m := vfs.NewMem()
	n, topic := bufferingNode(t, m)
	n.s.sync.turn.Lock()
	for seq, value := range []string{"v30", strings.Repeat("x", 15_000)} {
		_, err := put(topic.Partitions[0], oneBatch(7, int32(seq), value))
		ok(t, err)
	}

	m = m.Kill()
	n.s.sync.turn.Unlock()
	_ = n.close() // of a dead process

	n = mustStart(t, m, nil)
	defer mustClose(t, n)
	if end := log(t, n, "t", 0).Offsets().End; end < 31 {
		t.Errorf("the log ends at %d, and its first segment at 31", end)
	}
}

// The ring has what the segment file did not take, and the partition comes back with it.
func TestFailedWriteOfBufferedAppends(t *testing.T) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		m := vfs.NewMem()
		in := vfs.Inject(m)
		n, _ := bufferingNode(t, in)
		fault := in.Add(vfs.Rule{Op: "writevat", Match: "*.log", Err: cause, Short: 10})
		n.tick(40)
		if _, err := n.s.Partition(TP{Topic: "t"}); err == nil || n.s.WAL().Checkpoints != 0 {
			t.Fatalf("%v: %v, %+v", cause, err, n.s.WAL())
		}
		fault.Remove()
		n.tick(80)
		equal(t, "used", n.s.WAL().Used, 0)
		hasValues(t, n, 0, 30)
		n = mustStart(t, cutPower(m, n), nil)
		hasValues(t, n, 0, 30)
		mustClose(t, n)
	}
}
