package plog

import (
	"errors"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

const inTxn = batch.AttrTransactional

func TestAMixedBatchKeepsItsNewRecordsAtTheirOffsets(t *testing.T) {
	for codec := batch.Attrs(batch.None); codec <= batch.Attrs(batch.Zstd); codec++ {
		x := newIDTopic(t, 1)
		responded(t, x.send(0, 1, codec, "a", "b", "c"), 0)
		responded(t, x.send(0, 2, codec, "d", "b", "-", "d", "e", "a"), 3, "1:0@1", "3:0@3", "5:0@0")
		for range 2 {
			x.holds(0, "0=a", "1=b", "2=c", "3=d", "5=-", "7=e")
			retry, err := x.parts[0].log.Append(in(withID(2, 0, codec, "d", "b", "-", "d", "e", "a")))
			if err != nil || !retry.Duplicate || retry.Mismatch || retry.Until != 9 {
				t.Fatalf("retry: %+v, %v", retry, err)
			}
			responded(t, retry, 3, "1:0@1", "3:0@3", "5:0@0")
			x.killAll()
		}
		responded(t, x.send(0, 2, codec, "f"), 9)
		if id, seq := x.group.ByID.Load(), x.group.BySequence.Load(); id != 3 || seq != 12 {
			t.Errorf("%d duplicates by id, %d by sequence number", id, seq)
		}
	}
}

func TestABatchOfDuplicatesKeepsItsSequenceNumbers(t *testing.T) {
	x := newIDTopic(t, 2)
	x.send(0, 1, 0, "a", "b", "c")
	out := x.send(0, 2, 0, "b", "c")
	if responded(t, out, 1, "0:0@1", "1:0@2"); out.Until != 5 {
		t.Errorf("the response waits for offset %d", out.Until)
	}
	responded(t, x.send(0, 2, 0, "a", "c"), 5, "0:0@0", "1:0@2")
	responded(t, x.send(1, 2, 0, "a"), 0, "0:0@0")
	x.killAll()
	retry, err := x.parts[0].log.Append(in(withID(2, 0, 0, "b", "c")))
	succeeds(t, err)
	responded(t, retry, 1, "0:0@1", "1:0@2")
	responded(t, x.send(0, 2, 0, "d"), 7)
	x.holds(0, "0=a", "1=b", "2=c", "7=d")
	x.holds(1)
}

func TestOldReadersGetNoBatchThatLostAllItsRecords(t *testing.T) {
	x := newIDTopic(t, 1)
	for _, id := range []string{"a", "a", "a", "b", "a", "b"} {
		x.send(0, 1, 0, id)
	}
	var f Fetch
	raw := readBytes(t, x.parts[0].log, ReadIn{From: 1, SkipEmpty: true}, &f)
	if v, rest, err := batch.Next(raw); err != nil || v.BaseOffset() != 3 || len(rest) > 0 {
		t.Errorf("from offset 1: %d bytes, %v", len(raw), err)
	}
	succeeds(t, x.parts[0].log.Read(ReadIn{From: 4, SkipEmpty: true, BytesMax: 150, AtLeast1: true}, &f))
	defer f.Release()
	if !f.OnlyEmpty || f.Size > 0 {
		t.Errorf("from offset 4: %+v", f)
	}
}

func TestTheProducerMapJudgesBeforeTheIDs(t *testing.T) {
	x := newIDTopic(t, 1, atMostIDs(2))
	x.send(0, 1, inTxn, "a", "b")
	l := x.parts[0].log
	if out, err := l.Append(in(withID(1, 0, inTxn, "a", "b"))); err != nil || !out.Duplicate || out.Drops != nil {
		t.Errorf("a retry with a full table: %+v, %v", out, err)
	}
	l.Configure(func() Config { c := l.config(); c.IDs.Require = true; return c }())
	_, err := l.Append(in(withID(1, 7, inTxn, "-", "c")))
	if !errors.As(err, new(*RejectError)) {
		t.Errorf("a batch out of order with a full table: %v", err)
	}
	if out, err := l.Append(in(withID(1, 0, inTxn, "a=other", "b"))); err != nil || !out.Mismatch {
		t.Errorf("a retry with other bytes: %+v, %v", out, err)
	}
}

func TestRecordsRejectedForGood(t *testing.T) {
	for _, c := range []struct {
		change  func(*idmap.Config)
		records []string
		index   int32
		text    string
	}{
		{func(*idmap.Config) {}, []string{"b", "=v"}, 1, "is empty"},
		{func(c *idmap.Config) { c.Require = true }, []string{"b", "c", "-"}, 2, "require.id"},
		{func(*idmap.Config) {}, []string{"b", "a=other"}, 1, "in partition 0 at offset 0"},
		{func(*idmap.Config) {}, []string{"a", "b=1", "b=2"}, 2, "earlier record of the batch (index 1)"},
	} {
		x := newIDTopic(t, 2, idsWith(c.change))
		x.send(0, 1, 0, "a")
		_, err := x.try(1, 1, 0, c.records...)
		r, ok := errors.AsType[*batch.RecordError](err)
		if !ok || r.Code != codeInvalidRecord || r.Index != c.index || !strings.Contains(r.Text, c.text) {
			t.Errorf("%q: %#v", c.records, err)
		}
		responded(t, x.send(1, 1, 0, "b"), 0)
	}
}

func TestTheFirstContentWinsExceptOverARequest(t *testing.T) {
	x := newIDTopic(t, 1, idsWith(func(c *idmap.Config) { c.DropConflicts = true }))
	responded(t, x.send(0, 1, 0, "a=1", "a=2", "a=1"), 0, "1:0@0 conflict", "2:0@0")
	responded(t, x.send(0, 1, 0, "a=3"), 0, "0:0@0 conflict")
	responded(t, x.send(0, 1, 0, "a=1", "a=2", "b=1"), 4, "0:0@0", "1:0@0 conflict")
	if duplicates, conflicts := x.group.ByID.Load(), x.group.Conflicts.Load(); duplicates != 2 || conflicts != 3 {
		t.Errorf("%d duplicates and %d conflicts, want 2 and 3", duplicates, conflicts)
	}

	b := batch.Builder{BaseTime: testWall}
	b.Add(batch.Record{Headers: []batch.Header{{Key: "id", Value: []byte("a")}, {Key: idmap.RequestHeader}}})
	if _, err := x.parts[0].log.Append(in(b.Done(0, -1, -1, -1))); batch.Code(err) != codeInvalidRecord {
		t.Errorf("a conflict in a request: %v", err)
	}
}

func TestWithScopePartitionAnIDNeedsAKeyAndCountsInOnePartition(t *testing.T) {
	x := newIDTopic(t, 2, idsWith(func(c *idmap.Config) { c.PerPartition = true }))
	x.send(0, 1, 0, "a")
	responded(t, x.send(1, 1, 0, "a", "a"), 0, "1:1@0")
	b := batch.Builder{BaseTime: testWall}
	b.Add(batch.Record{Headers: []batch.Header{{Key: "id", Value: []byte("b")}}})
	if _, err := x.parts[0].log.Append(in(b.Done(0, -1, -1, -1))); batch.Code(err) != codeInvalidRecord {
		t.Errorf("without a key: %v", err)
	}
}

func TestPendingIDsMakeOthersWait(t *testing.T) {
	x := newIDTopic(t, 2)
	x.send(0, 1, inTxn, "a", "b")
	x.send(0, 2, inTxn, "c")
	for range 2 {
		x.rejects(ErrIDPending, 0, 3, 0, "new", "a")
		x.rejects(ErrIDPending, 1, 2, inTxn, "a")
		x.rejects(ErrIDPending, 1, 1, 0, "a") // outside its transaction
		x.rejects(ErrIDPending, 1, 3, 0, "b=other", "c")
		x.pass(2 * testWindow)
		x.killAll()
	}
	responded(t, x.send(0, 1, inTxn, "a"), 0, "0:0@0")
	responded(t, x.send(1, 1, inTxn, "b"), 0, "0:0@1")
	x.end(0, 2, false)
	responded(t, x.send(1, 3, 0, "c"), 1)
	x.end(0, 1, true)
	responded(t, x.send(0, 3, 0, "a", "b"), 0, "0:0@0", "1:0@1")
}

func TestAnOriginalInAnotherPartitionMustBeDurable(t *testing.T) {
	x := newIDTopic(t, 2)
	_, err := x.try(0, 1, 0, "a")
	succeeds(t, err)
	x.rejects(ErrIDPending, 1, 2, 0, "a")
	if _, err := x.parts[1].log.Append(in(withID(2, 1, 0, "next"))); !errors.As(err, new(*RejectError)) {
		t.Errorf("the batch after a rejected first one: %v", err)
	}
	x.send(0, 3, inTxn, "b")
	x.end(0, 3, true)
	responded(t, x.send(1, 2, 0, "a"), 0, "0:0@0")
	x.rejects(ErrIDPending, 1, 2, 0, "b")
	succeeds(t, x.parts[0].sync())
	responded(t, x.send(1, 2, 0, "b"), 1, "0:0@1")

	x.parts[0].close()
	x.rejects(ErrIDsUnavailable, 1, 2, 0, "c")
	responded(t, x.send(1, 2, 0, "-"), 2)
}

// After the window, other producers store the ids of a batch again: later in its partition, and unflushed in another.
func TestALateRetryNamesNoCopyThatCameAfterIt(t *testing.T) {
	x := newIDTopic(t, 2)
	x.pass(2 * testWindow) // nothing expires soon after a start
	responded(t, x.send(0, 1, 0, "a", "b", "b"), 0, "2:0@1")
	x.pass(2 * testWindow)
	responded(t, x.send(0, 2, 0, "a"), 3)
	_, err := x.try(1, 3, 0, "b")
	succeeds(t, err)
	retry, err := x.parts[0].log.Append(in(withID(1, 0, 0, "a", "b", "b")))
	succeeds(t, err)
	responded(t, retry, 0, "2:0@1")
}

func TestAFullTableRejectsNewIDsUntilOldOnesExpire(t *testing.T) {
	x := newIDTopic(t, 1, atMostIDs(3))
	x.send(0, 1, 0, "a", "b")
	x.pass(testWindow / 2)
	x.rejects(ErrIDsFull, 0, 1, 0, "c", "d")
	x.rejects(ErrIDsTooMany, 0, 1, 0, "c", "d", "e", "f")
	responded(t, x.send(0, 1, 0, "a", "b", "c", "c"), 2, "0:0@0", "1:0@1", "3:0@4") // a and b are not renewed
	x.parts[0].clk.Advance(testWindow / 2)
	x.rejects(ErrIDsFull, 0, 1, 0, "d", "e", "f")
	x.send(0, 1, inTxn, "d", "e")
	x.rejects(ErrIDsTooMany, 0, 1, inTxn, "f", "g")
	responded(t, x.send(0, 2, 0, "c"), 4, "0:0@4")
	if n := x.group.Forgotten.Load(); n != 0 || x.parts[0].log.IDStats().IDs != 3 {
		t.Errorf("%d forgotten early, %+v", n, x.parts[0].log.IDStats())
	}
}

func TestWhenFullForgetTheOldestGoButNoPendingID(t *testing.T) {
	x := newIDTopic(t, 1, atMostIDs(3), idsWith(func(c *idmap.Config) { c.Forget = true }))
	x.send(0, 1, 0, "a", "b", "c")
	x.send(0, 2, inTxn, "d", "e")
	x.rejects(ErrIDsFull, 0, 3, inTxn, "f", "g")
	responded(t, x.send(0, 1, 0, "c", "a"), 5, "0:0@2")
	x.rejects(ErrIDPending, 0, 1, 0, "d")
	if n := x.group.Forgotten.Load(); n != 3 {
		t.Errorf("%d forgotten early", n)
	}
}

func TestAFailedWriteLeavesNoID(t *testing.T) {
	x := newIDTopic(t, 1)
	load := x.parts[0].log.o.Load
	load.Full.Store(true)
	x.rejects(ErrFull, 0, 1, 0, "a")
	load.Full.Store(false)
	responded(t, x.send(0, 1, 0, "a"), 0)
}

func TestIDsAgeFromTheirArrivalByACalmClock(t *testing.T) {
	x := newIDTopic(t, 1, func(o *Options) { o.Calm = clock.NewCalm(o.Clock, clock.SteadyUntil(o.Clock.Wall())) })
	r := x.parts[0]
	for id, ms := range map[string]int64{"1970": 1, "2100": 4_102_444_800_000} {
		b := batch.Builder{BaseTime: ms}
		b.Add(batch.Record{Headers: []batch.Header{{Key: "id", Value: []byte(id)}}})
		r.put(b.Done(0, -1, -1, -1))
	}
	x.send(0, 1, inTxn, "late")
	x.pass(testWindow / 2)
	x.end(0, 1, true)
	r.clk.SetWall(r.clk.Wall() + 24*testWindow.Milliseconds())
	x.pass(testWindow/2 - time.Second)
	if s := r.log.IDStats(); s.IDs != 3 || s.Age != testWindow-time.Second {
		t.Errorf("within the window: %+v", s)
	}
	if x.pass(time.Second); r.log.IDStats().IDs != 1 {
		t.Errorf("after the window: %+v", r.log.IDStats())
	}
}

func TestNothingExpiresSoonAfterAStartUnlessRoomIsNeeded(t *testing.T) {
	x := newIDTopic(t, 1, atMostIDs(2))
	r := x.parts[0]
	x.send(0, 1, 0, "a", "b")
	r.close()
	r.clk.Advance(2 * testWindow)
	r.open(true)
	x.show()
	x.pass(idGraceMax - time.Second)
	responded(t, x.send(0, 1, 0, "a", "c"), 2, "0:0@0")
	responded(t, x.send(0, 1, 0, "b"), 1, "0:0@1")
	x.pass(time.Second)
	responded(t, x.send(0, 1, 0, "b"), 5)
	x.killAll()
	x.rejects(ErrIDsFull, 0, 1, 0, "d") // what the log gives after the files is not a guess
}

func TestRetentionAndCompactionStayBelowTheFloor(t *testing.T) {
	for _, compact := range []bool{false, true} {
		x := newIDTopic(t, 1, smallSegments, func(o *Options) {
			o.Config.RetainBytes, o.Config.Compact, o.Config.Delete = 0, compact, !compact
		})
		r := x.parts[0]
		shorten := func(d time.Duration) int {
			for range 3 {
				x.pass(d)
				_, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100})
				succeeds(t, err)
			}
			return len(readBytes(t, r.log, ReadIn{From: r.log.Offsets().Start}, new(Fetch)))
		}
		for _, id := range series(0, 20) {
			x.send(0, 1, 0, id)
		}
		size, live := int(r.log.Size()), tableOf(r.log)
		if got := shorten(time.Minute); got != size {
			t.Errorf("compact %v: %d of %d bytes are left within the window", compact, got, size)
		}
		r.loseIDFiles()
		x.killAll()
		sameTable(t, "from the log", r.log, live)
		if got := shorten(testWindow); got > size/2 {
			t.Errorf("compact %v: %d of %d bytes are left after the window", compact, got, size)
		}
	}
}

