package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/meta"
)

func TestClusterHostsReplicas(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a, b, c := w.nodes[1], w.nodes[2], w.nodes[3]
		topics, err := a.s.CreateTopics(NewTopic{Name: "pay", Partitions: 2, Assignment: [][]int32{{1, 2}, {2, 3}}})
		ok(t, err)
		if l := topics[0].Partitions[0]; l == nil || l.Role().Leader || l.Role().Follower {
			t.Fatalf("the creator's replica: %v", topics[0].Faults)
		}
		c.stop()
		ok(t, b.s.AddPartitionsTo("pay", 3, [][]int32{{3}}, false))
		c.start()
		synctest.Wait()
		same(t, "node 1", a.dirs(), "pay-0")
		same(t, "node 2", b.dirs(), "pay-0", "pay-1")
		same(t, "node 3", c.dirs(), "pay-1", "pay-2")
		same(t, "lost", c.lost())
		same(t, "changed", a.changed, TP{"pay", topics[0].ID, 0})
		_, err = a.s.Partition(TP{Topic: "pay", Partition: 2})
		if !errors.Is(err, ErrNotHosted) || errors.Is(err, plog.ErrOffline) || len(a.s.Sizes()) != 1 {
			t.Fatalf("not hosted: %v, sizes %v", err, a.s.Sizes())
		}
		if a.s.ClusterID() != c.s.ClusterID() || !a.s.Fresh() || c.s.Fresh() || !c.s.Recovery().Clean {
			t.Fatalf("ids %s, %s; %+v", a.s.ClusterID(), c.s.ClusterID(), c.s.Recovery())
		}
		a.tick(2)
		same(t, "notices", append(a.notices, c.notices...))
	})
}

// Each change is overtaken by another node's between its read and its write.
func TestClusterLosesNoUpdate(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a, b := w.nodes[1], w.nodes[2]
		overtake := func(fn func()) { a.link.before.Store(&fn) }
		put := func(name, value string) func(map[string]string) (map[string]string, error) {
			return func(set map[string]string) (map[string]string, error) {
				set[name] = value
				return set, nil
			}
		}
		id := a.create("pay", 1).ID
		overtake(func() { ok(t, b.s.Update(id, put("retention.ms", "5"))) })
		ok(t, a.s.Update(id, put("min.insync.replicas", "3")))
		if c := a.s.Catalog().ByID[id].Config; c.RetainMs != 5 || c.StatedMinISR() != 3 {
			t.Fatalf("topic settings: %v", c.Set)
		}
		overtake(func() { ok(t, b.s.UpdateBroker("", put("x", "1"))) })
		ok(t, a.s.UpdateBroker("", put("y", "2")))
		if set := a.s.BrokerConfig(""); len(set) != 2 {
			t.Fatalf("server settings: %v", set)
		}
		for name, want := range map[string]error{"a_b": ErrInvalidName, "c.d": ErrTopicExists} {
			overtake(func() { b.create(strings.ReplaceAll(name, "_", "."), 1) })
			if _, err := a.s.CreateTopics(NewTopic{Name: name, Partitions: 1}); !errors.Is(err, want) {
				t.Fatalf("%s: %v", name, err)
			}
		}
		overtake(func() { ok(t, b.s.AddPartitions("pay", 4)) })
		if err := a.s.AddPartitions("pay", 3); !errors.Is(err, ErrPartitions) {
			t.Fatalf("fewer partitions: %v", err)
		}
		var wg sync.WaitGroup
		for i := range 12 {
			wg.Go(func() {
				if _, err := w.nodes[1+i%3].s.CreateTopics(NewTopic{Name: fmt.Sprint("t", i), Partitions: 1}); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	})
}

func TestStatedMinISR(t *testing.T) {
	defaults, err := ParseServer(map[string]string{"min.insync.replicas": "1"})
	ok(t, err)
	stated, err := ParseTopic(nil, defaults)
	ok(t, err)
	same(t, "stated", []int32{builtin.StatedMinISR(), stated.StatedMinISR()}, 0, 1)
}

func TestClusterSettlesUnknownOutcomes(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a := w.nodes[1]
		a.link.unsure.Store(2)
		id := a.create("pay", 1).ID
		a.link.unsure.Store(1)
		ok(t, a.s.AddPartitions("pay", 2))
		a.link.unsure.Store(1)
		ok(t, a.s.BeginDelete(id))
		a.link.unsure.Store(100)
		if _, err := a.s.CreateTopics(NewTopic{Name: "b", Partitions: 1}); !errors.Is(err, meta.ErrUnknown) {
			t.Fatal(err)
		}
	})
}

