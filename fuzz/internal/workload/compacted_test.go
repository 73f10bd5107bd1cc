package workload

import (
	"slices"
	"testing"

	"sekali/batch"
)

func TestReplicasMayDifferOnlyInWhatCompactionRemoves(t *testing.T) {
	const producer = 7
	record := func(offset int64, key, value string) []byte {
		var b batch.Builder
		b.Add(batch.Record{Key: []byte(key), Value: []byte(value)})
		v := b.Done(batch.AttrTransactional, producer, 0, int32(offset))
		v.Stamp(offset, 0)
		return v
	}
	marker := func(offset int64, commit bool) []byte {
		return batch.AppendMarker(nil, offset, 0, batch.Marker{PID: producer, Commit: commit})
	}
	kept := func(batches ...[]byte) string {
		lines, err := keptByCompaction(slices.Concat(batches...))
		if err != nil {
			t.Fatal(err)
		}
		return lines
	}

	old, oldCommit := record(0, "a", "old"), marker(1, true)
	latest, commit := record(2, "a", "new"), marker(3, true)
	aborted, abort := record(4, "a", "aborted"), marker(5, false)
	whole := kept(old, oldCommit, latest, commit, aborted, abort)

	for _, c := range []struct {
		name    string
		batches [][]byte
		equal   bool
	}{
		{"the superseded record is gone", [][]byte{oldCommit, latest, commit, aborted, abort}, true},
		{"all that may go is gone", [][]byte{latest, commit, abort}, true},
		{"the last record is lost", [][]byte{old, oldCommit, commit, aborted, abort}, false},
		{"the last record is changed", [][]byte{record(2, "a", "other"), commit, abort}, false},
		{"a commit is lost", [][]byte{latest, aborted, abort}, false},
		{"an abort became a commit", [][]byte{latest, commit, aborted, marker(5, true)}, false},
		{"the end is missing", [][]byte{latest, commit}, false},
	} {
		if got := kept(c.batches...); (got == whole) != c.equal {
			t.Errorf("%s:\n%s\nThe whole log has:\n%s", c.name, got, whole)
		}
	}
}
