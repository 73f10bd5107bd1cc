package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/meta"
)

const firstSegment = dataDir + "/pay-0/00000000000000000000.log"

var pay0 = TP{Topic: "pay"}

func overwrite(t *testing.T, fs vfs.FS, name string, at int64, b string) {
	t.Helper()
	f, err := fs.OpenFile(name, os.O_RDWR, 0)
	ok(t, err)
	_, err = f.WriteAt([]byte(b), at)
	ok(t, errors.Join(err, f.Datasync(), f.Close()))
}

// imageOf is the fill of Seed from a log.
func imageOf(l *plog.Log) func(plog.PutFile) (Marks, error) {
	return func(put plog.PutFile) (Marks, error) {
		img, err := l.Image()
		if err != nil {
			return Marks{}, err
		}
		defer img.Release()
		recovery, err := img.Files(put)
		return Marks{Start: img.Start, End: img.End, Recovery: recovery, FirstDirty: img.FirstDirty}, err
	}
}

// A new disk: nothing empty takes the place of a copy until the caller says so, however often the node starts.
func TestEmptiedNode(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		const topics = 40
		a, c := w.nodes[1], w.nodes[3]
		var in []NewTopic
		for i := range topics {
			in = append(in, NewTopic{Name: fmt.Sprint("t", i), Partitions: 1})
		}
		_, err := a.s.CreateTopics(in...)
		ok(t, err)
		directory := c.s.DirectoryID()
		c.stop()
		c.fs = vfs.NewMem()
		c.start()
		if !c.s.Fresh() || c.s.DirectoryID() == directory {
			t.Fatalf("fresh %v, directory id %s", c.s.Fresh(), directory)
		}
		c.tick(10)
		if slices.ContainsFunc(c.notices, func(n Notice) bool { return n.Kind == NoticeOffline }) {
			t.Errorf("copies that a new directory cannot have are reported as offline: %v", c.notices[0])
		}
		after := c.fs.Crash(vfs.CrashPlan{})
		c.stop()
		a.create("later", 1)
		c.fs = after
		fs := vfs.Inject(c.fs)
		ok(t, c.open(c.config(fs)))
		same(t, "directories", c.dirs(), "later-0")
		var tps []TP
		for _, lost := range c.s.Lost() {
			if _, err := c.s.Partition(lost.TP); !lost.Missing || !errors.Is(err, ErrLost) {
				t.Fatalf("%+v: %v", lost, err)
			}
			tps = append(tps, lost.TP)
		}
		flushes := 0
		for _, op := range []string{"syncall", "datasync"} {
			fs.Add(vfs.Rule{Op: op, Do: func() { flushes++ }})
		}
		ok(t, c.s.Discard(append(tps, tps[0], TP{Topic: "none"})...))
		if len(tps) != topics || len(c.changed) != topics || len(c.dirs()) != topics+1 || flushes > 10 {
			t.Fatalf("%d lost, %d changed, %v, %d flushes", len(tps), len(c.changed), c.dirs(), flushes)
		}
		c.stop()
		c.start()
		same(t, "lost", c.lost())
	})
}

func TestLostCopies(t *testing.T) {
	remove := func(names ...string) func(*testing.T, *vfs.Mem) {
		return func(t *testing.T, fs *vfs.Mem) {
			for _, name := range names {
				ok(t, vfs.RemoveAll(fs, dataDir+"/"+name))
			}
		}
	}
	for name, c := range map[string]struct {
		harm          func(*testing.T, *vfs.Mem)
		missing, kept bool
	}{
		"directory":           {remove("pay-0"), true, false},
		"directory and lists": {remove("pay-0", ReplicasFile, MarkFile, RecoveryFile), true, false},
		"segment and marks":   {remove("pay-0/00000000000000000000.log", MarkFile, RecoveryFile), true, false},
		"id": {func(t *testing.T, fs *vfs.Mem) {
			ok(t, WritePartitionID(fs, dataDir+"/pay-0", TopicID{1}))
		}, false, false},
		"short segment": {func(t *testing.T, fs *vfs.Mem) {
			ok(t, vfs.WriteFileAtomic(fs, dataDir+"/pay-0", "00000000000000000000.log", nil))
		}, false, false},
		"marked": {func(t *testing.T, fs *vfs.Mem) {
			r, err := ReadReplicas(fs, dataDir)
			ok(t, err)
			for c := range r.Copies {
				r.Copies[c] = true
			}
			ok(t, WriteReplicas(fs, dataDir, r))
		}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			inTrio(t, func(t *testing.T, w *trio) {
				n := w.nodes[1]
				n.create("pay", 1)
				n.write("pay", 1, 2, "a", "b")
				n.stop()
				c.harm(t, n.fs)
				for range 2 {
					n.stop()
					n.start()
					n.tick(6)
					same(t, "lost", n.lost(), fmt.Sprint("pay-0 ", c.missing))
				}
				want := []string{"a", "b"}
				if err := n.s.Keep(pay0); (err == nil) != c.kept {
					t.Fatalf("Keep: %v", err)
				} else if err != nil {
					want = nil
					ok(t, n.s.Discard(pay0))
				}
				n.stop()
				n.start()
				same(t, "lost afterwards", n.lost())
				same(t, "records", readAll(n.log("pay", 0)), want...)
			})
		})
	}
}

