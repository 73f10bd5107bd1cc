package tierstatus

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/vfs"
)

func TestMergeCountsEachPartitionOnce(t *testing.T) {
	s := Merge(map[int32]*Node{
		1: {Claim: Held, Tiered: 2, Backup: Backup{Name: "new", TimeMs: 2},
			Partitions: []Partition{{Topic: "a", TierEnd: 5, RemoteBytes: 50, DueBytes: 40}}},
		2: {Claim: Unclaimed, Backup: Backup{Name: "old", TimeMs: 1},
			Partitions: []Partition{{Topic: "a", Partition: 1, LocalBytes: 7}, {Topic: "a", TierEnd: 9, RemoteBytes: 90}}},
	}, map[int32]error{2: nil, 3: errors.New("down")})
	if want := []Topic{{"a", 2, Sizes{7, 90, 0}}}; !reflect.DeepEqual(s.Topics, want) || !s.Settled() ||
		s.Claim != Held || s.Backup.Name != "new" || len(s.Warnings) != 1 {
		t.Fatalf("%+v", s)
	}
}

func TestMergeNamesProblems(t *testing.T) {
	for want, n := range map[string]*Node{
		"off on node 1":           nil,
		"reads the bucket: taken": {Claim: Missing, ClaimError: "taken"},
		"node 1 failed: denied":   {Traffic: Traffic{LastError: "denied"}},
		"1 of 2 tiered":           {Tiered: 2, Partitions: []Partition{{Topic: "a"}}},
	} {
		s := Merge(map[int32]*Node{1: n, 2: {Claim: Held}}, nil)
		if s.Settled() || !strings.Contains(s.Problems[0], want) || (s.Claim == Missing) != (n != nil && n.Claim != "") {
			t.Errorf("want %q: %+v", want, s)
		}
	}
}

func TestMeterKeepsTheLastOutcome(t *testing.T) {
	m := NewMeter(blob.NewDir(vfs.NewMem(), "/bucket"))
	if _, err := blob.GetAll(t.Context(), m, "a"); err == nil || m.Traffic().LastError != err.Error() {
		t.Fatal(err, m.Traffic())
	}
	if err := blob.PutBytes(t.Context(), m, "a", []byte("abc")); err != nil {
		t.Fatal(err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	want := Traffic{Put: Requests{1, 0, 3}, Get: Requests{1, 1, 0}, Delete: Requests{Total: 1}}
	if err := m.Delete(canceled, "a"); err == nil || m.Traffic() != want {
		t.Fatal(err, m.Traffic())
	}
}

func TestAFailedBackupIsAProblem(t *testing.T) {
	s := Merge(map[int32]*Node{1: {Claim: Held, Backup: Backup{Error: "access denied"}}}, nil)
	if s.Settled() || len(s.Problems) != 1 || s.Problems[0] != "the last backup by node 1 failed: access denied" {
		t.Errorf("the problems are %q", s.Problems)
	}
}
