package fsck

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/coord"
	"sekali/internal/engine"
	"sekali/internal/group"
	"sekali/internal/share"
	"sekali/internal/twophase"
	"sekali/internal/vfs"
	"sekali/segment"
)

// take acquires what is available of three records in the share group q.
func (w *teller) take() string {
	part := share.Part{TP: share.TP(w.a[0]), Fetch: true, Stable: 3, High: 3,
		Outline: share.Outline{To: 3, Committed: true, Batches: []share.Batch{{Last: 2, Bytes: 1}}}}
	reply := ask(w.t, func(done func(share.Reply, *kerr.Error)) {
		w.e.Groups().Queues().Call(share.Call{Group: "q", MaxRecords: 3, Parts: []share.Part{part}},
			func(r share.Reply) { done(r, kerr.TypedErrorForCode(r.Code)) })
	})
	return share.FormatReceipts(reply.Parts[0].Grants)
}

// claims reports whether a claim succeeds under transaction version 2.
func (w *teller) claims(id string, p coord.InitOut, receipts string) bool {
	in := w.offset(p.PID, p.Epoch, 0)
	in.Member, in.Offsets[0].Metadata = group.Member{Group: "q", Member: share.ClaimMember, Generation: 1}, receipts
	return w.e.CommitTxn(in, id, true)[0] == nil
}

// The journal and its snapshot hold a committed, an aborted and a prepared claim.
func TestClaimsAcrossCheckAndRestart(t *testing.T) {
	m := vfs.NewMem()
	w := openTeller(t, m)
	twoPhase := func(call twophase.Call) twophase.Result {
		return ask(t, func(done func(twophase.Result, *kerr.Error)) { w.e.TwoPhase("db", call, done) })
	}
	w.take()
	p := w.init("worker")
	for i, receipt := range []string{"0:1", "1:1"} {
		claimed, old := w.claims("worker", p, receipt), p
		p = ask(t, func(done func(coord.InitOut, *kerr.Error)) {
			w.e.Txns().End(coord.EndIn{TxnID: "worker", PID: p.PID, Epoch: p.Epoch, TV: 2, Commit: i == 0}, done)
		})
		if !claimed || w.claims("worker", old, "2:1") || w.claims("worker", p, receipt) {
			t.Fatalf("%s: claimed %v; a late or repeated claim must fail", receipt, claimed)
		}
	}
	owner := twoPhase(twophase.Call{Op: twophase.Recover}).Claim
	if !w.claims("db", w.init("db"), "2:1") {
		t.Fatal("the late claims have kept the record")
	}
	twoPhase(twophase.Call{Op: twophase.Prepare, Claim: owner})
	w.snapshots()
	w.mustClose()
	if rep := checkHome(t, m); rep.Damage > 0 {
		t.Fatal(said(rep))
	}
	w = openTeller(t, m)
	defer w.mustClose()
	w.Clock.Advance(24 * time.Hour)
	w.e.Tick()
	token := twoPhase(twophase.Call{Op: twophase.Recover}).Token
	if got := w.take(); got != "1:2" {
		t.Errorf("took %q, want only the aborted record", got)
	}
	twoPhase(twophase.Call{Op: twophase.Complete, Token: token, Commit: true})
	q := ask(t, func(done func(share.Queue, *kerr.Error)) { w.e.Groups().Queues().Progress("q", done) })
	if p := q.Partitions[0]; p.Start != 1 || p.Lag(3) != 1 {
		t.Errorf("%+v", p)
	}
}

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

func TestDumpNamesTheSerialOfADeletedPage(t *testing.T) {
	key := share.Key{Type: share.KeyPage, Group: "q", TP: share.TP{Topic: "a", Partition: 2}, Serial: -1}.Encode()
	const want = "[{record share_page} {group q} {topic a} {partition 2} {serial -1} {deleted true}]"
	if fields, err := groupFields(key, nil); err != nil || fmt.Sprint(fields) != want {
		t.Error(fields, err)
	}
}
