package cases

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"sekali/internal/testkit/rawclient"
)

// H4. A restart with much producer state and a long log: after STOP nothing is read again, after KILL what follows the
// last snapshot, and a damaged index costs its own segment.
func TestH4QuickRestart(t *testing.T) {
	const partitions = 10
	producers := scale(2_000, 20_000, 1_000_000)
	segment, total := scale[int64](1<<20, 16<<20, 512<<20), scale[int64](12<<20, 200<<20, 10<<30)
	n := launch(t, options{realTime: true})
	many := n.topic("many", partitions)
	n.strangers(many.topic, partitions, 0, producers, 10)
	long := n.topic("long", 1, "internal.segment.bytes", fmt.Sprint(segment), "retention.ms", "-1")
	fill := func(bytes int64) {
		t.Helper()
		b := rawclient.Batch(0, -1, -1, -1, 4, int(min(segment/20, 250_000)))
		for written := int64(0); written < bytes; written += int64(len(b)) {
			if a := n.produce(long, b); a.code != 0 {
				t.Fatal(a)
			}
		}
	}
	fill(total)
	high := n.high(long)
	restart := func(how string, most int64, damage func()) {
		t.Helper()
		if how == "STOP" {
			n.stop()
		} else {
			n.kill()
		}
		damage()
		began := time.Now()
		n.start()
		took := time.Since(began)
		t.Logf("%s: ready after %v, %d KiB read", how, took.Round(time.Millisecond), n.scanned()>>10)
		if n.scanned() > most {
			t.Errorf("%s: the start read %d bytes of logs, at most %d are expected", how, n.scanned(), most)
		}
		if how == "STOP" && soak && took > 10*time.Second {
			t.Errorf("%s: ready after %v", how, took)
		}
		if got := n.high(long); got != high {
			t.Errorf("%s: high watermark %d, want %d", how, got, high)
		}
		for _, i := range []int{0, producers / 2, producers - 1} {
			q := tp{many.topic, int32(i % partitions)}
			before := n.high(q)
			a := n.produce(q, rawclient.Batch(0, int64(firstPID+i), 0, 0, 1, 10))
			if a.code != 0 || n.high(q) != before {
				t.Errorf("%s: the retry of producer %d: %v, high watermark %d, then %d", how, i, a, before, n.high(q))
			}
		}
	}
	nothing := func() {}
	restart("STOP", 0, nothing)
	fill(segment / 2)
	high = n.high(long)
	restart("KILL", 2*segment+4<<20, nothing)
	restart("STOP", segment, func() {
		all := n.list(long.part(), ".index")
		name := all[len(all)/2]
		n.writeFile(name, bytes.Repeat([]byte{0xA5}, len(n.readFile(name))))
	})
	for at := int64(0); at < high; at += max(high/50, 1) {
		if f := n.F(long, at, uncommitted); f.ErrorCode != 0 || len(f.RecordBatches) == 0 {
			t.Fatalf("with a rebuilt index, at %d: code %d, %d bytes", at, f.ErrorCode, len(f.RecordBatches))
		}
	}
}

// H5. Snapshots of many producers and rolls do not hold up who writes to the partition.
func TestH5NoStalls(t *testing.T) {
	producers, writes := scale(2_000, 20_000, 100_000), scale(100, 500, 5_000)
	n := launch(t, options{realTime: true})
	p := n.topic("h5", 1, "retention.ms", "-1")
	n.strangers(p.topic, 1, 0, producers, 10)
	c, who, seq := n.dial(), n.init(), int32(0)
	steady := func(enough func() bool) (took []time.Duration) {
		t.Helper()
		for begin := time.Now(); len(took) < writes || !enough() && time.Since(begin) < time.Minute; {
			b := n.records(who, seq, 1, shape{size: 1000})
			began := time.Now()
			a := n.produceOn(c, p, b)
			took = append(took, time.Since(began))
			if a.code != 0 {
				t.Fatal(a)
			}
			seq++
		}
		slices.Sort(took)
		return took
	}
	without := steady(func() bool { return true })
	rolled := len(n.segments(p))
	n.alter(p.topic, "internal.segment.bytes", fmt.Sprint(smallSegment/4))
	snapshots := map[string]bool{}
	during := steady(func() bool {
		for _, name := range n.list(p.part(), ".snapshot") {
			snapshots[name] = true
		}
		return len(snapshots) > 1
	})
	rolled = len(n.segments(p)) - rolled
	worst := func(d []time.Duration) time.Duration { return d[len(d)*999/1000] }
	t.Logf("Produce p99.9 without rolls %v, with %d rolls %v", worst(without), rolled, worst(during))
	if rolled < writes/20 || len(snapshots) < 2 {
		t.Errorf("%d rolls and %d snapshots in %d writes: nothing was tested", rolled, len(snapshots), len(during))
	}
	if soak && worst(during) > max(3*worst(without), 100*time.Millisecond) {
		t.Errorf("Produce p99.9 %v, without snapshots %v", worst(during), worst(without))
	}
	if got := n.high(p); got != int64(producers+len(without)+len(during)) {
		t.Errorf("high watermark %d after %d records", got, producers+len(without)+len(during))
	}
}