func TestClusterKeepsUnknownFields(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a := w.nodes[1]
		topic := a.create("pay", 1)
		set := func(value string) {
			_, err := w.meta.Txn(context.Background(), nil, []meta.Op{{Key: "topic/pay", Value: []byte(value)}})
			ok(t, err)
			synctest.Wait()
		}
		set(`{"state":"frozen"}`) // a record that makes no sense is no deletion
		same(t, "directories", a.dirs(), "pay-0")
		set(`{"id":"` + topic.ID.String() + `","partitions":1,"state":"active","tier":[1]}`)
		ok(t, a.s.AddPartitions("pay", 2))
		state, _ := a.s.State()
		if it, _ := state.Get("topic/pay"); !strings.Contains(string(it.Value), `"tier":[1]`) {
			t.Fatalf("%s", it.Value)
		}
	})
}

func TestClusterWithoutQuorum(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a := w.nodes[1]
		id := a.create("pay", 1).ID
		ok(t, a.s.Alter(id, map[string]string{"internal.segment.bytes": "100", "retention.bytes": "1"}))
		a.link.cut.Store(true)
		began := time.Now()
		var wg sync.WaitGroup
		for i, call := range []func() error{
			func() error { _, err := a.s.CreateTopics(NewTopic{Name: "b", Partitions: 1}); return err },
			func() error { return a.s.Validate(NewTopic{Name: "b", Partitions: 1}) },
			func() error { return a.s.AddPartitions("pay", 2) },
			func() error { return a.s.Alter(id, nil) },
			func() error { return a.s.DeleteTopic(id, nil) },
			func() error { return a.s.CatchUp(context.Background()) },
			func() error {
				return a.s.UpdateBroker("", func(m map[string]string) (map[string]string, error) { return m, nil })
			},
		} {
			wg.Go(func() {
				if err := call(); !errors.Is(err, ErrNoQuorum) || time.Since(began) != clusterTimeout {
					t.Errorf("call %d: %v after %v", i, err, time.Since(began))
				}
			})
		}
		wg.Wait()
		ok(t, a.s.Discard(TP{Topic: "pay"}))
		began = time.Now()
		l := a.write("pay", 1, 2, "a", "b")
		a.tick(10)
		marks, err := ReadOffsets(a.fs, dataDir, MarkFile)
		if err != nil || len(marks) != 2 || marks[Place{"pay", 0}] != 2 || l.Offsets().Start == 0 {
			t.Fatalf("marks %v, %v; %+v", marks, err, l.Offsets())
		}
		wg.Go(func() {
			if err := a.s.Alter(id, nil); !errors.Is(err, ErrClosed) {
				t.Errorf("at a stop: %v", err)
			}
		})
		synctest.Wait()
		ok(t, a.s.Close(context.Background()))
		wg.Wait()
		if waited := time.Since(began); waited != 10*time.Second {
			t.Fatalf("housekeeping and the stop waited: %v", waited)
		}
		a.stop()
		before := contents(t, a.fs)
		if err := a.open(a.config(a.fs)); !errors.Is(err, ErrNoQuorum) || contents(t, a.fs) != before {
			t.Fatalf("start: %v", err)
		}
	})
}

