package store

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/vfs"
)

func TestReservedBlocksGoBeforeARecordIsRejected(t *testing.T) {
	const disk, partitions = 48 << 20, 40
	for _, guarded := range []bool{true, false} {
		m := vfs.NewMem()
		m.SetCapacity(disk)
		n := mustStart(t, m, func(c *Config) { c.KeepFree = guarded })
		n.create(t, "t", partitions, map[string]string{"segment.bytes": "4194304"})
		value, stored := strings.Repeat("x", 80_000), 0
		for i := int32(0); stored < disk*3/4; i++ { // each partition once, and then only the last
			_, err := putDurable(log(t, n, "t", min(i, partitions-1)), oneBatch(int64(i), 0, value))
			if stored += len(value); err != nil {
				t.Errorf("guarded %v, after %d bytes: %v", guarded, stored, err)
				break
			}
		}
		mustClose(t, n)
		n = mustStart(t, m, nil)
		for i := range int32(partitions) {
			stored -= len(strings.Join(readAll(log(t, n, "t", i)), ""))
		}
		if mustClose(t, n); stored != 0 {
			t.Errorf("guarded %v: %d bytes are missing", guarded, stored)
		}
	}
}

func TestRetentionBySizeHoldsWithLargerSegments(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	n.create(t, "t", 1, map[string]string{"retention.bytes": "2000000"})
	l := log(t, n, "t", 0)
	for seq := range int32(90) {
		if _, err := putDurable(l, oneBatch(1, seq, strings.Repeat("x", 100_000))); err != nil {
			t.Fatal(err)
		}
	}
	if n.tick(5); l.Size() < 2_000_000 || l.Size() > 4_200_000 {
		t.Errorf("%d bytes stay", l.Size())
	}
}

// live lets a store run for some hours, and restarts it if asked to.
func live(t *testing.T, n *node, hours int, restart bool) *node {
	for range hours {
		n.clk.Advance(time.Hour)
		n.tick(1)
		n.s.parts(func(p *part) { _ = n.s.sync.flush([]*part{p}, false) }) // the syncer may not get to run
		n.tick(2)
		for n.s.cleanRound(false) {
		}
	}
	if !restart {
		return n
	}
	mustClose(t, n)
	next := mustStart(t, n.fs, func(c *Config) { c.Clock, c.ProducerExpire = n.clk, n.s.c.ProducerExpire })
	next.clk = n.clk
	return next
}

func TestTheLastTombstoneOfAnIdleTopicGoes(t *testing.T) {
	for _, restart := range []bool{false, true} {
		m := vfs.NewMem()
		n := mustStart(t, m, nil)
		n.create(t, "t", 1, map[string]string{"cleanup.policy": "compact", "segment.ms": "10h",
			"delete.retention.ms": "20h"})
		write := func(records ...batch.Record) {
			b := batch.Builder{BaseTime: n.clk.Wall()}
			for _, r := range records {
				b.Add(r)
			}
			out, err := putDurable(log(t, n, "t", 0), b.Done(0, -1, -1, -1))
			if err == nil { // as a real file system does
				err = m.SetChanged(fmt.Sprintf("%s/t-0/%020d.log", dataDir, out.Base), n.clk.Wall())
			}
			ok(t, err)
		}
		after := func(hours, want int) {
			t.Helper()
			for range hours / 4 {
				n = live(t, n, 4, restart)
			}
			if got := readAll(log(t, n, "t", 0)); len(got) != want || strings.Contains(fmt.Sprint(got), "old") != (hours < 20) {
				t.Errorf("restarts %v: %.5q after %d more hours", restart, got, hours)
			}
		}
		write(batch.Record{Key: []byte("stays"), Value: make([]byte, 5000)},
			batch.Record{Key: []byte("k"), Value: []byte("old")})
		after(16, 2)
		write(batch.Record{Key: []byte("k")}) // far below min.cleanable.dirty.ratio
		after(36, 2)
		after(20, 1)
		if n.s.findTombstones(); n.s.CleanDirtiest() {
			t.Errorf("restarts %v: a log without tombstones is compacted again", restart)
		}
		mustClose(t, n)
	}
}

func TestProducersOfAnIdleTopicExpireAcrossRestarts(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), func(c *Config) { c.ProducerExpire = 24 * time.Hour })
	n.create(t, "t", 1, nil)
	if _, err := putDurable(log(t, n, "t", 0), oneBatch(1, 0, "a")); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int{1, 1, 0} {
		if n = live(t, n, 11, true); log(t, n, "t", 0).ProducerCount() != want {
			t.Errorf("after %d hours there should be %d producers", 11*(i+1), want)
		}
	}
	mustClose(t, n)
}