// The marks stay at the high watermark (R9), so a start neither shows an uncommitted tail nor takes its loss for
// damage, and a cut needs no offset file.
func TestUncommittedTail(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		id := n.create("pay", 1).ID
		n.write("pay", 1, 1, "a", "b", "c", "d")
		n.tick(3)
		n.fs = n.fs.Crash(vfs.CrashPlan{})
		n.stop()
		for range 2 { // after a crash, after a clean stop
			n.start()
			if at := n.log("pay", 0).Offsets(); at.High != 1 || at.End != 4 || len(n.s.Shortened()) != 0 {
				t.Fatalf("%+v, shortened %v", at, n.s.Shortened())
			}
			n.stop()
		}
		overwrite(t, n.fs, firstSegment, int64(3*len(oneBatch(7, 0, "a"))-2), "?")
		n.start()
		same(t, "shortened", n.s.Shortened(), TP{"pay", id, 0})
		l := n.log("pay", 0)
		ok(t, l.Follow(2))
		ok(t, l.Truncate(2, 1))
		if err := l.Truncate(2, 0); !errors.Is(err, plog.ErrCommitted) || l.Offsets().End != 1 {
			t.Fatalf("%v, %+v", err, l.Offsets())
		}
	})
}

// A log that comes back, or another in its place, has no role and cannot lead the old epoch (R4).
func TestNoEpochResumes(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		n.create("pay", 1)
		n.write("pay", 1, 1, "a")
		undo := n.fs.FailSync("*.log", 1, syscall.EIO)
		old := n.write("pay", 3, 1, "b")
		undo()
		n.changed = nil
		n.tick(7)
		check := func(want ...string) {
			t.Helper()
			l := n.log("pay", 0)
			if _, err := l.Lead(3); l == old || old.Err() == nil || !errors.Is(err, plog.ErrStaleEpoch) || n.changed == nil {
				t.Fatalf("%v; the old log: %v; changed %v", err, old.Err(), n.changed)
			}
			same(t, "records", readAll(l), want...)
			old, n.changed = l, nil
		}
		check("a")
		for range 2 {
			ok(t, n.s.Discard(pay0))
			check()
		}
	})
}

func TestSeed(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		const name = "__consumer_offsets"
		a, c, tp := w.nodes[1], w.nodes[3], TP{Topic: name}
		topic := a.create(name, 1)
		leader := a.write(name, 2, 3, "a", "b", "c", "uncommitted")
		ok(t, leader.DeleteBefore(1))
		old := c.write(name, 1, 5, "v", "w", "x", "y", "z")
		c.tick(2)
		ok(t, vfs.WriteFileAtomic(c.fs, dataDir, "sekali.group-0", []byte("of the old copy")))
		for file, size := range map[string]int64{"../x": 1, "leader-epoch-checkpoint/../../x": 1, TopicIDFile: 1, "": 1,
			"00000000000000000000.log": 2} {
			err := c.s.Seed(tp, func(put plog.PutFile) (Marks, error) {
				return Marks{}, put(file, size, strings.NewReader("x"))
			})
			if err == nil || old.Err() != nil {
				t.Fatalf("%q: %v, %v", file, err, old.Err())
			}
		}
		same(t, "directories", c.dirs(), name+"-0", "sekali.group-0")
		ok(t, c.s.Seed(tp, func(put plog.PutFile) (Marks, error) {
			ok(t, put("00000000000000000000.log", 1000, bytes.NewReader(make([]byte, 1000))))
			return imageOf(leader)(put)
		}))
		if there, err := vfs.Exists(c.fs, dataDir+"/sekali.group-0"); there || err != nil {
			t.Fatalf("the coordinator's snapshot: %v, %v", there, err)
		}
		after := c.fs.Crash(vfs.CrashPlan{})
		same(t, "records", readAll(c.log(name, 0)), "b", "c")
		c.stop()
		c.fs = after
		c.start()
		l := c.write(name, 3, 3)
		if out, err := appendAt(l, 3, 2, "c"); err != nil || !out.Duplicate || l.Offsets().End != 3 {
			t.Fatalf("a retry: %+v, %v", out, err)
		}
		same(t, "records after a crash", readAll(l), "b", "c")
		err := c.s.Seed(tp, func(put plog.PutFile) (Marks, error) {
			m, err := imageOf(leader)(put)
			a.remove(topic)
			a.create(name, 1)
			return m, err
		})
		if !errors.Is(err, ErrUnknownTopicID) || c.log(name, 0).Offsets().End != 0 {
			t.Fatalf("into a deleted topic: %v", err)
		}
	})
}