// A node misses the deletion of a topic and the creation of another of its name, stopped or with a failing watch.
func TestTopicRecreatedWhileAway(t *testing.T) {
	for _, away := range []string{"stopped", "watch", "present"} {
		t.Run(away, func(t *testing.T) {
			inTrio(t, func(t *testing.T, w *trio) {
				a, c := w.nodes[1], w.nodes[3]
				old, other := a.create("pay", 2), a.create("other", 1)
				ok(t, a.s.Alter(old.ID, map[string]string{"retention.bytes": "1000000"}))
				ok(t, c.write("pay", 5, 3, "x", "y", "z").DeleteBefore(2))
				c.write("other", 5, 1, "x")
				c.tick(3)
				switch away {
				case "stopped":
					c.stop()
				case "watch":
					c.link.failing.Store(5)
					c.link.gap.Store(true)
					(*c.link.unwatch.Load())()
					synctest.Wait()
				}
				a.remove(old)
				a.remove(other)
				topic := a.create("pay", 1)
				if away == "stopped" {
					c.start()
				}
				c.tick(2)
				same(t, "lost", c.lost())
				same(t, "directories", c.dirs(), "pay-0")
				now := c.s.Catalog().ByName["pay"]
				if now.ID != topic.ID || len(now.Config.Set) != 0 || c.replayed.Len() != c.state.Len() {
					t.Fatalf("%+v; %d keys by the changes, %d in the state", now, c.replayed.Len(), c.state.Len())
				}
				if at := c.log("pay", 0).Offsets(); at != (plog.Offsets{}) {
					t.Fatalf("inherited %+v", at)
				}
				same(t, "records", readAll(c.write("pay", 1, 1, "new")), "new") // no duplicate of the old producer's
				c.stop()
				c.start()
				same(t, "records after a start", readAll(c.log("pay", 0)), "new")
			})
		})
	}
}

func TestClusterDeletion(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a, c := w.nodes[1], w.nodes[3]
		topic := a.create("pay", 1)
		l := c.write("pay", 1, 1, "x")
		done := make(chan error, 1)
		go func() { done <- a.s.DeleteTopic(topic.ID, nil) }()
		c.tick(1)
		same(t, "directories", c.dirs())
		if d := c.s.Deleting(); len(d) != 1 || d[0].ID != topic.ID || len(c.s.Interrupted())+len(done) != 0 ||
			!errors.Is(l.Err(), plog.ErrDeleted) {
			t.Fatalf("%+v, %v", d, l.Err())
		}
		if _, err := c.s.CreateTopics(NewTopic{Name: "pay", Partitions: 1}); !errors.Is(err, ErrTopicExists) {
			t.Fatal(err)
		}
		if err := c.s.BeginDelete(topic.ID); !errors.Is(err, ErrUnknownTopicID) {
			t.Fatal(err)
		}
		state, _ := c.s.State()
		cond, ops, _ := freeTopic(state, "pay")
		_, err := w.meta.Txn(context.Background(), []meta.Cond{cond}, ops)
		ok(t, err)
		synctest.Wait()
		if len(done) != 1 {
			t.Fatal("DeleteTopic still waits")
		}
		ok(t, <-done)
		a.create("pay", 1)
	})
}

func TestClusterDeletionOnFullDisk(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		a, c := w.nodes[1], w.nodes[3]
		topic := a.create("pay", 1)
		c.write("pay", 1, 1, strings.Repeat("x", 200_000))
		c.tick(2)
		c.fs.SetCapacity(c.fs.Used())
		a.remove(topic)
		a.create("pay", 1)
		c.tick(2)
		same(t, "directories", c.dirs(), "pay-0")
		same(t, "records", readAll(c.write("pay", 1, 1, "new")), "new")
	})
}

func contents(t *testing.T, fs vfs.FS) string {
	var b strings.Builder
	var walk func(dir string)
	walk = func(dir string) {
		names, err := fs.ReadDir(dir)
		ok(t, err)
		for _, name := range names {
			st, err := fs.Stat(dir + "/" + name)
			ok(t, err)
			if st.IsDir {
				walk(dir + "/" + name)
			} else if name != ReserveFile { // it is empty, and any start gives its blocks back
				raw, err := vfs.ReadFile(fs, dir+"/"+name)
				ok(t, err)
				fmt.Fprintf(&b, "%s/%s %q\n", dir, name, raw)
			}
		}
	}
	walk(dataDir)
	return b.String()
}