func TestDeletedRecordsLoseTheirIDs(t *testing.T) {
	x := newIDTopic(t, 1)
	x.send(0, 1, inTxn, "a")
	x.send(0, 2, 0, "b", "c")
	x.end(0, 1, true)
	x.pass(time.Minute)
	succeeds(t, x.parts[0].log.DeleteBefore(2))
	live := tableOf(x.parts[0].log)
	x.killAll()
	sameTable(t, "after a restart", x.parts[0].log, live)
	responded(t, x.send(0, 2, 0, "a", "b", "c"), 4, "2:0@2")
}

func TestIDsSwitchedOnAndOff(t *testing.T) {
	x := newIDTopic(t, 1, smallSegments, func(o *Options) { o.Config.IDs.WindowMs = 0 })
	r := x.parts[0]
	x.send(0, 9, 0, "old", "-", "-", "-", "-", "-", "-", "-", "-")
	x.send(0, 1, inTxn, "long", "-", "-", "-", "-", "-", "-")
	for _, name := range r.names(".log") {
		succeeds(t, r.mem.SetChanged(testDir+"/"+name, testWall-2*testWindow.Milliseconds()))
	}
	x.pass(time.Second)
	x.send(0, 2, inTxn, "aborted", "twice", "-", "-", "-", "-", "-", "-", "-", "-")
	x.end(0, 2, false)
	x.end(0, 1, true)
	x.send(0, 3, 0, "twice", "twice", "=malformed")
	if x.pass(time.Second); len(r.idFileNames()) > 0 {
		t.Errorf("files without a window: %q", r.idFileNames())
	}
	on := r.o.Config
	on.IDs.WindowMs, on.IDs.MaxIDs = testWindow.Milliseconds(), 4
	r.log.Configure(on)
	responded(t, x.send(0, 3, 0, "long", "aborted", "twice"), 31, "0:0@9", "2:0@29")
	x.send(0, 3, 0, "x", "y", "z") // ids from before the window give way
	x.rejects(ErrIDsFull, 0, 3, 0, "old")
	if x.pass(time.Second); len(r.idFileNames()) != 1 || x.group.Forgotten.Load() != 2 {
		t.Errorf("files %q, %d forgotten early", r.idFileNames(), x.group.Forgotten.Load())
	}
	r.log.Configure(r.o.Config)
	responded(t, x.send(0, 3, 0, "x"), 37)
	if x.pass(time.Second); len(r.idFileNames()) > 0 {
		t.Errorf("files after the window was removed: %q", r.idFileNames())
	}
}

