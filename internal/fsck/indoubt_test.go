package fsck

import (
	"errors"
	"io"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/broker/settings"
	"sekali/internal/engine"
	"sekali/internal/feature"
	"sekali/internal/twophase"
	"sekali/internal/vfs"
)

const (
	txnLog          = engine.TxnTopic + "-0/00000000000000000000.log"
	txnSnapshotName = engine.TxnSnapshotPrefix + "0"
)

func (w *teller) twoPhase(id string, call twophase.Call) (res twophase.Result, code *kerr.Error) {
	done := make(chan struct{})
	w.e.Txns().TwoPhase(id, call, func(r twophase.Result, c *kerr.Error) {
		res, code = r, c
		close(done)
	})
	<-done
	return res, code
}

// preparedHome is a directory in which the id "pay" has four records: recover, init, registration and prepare. With
// followed, one of another id comes behind them.
func preparedHome(t *testing.T, killed, followed bool) (Options, twophase.Token) {
	m := vfs.NewMem()
	w := openTeller(t, m)
	ok(t, w.Store.UseFeature(feature.Prepared))
	recovered, _ := w.twoPhase("pay", twophase.Call{Op: twophase.Recover})
	w.transact("pay", w.init("pay"), 2, 0, nil)
	prepared, code := w.twoPhase("pay", twophase.Call{Op: twophase.Prepare, Claim: recovered.Claim})
	if code != nil {
		t.Fatal(code, prepared.Reason)
	}
	for there := false; !there; time.Sleep(time.Millisecond) { // it is written aside
		w.Clock.Advance(time.Second)
		w.e.Tick()
		there, _ = vfs.Exists(m, path.Join(homeDir, txnSnapshotName))
	}
	if followed {
		w.init("other")
	}
	if killed {
		w.fileMarks(t)
		m = m.Kill()
		w.e.Close()
		w.Abandon()
	} else {
		w.mustClose()
	}
	return Options{FS: m, Dir: homeDir, Config: settings.Defaults()}, prepared.Token
}

// loseRecords damages the last n of those four, and removes the snapshot that knows them too.
func loseRecords(t *testing.T, o Options, n int) {
	ok(t, vfs.IgnoreMissing(o.FS.Remove(path.Join(homeDir, txnSnapshotName))))
	change(t, o, txnLog, func(b []byte) []byte {
		for i, rest := 0, b; i < 4; i++ {
			v, next, err := batch.Next(rest)
			ok(t, err)
			if rest = next; i >= 4-n {
				v[len(v)-5] ^= 1
			}
		}
		return b
	})
}

// commitPrepared starts on a repaired directory and commits its one prepared transaction. If recover works for "pay"
// and names a token, that must be the true one.
func commitPrepared(t *testing.T, o Options, token twophase.Token) (id string, byRecipe bool) {
	t.Helper()
	w := openTeller(t, o.FS)
	kept, _ := w.twoPhase("pay", twophase.Call{Op: twophase.Recover})
	if byRecipe = !kept.Token.IsZero(); byRecipe && kept.Token != token {
		t.Fatalf("recover returns %s, the database has %s", kept.Token, token)
	}
	listed := ask(t, func(done func([]coord.Info, *kerr.Error)) {
		w.e.Txns().Prepared(func(all []coord.Info) { done(all, nil) })
	})
	if len(listed) != 1 || len(listed[0].TPs) != 3 {
		t.Fatalf("prepared: %+v", listed)
	}
	id = listed[0].TxnID
	for _, call := range []twophase.Call{
		{Op: twophase.Complete, Token: listed[0].Prepared.Token, Commit: true}, {Op: twophase.Recover},
	} {
		if res, code := w.twoPhase(id, call); code != nil {
			t.Fatal(code, res.Reason)
		}
	}
	for _, tp := range w.a {
		l, err := w.Log(tp.Topic, tp.Partition)
		ok(t, err)
		if at := l.Offsets(); at.Stable != 2 || at.End != 2 {
			t.Fatalf("%v has not just the record and the marker of this commit: %+v", tp, at)
		}
	}
	w.mustClose()
	if rep := checkHome(t, o.FS); rep.Damage > 0 {
		t.Fatal(said(rep))
	}
	return id, byRecipe
}

func TestRepairLeavesAPreparedTransactionInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		lost                       int // 0: the file
		killed, followed, byRecipe bool
		id                         string
	}{
		"the mark":                     {1, false, false, true, "pay"},
		"the mark before a record":     {1, false, true, true, "pay"},
		"that after a kill":            {1, true, true, true, "pay"},
		"the last record after a kill": {1, true, false, false, "pay"},
		"two records":                  {2, false, false, false, "pay"},
		"three records":                {3, true, true, false, "pay"},
		"all records of the id":        {4, false, true, false, "lost-producer-"},
		"the file":                     {0, false, false, false, "lost-producer-"},
	} {
		t.Run(name, func(t *testing.T) {
			o, token := preparedHome(t, c.killed, c.followed)
			if loseRecords(t, o, c.lost); c.lost == 0 {
				change(t, o, txnLog, removed)
			}
			if text := said(checkHome(t, o.FS)); !strings.Contains(text, `keeps the transaction of "`+c.id) ||
				strings.Contains(text, "txn terminate") == c.byRecipe {
				t.Fatal(text)
			}
			repairFully(t, o)
			if id, byRecipe := commitPrepared(t, o, token); !strings.HasPrefix(id, c.id) || byRecipe != c.byRecipe {
				t.Fatalf("%q, by the recipe %v", id, byRecipe)
			}
		})
	}
}

func TestRepairTakesTheMarkFromTheSnapshot(t *testing.T) {
	o, token := preparedHome(t, false, true)
	snapshot := files(t, o.FS, homeDir)[path.Join(homeDir, txnSnapshotName)]
	loseRecords(t, o, 4)
	ok(t, vfs.WriteFileAtomic(o.FS, homeDir, txnSnapshotName, snapshot))
	repairFully(t, o)
	change(t, o, txnSnapshotName, removed)
	if id, byRecipe := commitPrepared(t, o, token); id != "pay" || !byRecipe {
		t.Fatalf("%q, by the recipe %v", id, byRecipe)
	}
}

func TestInterruptedRepairKeepsTheDoubt(t *testing.T) {
	o, token := preparedHome(t, false, false)
	loseRecords(t, o, 1)
	damaged := files(t, o.FS, homeDir)
	for step, done := 1, false; !done; step++ {
		m := laidOut(t, damaged, dirsOf(damaged)...)
		rep := checkHome(t, m)
		o.FS = vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errors.New("the process is dead")})
		done = rep.plans()[0].apply(o.FS, homeDir) == nil
		if o.FS = m.Crash(vfs.CrashPlan{}); checkHome(t, o.FS).Damage > 0 {
			repairFully(t, o)
		}
		commitPrepared(t, o, token)
	}
}

func TestTransactionLogIsNotRepairedAlone(t *testing.T) {
	o, _ := preparedHome(t, false, false)
	loseRecords(t, o, 1)
	o.Only = []string{path.Dir(txnLog)}
	before := sum(files(t, o.FS, homeDir))
	done, err := Repair(o, checkHome(t, o.FS, o.Only...), io.Discard, func() bool { return true })
	if done || err != nil || sum(files(t, o.FS, homeDir)) != before {
		t.Fatal(done, err)
	}
}

func TestDoubtNamesTheDecisionThatItReplaces(t *testing.T) {
	open := []coord.OpenTxn{{PID: 7}, {PID: 7}}
	open[0].TP.Topic, open[1].TP.Topic = "debits", "credits"
	last, _ := coord.Orphan("pay", open, 1)
	for state, want := range map[coord.State]string{coord.PrepareCommit: "commit", coord.PrepareAbort: "abort"} {
		for _, version := range []int16{0, 2} {
			last.State, last.ClientTV = state, version
			kept, _ := last.InDoubt(2, open[:1])
			_, help := describeDoubt(&kept)
			if strings.Contains(help, "decision to "+want+" in credits-0, debits-0") != (version < 2) {
				t.Errorf("version %d: %s", version, help)
			}
		}
	}
}