func TestReplicaThatCannotBeCreated(t *testing.T) {
	for _, rule := range []vfs.Rule{{Op: "mkdirall", Match: "pay-0"}, {Op: "syncall"}, {Match: ReplicasFile + "*"}} {
		synctest.Test(t, func(t *testing.T) {
			n := newTrio(t).nodes[1]
			fs := vfs.Inject(n.fs)
			ok(t, n.open(n.config(fs)))
			rule.Err = syscall.EIO
			fs.Add(rule)
			n.create("pay", 2)
			if _, err := n.s.Partition(pay0); !errors.Is(err, plog.ErrOffline) || !errors.Is(err, syscall.EIO) {
				t.Fatalf("%+v: %v", rule, err)
			}
			fs.Clear()
			n.tick(1)
			same(t, "lost", n.lost())
			same(t, "records", readAll(n.write("pay", 1, 1, "a")), "a")
		})
	}
}

// The power fails after each rename and each flush of directories, while a node starts on a new disk, is seeded,
// follows a deletion and a creation, and discards. A copy that was shown is then whole or lost, and never silently
// empty or another topic's.
func TestClusterCrashAtEveryStep(t *testing.T) {
	slow.Sweep(t)
	for step, done := 1, false; !done; step++ {
		synctest.Test(t, func(t *testing.T) {
			w := newTrio(t)
			a, c := w.nodes[1], w.nodes[3]
			a.start()
			a.create("pay", 1)
			again := a.create("again", 1)
			leader := a.write("pay", 1, 2, "a", "b")
			may := map[string][]string{"pay": {"lost"}, "again": {"lost"}}
			fs := vfs.Inject(c.fs)
			var seen atomic.Int64 // logs close side by side
			for _, op := range []string{"rename", "syncdir", "syncall"} {
				fs.Add(vfs.Rule{Op: op, Do: func() {
					if seen.Add(1) == int64(step) {
						fs.Add(vfs.Rule{Err: errDead})
					}
				}})
			}
			if c.open(c.config(fs)) == nil {
				c.live(a, leader, again, may)
			}
			c.stop()
			done = seen.Load() < int64(step)
			c.fs = c.fs.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: step % 2 * 50})
			c.start()
			for topic, allowed := range may {
				got := "lost"
				if l, err := c.s.Partition(TP{Topic: topic}); err == nil {
					ok(t, l.Follow(9))
					l.Commit(9, 100)
					got = strings.Join(readAll(l), "")
				} else if !errors.Is(err, ErrLost) {
					got = err.Error()
				}
				if !slices.Contains(allowed, got) {
					t.Fatalf("step %d: %s is %q, not among %q", step, topic, got, allowed)
				}
			}
			c.tick(1)
			if dirs := strings.Join(c.dirs(), " "); strings.Count(dirs, "-") != len(c.dirs()) {
				t.Fatalf("step %d: %s lie about", step, dirs)
			}
		})
	}
}

// live is the run of TestClusterCrashAtEveryStep; may says what each topic can hold after it.
func (n *peerNode) live(a *peerNode, leader *plog.Log, again *Topic, may map[string][]string) {
	write := func(value string) bool {
		l, err := n.s.Partition(TP{Topic: "again"})
		if err == nil {
			_, err = l.Lead(1)
		}
		if err != nil {
			return false
		}
		may["again"] = []string{"", value}
		_, err = appendAt(l, 1, 0, value)
		synctest.Wait()
		if l.Commit(1, 1); err != nil || l.Offsets().High != 1 {
			return false
		}
		may["again"] = []string{value}
		n.tick(2)
		return true
	}
	may["pay"] = []string{"lost", "ab"}
	if n.s.Seed(pay0, imageOf(leader)) != nil {
		return
	}
	may["pay"], may["again"] = []string{"ab"}, []string{"lost", ""}
	if n.s.Discard(TP{Topic: "again"}) != nil || !write("old") {
		return
	}
	a.remove(again)
	a.create("again", 1)
	if may["again"] = []string{""}; !write("new") {
		return
	}
	may["pay"] = []string{"ab", "lost", ""}
	if n.s.Discard(pay0) == nil {
		may["pay"] = []string{""}
	}
}