func TestConcurrentWritersStoreEachIDOnce(t *testing.T) {
	x := newIDTopic(t, 2)
	var wg sync.WaitGroup
	for pid := range int64(4) {
		wg.Go(func() {
			l, size := x.parts[pid%2].log, int(pid)+2
			for at := 0; at < 300; {
				_, err := l.Append(in(withID(pid, int32(at), 0, series(at, size)...)))
				if err == nil {
					at += size
				} else if !errors.Is(err, ErrIDPending) {
					t.Error(err)
					return
				}
				x.flushBoth()
			}
		})
	}
	wg.Wait()
	seen := map[string]int{}
	for _, r := range x.parts {
		for _, record := range r.stored() {
			_, id, _ := strings.Cut(record, "=")
			seen[id]++
		}
	}
	for _, id := range series(0, 300) {
		if seen[id] != 1 {
			t.Errorf("id %s is stored %d times", id, seen[id])
		}
	}
}

var idSyncer sync.Mutex

func (x *idTopic) flushBoth() {
	idSyncer.Lock()
	defer idSyncer.Unlock()
	if err := errors.Join(x.parts[0].sync(), x.parts[1].sync()); err != nil {
		x.t.Error(err)
	}
}

// slowDisk holds back the reading of id files until it is told to go on.
type slowDisk struct {
	vfs.FS
	goOn chan struct{}
}

