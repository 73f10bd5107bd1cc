package fsck

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/engine"
	"sekali/internal/share"
	"sekali/internal/vfs"
	"sekali/segment"
)

func TestRepairNamesShareGroups(t *testing.T) {
	m := vfs.NewMem()
	w := openTeller(t, m)
	to := share.Queue{Group: "q", Partitions: []share.Progress{{TP: share.TP(w.a[0])}}}
	ask(t, func(done func([]*kerr.Error, *kerr.Error)) { w.e.Groups().Queues().Reset(to, done) })
	w.mustClose()
	if rep := checkHome(t, m); rep.Damage > 0 {
		t.Fatal(said(rep))
	}
	dir, name := path.Join(homeDir, engine.OffsetsTopic+"-0"), segment.Name(0, segment.LogSuffix)
	b, err := vfs.ReadFile(m, path.Join(dir, name))
	ok(t, err)
	copy(b[70:], "damaged bytes")
	ok(t, vfs.WriteFileAtomic(m, dir, name, b))
	var plan strings.Builder
	_, err = Repair(Options{FS: m, Dir: homeDir}, checkHome(t, m), &plan, func() bool { return true })
	if err != nil || !strings.Contains(plan.String(), "SHARE GROUPS") {
		t.Errorf("%v\n%s", err, &plan)
	}
}

func TestDumpOfClaim(t *testing.T) {
	key := share.Key{Type: share.KeyClaim, Group: "q", TP: share.TP{Topic: "a", Partition: 2}}.Encode()
	value := (&share.Claim{Incarnation: 7, Receipts: []share.Span{{First: 4, Last: 6, Count: 1}}}).Encode()
	const want = "[{record share_claim} {group q} {topic a} {partition 2} {incarnation 7} {receipts 4-6:1}]"
	if fields, err := groupFields(key, value); err != nil || fmt.Sprint(fields) != want {
		t.Error(fields, err)
	}
	if _, err := groupFields(key, value[:len(value)-1]); err == nil {
		t.Error("a truncated claim was read")
	}
}
