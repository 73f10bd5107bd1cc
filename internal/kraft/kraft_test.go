package kraft

import (
	"errors"
	"maps"
	"testing"

	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/vfs"
)

const dataDir = "/data"

// TestAdoptedRemoved: settings go with their topic, and do not come back with its name.
func TestAdoptedRemoved(t *testing.T) {
	m := vfs.NewMem()
	old, id := [16]byte{1}, [16]byte{2}
	kt.Log(t, m, dataDir, "00000000000000000000.log", 0, kt.Record(2, kt.Text("t"), old[:]),
		kt.Set("t", "retention.ms", "5"),
		kt.Record(9, old[:]), kt.Record(2, kt.Text("t"), id[:]), kt.Set("t", "segment.ms", "6"))
	k, err := Read(m, dataDir, 1)
	if err != nil || len(k.Sets) != 1 || !maps.Equal(k.Sets["t"], map[string]string{"segment.ms": "6"}) {
		t.Errorf("%+v, %v", k, err)
	}
	newer := kt.Set("t", "retention.ms", "-1")
	newer[2] = 1
	kt.Log(t, m, dataDir, "00000000000000000005.log", 5, newer)
	if _, err := Read(m, dataDir, 1); !errors.Is(err, errKraft) {
		t.Errorf("a record of a version that is not known: %v", err)
	}
}

// TestKraftCut: a record that ends too early is an error wherever it does, and nothing else.
func TestKraftCut(t *testing.T) {
	id := [16]byte{1}
	for _, whole := range [][]byte{kt.Record(2, kt.Text("t"), id[:]), kt.Record(9, id[:]), kt.Set("t", "a", "b"),
		kt.Partition(id, 0, 1), kt.Moved(id, 0, 1), kt.ISR(id, 0, 1)} {
		for n := range len(whole) - 1 { // the last byte says that there are no tags
			k := newKraft(1)
			if err := k.record(whole[:n]); !errors.Is(err, errKraft) || len(k.Sets)+len(k.Held) > 0 {
				t.Errorf("%x: %v, %v", whole[:n], err, k.Sets)
			}
		}
	}
}

// FuzzKraft: whatever lies in Kafka's metadata, a record is applied or is an error.
func FuzzKraft(f *testing.F) {
	id := [16]byte{1}
	for _, r := range [][]byte{kt.Record(2, kt.Text("t"), id[:]), kt.Record(9, id[:]), kt.Set("t", "a", "b"),
		kt.Partition(id, 0, 1), kt.Moved(id, 0, 1), kt.ISR(id, 0, 1)} {
		f.Add(r)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		k := newKraft(1)
		k.Sets["t"], k.Names[id] = map[string]string{"a": "b"}, "t"
		if err := k.record(b); err != nil && !errors.Is(err, errKraft) {
			t.Error(err)
		}
	})
}
