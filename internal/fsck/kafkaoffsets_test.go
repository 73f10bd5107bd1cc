package fsck

import (
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/engine"
	"sekali/internal/group"
	"sekali/internal/vfs"
)

// Kafka's coordinator begins each batch of transactional offsets at sequence 0.
func TestOffsetsOfKafkasTransactions(t *testing.T) {
	m := vfs.NewMem()
	w := openTeller(t, m)
	p := w.init("loop")
	w.mustClose()
	h := mustOpenHome(t, m)
	for _, groups := range [][]string{{"a"}, {"b"}, {"c", "d"}, {"e"}} {
		b := batch.Builder{BaseTime: homeWall}
		for _, name := range groups {
			r := offsetRecord(name)
			b.Add(batch.Record{Key: r.Key, Value: r.Value})
		}
		h.follow(engine.OffsetsTopic, 0, b.Done(batch.AttrTransactional, p.PID, p.Epoch, 0))
		h.follow(engine.OffsetsTopic, 0, batch.AppendMarker(nil, 0, 0,
			batch.Marker{PID: p.PID, Epoch: p.Epoch, Commit: true, Time: homeWall}))
	}
	h.MustClose(t)
	rep := checkHome(t, m)
	if rep.Damage > 0 {
		t.Fatal(said(rep))
	}
	_, err := Repair(Options{FS: m, Dir: homeDir}, rep, io.Discard, func() bool {
		t.Error("the repair wants to change something")
		return true
	})
	ok(t, err)

	w = openTeller(t, m)
	w.transact("loop", p, 0, 0, func(bool) bool { return true })
	for name, want := range map[string]int64{"a": 5, "b": 5, "d": 5, "e": 5, "g": 0} {
		got := ask(t, func(done func(map[group.TP]group.Fetched, *kerr.Error)) {
			w.e.Groups().Fetch(group.FetchIn{Member: group.Member{Group: name}, TPs: []group.TP{group.TP(w.a[0])}}, done)
		})
		if at := got[group.TP(w.a[0])].Offset.Offset; at != want {
			t.Errorf("group %s is at %d, want %d", name, at, want)
		}
	}
	w.mustClose()
	if rep := checkHome(t, m); rep.Damage > 0 {
		t.Error(said(rep))
	}
}
