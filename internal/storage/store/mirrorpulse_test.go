package store

import (
	"fmt"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

const pulseOwner = "standby/1"

// mirrorKey stores a record of the only key as a mirror does.
func mirrorKey(t *testing.T, n *node, l *plog.Log) {
	t.Helper()
	end := l.Offsets().End
	b := batch.Builder{BaseTime: n.clk.Wall()}
	b.Add(batch.Record{Key: []byte("k"), Value: fmt.Append(nil, end)})
	v := b.Done(0, -1, -1, -1)
	v.Stamp(end, 0)

	out, err := l.AppendMirrored(plog.MirroredIn{Owner: pulseOwner, End: end, Batches: v})
	ok(t, err)
	durable := make(chan error, 1)
	l.AfterDurable(out.Until, &plog.Waiter{Fn: func(err error) { durable <- err }})
	ok(t, <-durable)
}

// abandonedCopy is a dirty copy whose mirror went away before anything was due.
func abandonedCopy(t *testing.T, n *node, maxLagMs string) *plog.Log {
	t.Helper()
	l := compactedTopic(t, n, "copy", map[string]string{
		"sekali.mirror": pulseOwner, "min.compaction.lag.ms": "60000", "max.compaction.lag.ms": maxLagMs,
	})
	for range 20 {
		mirrorKey(t, n, l)
		equal(t, "compacted within the lag", n.s.CleanDirtiest(), false)
	}
	n.tick(120)
	return l
}

func TestCopyIsCompactedOnlyWhileItsMirrorWrites(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	l := abandonedCopy(t, n, "9223372036854775807")

	equal(t, "compacted while the mirror is away", n.s.CleanDirtiest(), false)
	equal(t, "records", len(readAll(l)), 20)

	mirrorKey(t, n, l)
	n.clk.Advance(time.Hour)
	equal(t, "compacted by a node that wakes long after the write", n.s.CleanDirtiest(), false)

	mirrorKey(t, n, l)
	equal(t, "compacted after a write", n.s.CleanDirtiest(), true)
}

func TestCopyMeetsItsCompactionDeadline(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	abandonedCopy(t, n, "90000")

	equal(t, "compacted", n.s.CleanDirtiest(), true)
}

func TestCatchingUpProvesNoSettings(t *testing.T) {
	const pause = 15 * time.Second
	var outside, cutOff, member mirrorPulse
	outside.confirms(0, false, time.Hour, time.Hour, pause)
	cutOff.confirms(0, true, time.Minute, time.Hour, pause)
	member.confirms(0, true, time.Hour, time.Hour, pause)

	now := time.Hour + pause
	got := [3]bool{}
	for i, p := range []*mirrorPulse{&outside, &cutOff, &member} {
		got[i] = p.confirms(10, true, now, now, pause)
	}
	if got != [3]bool{false, false, true} {
		t.Errorf("growth confirms a replica that was out of sync, cut off, or in sync: %v", got)
	}
}
