package storetest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"sekali/batch"
	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// ReplicaProducer wrote the records of FillReplicas.
const ReplicaProducer = 7

// OpenReplicas opens dir as a node of a cluster that hosts partition 0 of every topic. The cluster's metadata begins as
// the directory's copy of it, if there is one.
func OpenReplicas(t testing.TB, fs vfs.FS, dir string) *Opened {
	t.Helper()
	o := &Opened{}
	if err := o.openReplicas(fs, dir); err != nil {
		t.Fatal(errors.Join(err, o.Release()))
	}
	return o
}

func (o *Opened) openReplicas(fs vfs.FS, dir string) error {
	c := store.Config{Dir: dir, FS: fs, Clock: clock.NewSim(HomeWall), NodeID: 2, NoZeros: true, UnsafeFS: true,
		Cluster: &store.Cluster{
			Prepare: func(*meta.State, meta.Change) {}, Applied: func() {}, Changed: func([]store.TP) {},
			Hosts: func(tp store.TP) bool { return tp.Partition == 0 },
			Place: func(context.Context, []store.Placement, []meta.Cond, bool) ([]meta.Cond, []meta.Op, error) {
				return nil, nil, nil
			},
		}}
	lock, err := store.Lock(c)
	if err != nil {
		return err
	}
	o.closers = append(o.closers, lock.Close)
	quorum := vfs.NewMem()
	for _, name := range []string{meta.LogName, meta.SnapshotName} {
		b, err := vfs.ReadFile(fs, dir+"/"+name)
		if err == nil {
			err = vfs.WriteFileAtomic(quorum, "/", name, b)
		}
		if vfs.IgnoreMissing(err) != nil {
			return err
		}
	}
	m, metadata, err := meta.Open("/", quorum, c.Clock)
	if err != nil {
		return err
	}
	o.Meta, o.closers = m, append(o.closers, metadata.Close)
	if o.Shared, err = plog.NewShared(1<<20, 16, buf.New(16<<20)); err != nil {
		return err
	}
	o.closers = append(o.closers, func() error { o.Shared.Close(); return nil })
	c.Meta, c.Shared = m, o.Shared
	o.Store, err = store.Open(c)
	return err
}

// FillReplicas makes dir a cleanly stopped cluster node. Its topics "orders" and "tail" have two partitions each, of
// which the first holds 20 records in several segments, written in the leader epochs 3 and 4. Those of "orders" are all
// committed, of "tail" 15.
func FillReplicas(t testing.TB, fs vfs.FS, dir string) {
	t.Helper()
	o := OpenReplicas(t, fs, dir)
	if err := errors.Join(o.fillReplica("orders", 20), o.fillReplica("tail", 15), o.Close()); err != nil {
		t.Fatal(err)
	}
}

func (o *Opened) fillReplica(name string, high int64) error {
	c, err := store.ParseTopic(map[string]string{"internal.segment.bytes": "600", "retention.ms": "-1"},
		o.Store.Defaults())
	if err != nil {
		return err
	}
	topics, err := o.Store.CreateTopics(store.NewTopic{Name: name, Partitions: 2, Config: c})
	if err != nil {
		return err
	}
	l, moved := topics[0].Partitions[0], make(chan struct{}, 1)
	l.Watch(func(plog.Change) {
		select {
		case moved <- struct{}{}:
		default:
		}
	})
	for seq := range int32(20) {
		epoch := 3 + seq/10
		if _, err := l.Lead(epoch); err != nil {
			return err
		}
		out, err := AppendReplica(l, epoch, seq)
		if err != nil {
			return err
		}
		for l.Durable() < out.Until && l.Err() == nil {
			<-moved
		}
	}
	l.Commit(4, high)
	return l.Err()
}

// AppendReplica appends the record that FillReplicas gives a sequence number.
func AppendReplica(l *plog.Log, epoch, seq int32) (plog.AppendOut, error) {
	b := batch.Builder{BaseTime: HomeWall}
	b.Add(batch.Record{Value: fmt.Append(nil, "record ", seq)})
	v := b.Done(0, ReplicaProducer, 0, seq)
	checked, err := v.Validate(batch.Limits{Deep: true})
	if err != nil {
		return plog.AppendOut{}, err
	}
	return l.Append(plog.AppendIn{Batch: v, Checked: checked, Version: 9, Epoch: epoch})
}