func TestDirectoryOfAnotherKind(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a, b := w.nodes[1], w.nodes[2]
		a.create("pay", 1)
		a.write("pay", 1, 1, "a")
		if _, err := a.s.Image(); !errors.Is(err, ErrClusterNode) {
			t.Fatalf("an image: %v", err)
		}
		identity := a.s.id
		a.stop()
		b.stop()
		rejected := func(fs vfs.FS, want error, says string, open func() error) {
			t.Helper()
			before := contents(t, fs)
			if err := open(); !errors.Is(err, want) || !strings.Contains(err.Error(), says) || contents(t, fs) != before {
				t.Fatalf("%v; changed: %v", err, contents(t, fs) != before)
			}
		}
		plain := func() error { _, err := start(a.fs, nil); return err }
		rejected(a.fs, ErrClusterNode, "--cluster", plain)
		rejected(a.fs, ErrClusterNode, "--cluster", func() error {
			_, err := Open(Config{Dir: dataDir, FS: a.fs, Clock: w.clk, Meta: w.meta})
			return err
		})
		single := vfs.NewMem()
		mustClose(t, mustStart(t, single, nil))
		rejected(single, ErrIdentity, "single node", func() error { return b.open(b.config(single)) })
		ok(t, single.Remove(dataDir+"/"+FormatFile))
		rejected(single, ErrIdentity, "Apache Kafka", func() error { return b.open(b.config(single)) })
		written := b.config(b.fs)
		if written.Written = true; b.open(written) == nil {
			t.Fatal("durability=written was accepted")
		}

		other := newTrio(t)
		for range 2 { // the other cluster without an id and with one, the directory with meta.properties and without
			stranger := other.nodes[1]
			rejected(a.fs, ErrIdentity, "is of cluster", func() error { return stranger.open(stranger.config(a.fs)) })
			rejected(a.fs, ErrIdentity, "is of node 1", func() error { return b.open(b.config(a.fs)) })
			other.nodes[2].stop()
			other.nodes[2].start()
			ok(t, vfs.IgnoreMissing(a.fs.Remove(dataDir+"/"+PropertiesFile)))
		}
		restored := newTrio(t)
		named := meta.Op{Key: clusterKey, Value: []byte(identity.ClusterID)}
		_, err := restored.meta.Txn(context.Background(), nil, []meta.Op{named})
		ok(t, err)
		late := restored.nodes[1]
		rejected(a.fs, ErrBehind, "older copy", func() error { return late.open(late.config(a.fs)) })

		ok(t, a.fs.Remove(dataDir+"/"+FormatFile))
		rejected(a.fs, ErrClusterNode, "--cluster", plain)
		a.start()
		if a.s.id != identity || a.s.Fresh() {
			t.Fatalf("identity %+v, it was %+v", a.s.id, identity)
		}
		same(t, "records", readAll(a.log("pay", 0)), "a")
		a.stop()
		ok(t, vfs.WriteFileAtomic(a.fs, dataDir, FeaturesFile, encodeFeatures("cluster", "tiered")))
		rejected(a.fs, ErrFormat, `["tiered"]`, func() error { return a.open(a.config(a.fs)) })
		rejected(a.fs, ErrFormat, `["tiered"]`, plain)
	})
}

func TestFormatTwoFiles(t *testing.T) {
	same(t, "files", []string{string(encodeFormat(FormatFeatures)), string(encodeFeatures(feature.Cluster))},
		"sekali-format 2 a4f978de\n", "sekali-features cluster 1f0da686\n")
	r := Replicas{Identity{"c", 2, "d"}, 7, map[Replica]bool{{TopicID{1}, 0}: false, {TopicID{2}, 3}: true},
		map[Replica]bool{{TopicID{1}, 0}: true}}
	for what, f := range map[string]struct {
		whole  []byte
		decode func([]byte) error
	}{
		FeaturesFile: {encodeFeatures(feature.Cluster), func(b []byte) error { _, err := UnknownFeatures(b); return err }},
		ReplicasFile: {EncodeOffsets(r.entries()), func(b []byte) error { _, err := decodeReplicas(b); return err }},
	} {
		ok(t, f.decode(f.whole))
		for i := range f.whole {
			flipped := slices.Clone(f.whole)
			flipped[i] ^= 1
			if f.decode(f.whole[:i]) == nil || f.decode(flipped) == nil {
				t.Fatalf("%s: damage at byte %d passes", what, i)
			}
		}
	}
}