func (d slowDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.Contains(name, idmap.FilePrefix) {
		<-d.goOn
	}
	return d.FS.OpenFile(name, flag, perm)
}

func TestATableLoadsBesideTheWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newIDTopic(t, 1, func(o *Options) { o.Config.SegmentBytes = 4 << 20 })
		r := x.parts[0]
		x.send(0, 1, 0, "a", "-="+strings.Repeat("x", idLoadSmall))
		x.send(0, 2, inTxn, "b")
		x.send(0, 3, 0, "a")
		r.close()
		disk := slowDisk{r.fs, make(chan struct{})}
		r.fs, r.o.Clock = disk, struct{ clock.Clock }{r.clk}
		r.open(true)
		x.show()
		x.rejects(ErrIDsUnavailable, 0, 1, 0, "c")
		_, err := r.log.Append(in(withID(3, 0, 0, "a")))
		failsWith(t, err, ErrIDsUnavailable) // a retry, whose response needs the table
		x.send(0, 1, 0, "-")
		x.end(0, 2, true)
		close(disk.goOn)
		synctest.Wait()
		responded(t, x.send(0, 1, 0, "a", "b", "c"), 6, "0:0@0", "1:0@2")
		r.close()
	})
}

func TestALogWithoutAWindowAllocatesNothingForIDs(t *testing.T) {
	r := newRig(t)
	ask := in(withID(-1, -1, 0, "a", "a"))
	allocates(t, "append", 100, func() {
		if out, err := r.log.Append(ask); err != nil || out.Drops != nil {
			t.Fatal(out, err)
		}
	})
}
