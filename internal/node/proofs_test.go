package node

import (
	"encoding/json"
	"syscall"
	"testing"
	"time"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func TestOnlyAnOrderlyStopHandsProofsOn(t *testing.T) {
	withLone(t, func(l *lone) {
		t := l.t
		inherits := func() bool {
			n, err := l.open(l.meta)
			must(t, err)
			<-n.Ready()
			if n.View().Topic("pay") == nil {
				_, err = n.store.CreateTopics(store.NewTopic{Name: "pay", Partitions: 1, Config: n.store.Defaults()})
				must(t, err)
			}
			time.Sleep(time.Second)
			self := n.View().Node(1)
			must(t, n.Close(t.Context()))
			return self.Lineage != self.Epoch
		}
		inherits()
		for name, c := range map[string]struct {
			edit func(*stopRecord)
			want bool
		}{
			"unchanged":           {func(*stopRecord) {}, true},
			"an earlier stop":     {func(*stopRecord) { inherits() }, false},
			"a shorter log":       {func(r *stopRecord) { r.Copies[0].End++; r.CRC = r.checksum() }, false},
			"another log start":   {func(r *stopRecord) { r.Copies[0].Start++; r.CRC = r.checksum() }, false},
			"another last epoch":  {func(r *stopRecord) { r.Copies[0].Epoch++; r.CRC = r.checksum() }, false},
			"a damaged stop file": {func(r *stopRecord) { r.Copies = nil }, false},
		} {
			var r stopRecord
			text, err := vfs.ReadFile(l.fs, "/data/"+store.StopFile)
			must(t, err)
			must(t, json.Unmarshal(text, &r))
			c.edit(&r)
			text, err = json.Marshal(r)
			must(t, err)
			must(t, vfs.WriteFileAtomic(l.fs, "/data", store.StopFile, text))
			if got := inherits(); got != c.want {
				t.Errorf("%s: the start keeps its proofs: %v", name, got)
			}
		}
	})
}

func TestOnlyAnOrderlyStopVouchesForADiskWithoutReceipts(t *testing.T) {
	withLone(t, func(l *lone) {
		t, disk := l.t, store.Config{Dir: "/data", FS: l.fs}
		for _, failed := range []bool{false, true} {
			n, err := l.open(l.meta)
			must(t, err)
			<-n.Ready()
			time.Sleep(time.Second)
			if !MayHaveLostMetadata(disk, TrustNever, 0) {
				t.Error("a running node passes for one that has stopped")
			}
			if failed {
				_, err = n.store.CreateTopics(store.NewTopic{Name: "pay", Partitions: 1, Config: n.store.Defaults()})
				must(t, err)
				time.Sleep(time.Second)
				log, err := n.store.Partition(store.TP{ID: n.View().Topic("pay").ID})
				must(t, err)
				log.Fail("write", syscall.EIO)
			}
			_ = n.Close(t.Context()) // it reports a failed copy
			if MayHaveLostMetadata(disk, TrustNever, 0) || failed != (readStop(disk).Incarnation == "") {
				t.Errorf("failed copy %v: the stop is recorded as %+v", failed, readStop(disk))
			}
		}
	})
}
