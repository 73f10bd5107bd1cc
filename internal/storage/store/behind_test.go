package store

import (
	"errors"
	"path"
	"strings"
	"testing"

	"sekali/internal/kraft"
	"sekali/internal/vfs"
	"sekali/meta"
)

// olderMetadata is a stopped directory with one topic, and a copy of its metadata.
func olderMetadata(t *testing.T) (m *vfs.Mem, older []byte) {
	t.Helper()
	m = vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "a", 1, nil)
	mustClose(t, n)
	older, err := vfs.ReadFile(m, path.Join(dataDir, meta.LogName))
	if err != nil {
		t.Fatal(err)
	}
	return m, older
}

// TestMetadataBehind: metadata that was put back from an older copy, or cut, refuses the start, however often it is
// tried; a topic named like the entry of its mark changes nothing about that.
func TestMetadataBehind(t *testing.T) {
	m, older := olderMetadata(t)
	n := mustStart(t, m, nil)
	n.create(t, kraft.Topic, 1, nil)
	for i := range 50 {
		if _, err := put(log(t, n, kraft.Topic, 0), oneBatch(1, int32(i), "x")); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, n)
	n = mustStart(t, m, nil)
	mustClose(t, n)
	if err := vfs.WriteFileAtomic(m, dataDir, meta.LogName, older); err != nil {
		t.Fatal(err)
	}
	for range 4 {
		if _, err := start(m, nil); !errors.Is(err, ErrBehind) || !strings.Contains(err.Error(), "sekali check --repair") {
			t.Fatalf("%v", err)
		}
	}
}

// TestMetadataBehindPartitions: where an older copy of the metadata was accepted, partitions that were added since are
// served with their records.
func TestMetadataBehindPartitions(t *testing.T) {
	m, older := olderMetadata(t)
	n := mustStart(t, m, nil)
	if err := n.s.AddPartitions("a", 4); err != nil {
		t.Fatal(err)
	}
	if _, err := putDurable(log(t, n, "a", 2), oneBatch(1, 0, "x")); err != nil {
		t.Fatal(err)
	}
	mustClose(t, n)
	// What check --repair does.
	if err := errors.Join(vfs.WriteFileAtomic(m, dataDir, meta.LogName, older),
		m.Remove(path.Join(dataDir, FormatFile))); err != nil {
		t.Fatal(err)
	}
	n = mustStart(t, m, nil)
	defer mustClose(t, n)
	if got := readAll(log(t, n, "a", 2)); len(got) != 1 || len(n.s.Catalog().ByName["a"].Partitions) != 4 {
		t.Errorf("%v in %d partitions", got, len(n.s.Catalog().ByName["a"].Partitions))
	}
}

// TestMetadataGivenUp: after a repair has accepted that metadata went back, no producer id is given out a second time,
// also where no producer has written anything yet.
func TestMetadataGivenUp(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "a", 1, nil)
	older, err := vfs.ReadFile(m, path.Join(dataDir, meta.LogName))
	if err != nil {
		t.Fatal(err)
	}
	before, err := ReservePIDs(t.Context(), n.m, 0, 10)
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, n)
	err = errors.Join(vfs.WriteFileAtomic(m, dataDir, meta.LogName, older), m.Remove(path.Join(dataDir, FormatFile)))
	if err != nil {
		t.Fatal(err)
	}
	n = mustStart(t, m, nil)
	defer mustClose(t, n)
	if now, err := ReservePIDs(t.Context(), n.m, 0, 10); err != nil || now < before+10 {
		t.Errorf("ids from %d on, those from %d on are taken: %v", now, before, err)
	}
}
