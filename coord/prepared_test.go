package coord

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/twophase"
)

func newPreparedRig(t *testing.T, opts ...func(*Config)) *rig {
	return newRig(t, append(opts, func(c *Config) { c.TwoPhase = true })...)
}

// called is the response to one of the three calls.
type called struct {
	reply
	twophase.Result
}

func (r *rig) call(call twophase.Call) *called {
	c := new(called)
	r.c.TwoPhase("a", call, func(res twophase.Result, code *kerr.Error) {
		c.Result = res
		c.set(noOut, code)
	})
	return c
}

func (r *rig) recoverID() twophase.Result {
	r.t.Helper()
	c := r.call(twophase.Call{Op: twophase.Recover})
	c.want(r.t, nil)
	return c.Result
}

func (r *rig) prepareID(claim twophase.Claim) *called {
	return r.call(twophase.Call{Op: twophase.Prepare, Claim: claim})
}

func (r *rig) completeID(token twophase.Token, commit bool) *called {
	return r.call(twophase.Call{Op: twophase.Complete, Token: token, Commit: commit})
}

// started is a program that has recovered id "a", initialised a producer and opened a transaction over x-0.
type started struct {
	claim twophase.Claim
	at    InitOut
	token twophase.Token
}

func (r *rig) opened(tv int8) started {
	r.t.Helper()
	in := started{claim: r.recoverID().Claim, at: r.fresh("a")}
	_, done := r.add("a", in.at, tv, tp("x", 0))
	done.want(r.t, nil)
	return in
}

func (r *rig) preparedOne(tv int8) started {
	r.t.Helper()
	in := r.opened(tv)
	c := r.prepareID(in.claim)
	c.want(r.t, nil)
	in.token = c.Token
	return in
}

// reloaded is the coordinator that a crash now leaves.
func (r *rig) reloaded(t *testing.T, open ...OpenTxn) *rig {
	return r.restart(t, open, r.j.prefix(r.j.End()))
}

func (r *rig) wantKept(token twophase.Token) {
	r.t.Helper()
	if x := r.state("a"); token.IsZero() || x.mark().Token != token || len(r.sink.markers()) != 0 {
		r.t.Fatalf("want %v prepared and no marker: %+v, %+v", token, x, r.sink.markers())
	}
}

func (r *rig) wantMarker(at InitOut, commit bool) {
	r.t.Helper()
	m := r.sink.markers()
	if len(m) != 1 || m[0].m.PID != at.PID || m[0].m.Epoch != at.Epoch+1 || m[0].m.Commit != commit {
		r.t.Fatalf("want one marker of %+v one epoch up, commit %v: %+v", at, commit, m)
	}
}

// wantFenced tries every request of a producer, in both transaction versions.
func (r *rig) wantFenced(at InitOut) {
	r.t.Helper()
	end := r.j.End()
	for _, tv := range []int8{0, 2} {
		r.end("a", at, tv, true).want(r.t, kerr.ProducerFenced)
		r.end("a", at, tv, false).want(r.t, kerr.ProducerFenced)
		_, done := r.add("a", at, tv, tp("x", 0))
		done.want(r.t, kerr.ProducerFenced)
	}
	r.init(InitIn{TxnID: "a", PID: at.PID, Epoch: at.Epoch}).want(r.t, kerr.ProducerFenced)
	var verified reply
	r.c.Verify(Part{"a", at.PID, at.Epoch, 0, []TP{tp("x", 0)}}, func(c []*kerr.Error) { verified.set(noOut, c[0]) })
	verified.want(r.t, kerr.ProducerFenced)
	if r.j.End() != end {
		r.t.Fatal("a fenced producer changed the journal")
	}
}

func TestWhatAPreparedTransactionMeets(t *testing.T) {
	for _, tv := range []int8{0, 2} {
		for _, crash := range []bool{false, true} {
			r := newPreparedRig(t)
			in := r.preparedOne(tv)
			if want := (twophase.Token{PID: in.at.PID, Epoch: in.at.Epoch, N: 1}); in.token != want {
				t.Fatalf("token %v, want %v", in.token, want)
			}
			if crash {
				r = r.reloaded(t, OpenTxn{TP: tp("x", 0), PID: in.at.PID, Epoch: in.at.Epoch})
			}
			end := r.j.End()
			r.end("a", in.at, tv, false).want(t, kerr.ProducerFenced)
			r.init(InitIn{TxnID: "a", PID: -1, Epoch: -1}).want(t, kerr.ConcurrentTransactions)
			r.init(InitIn{TxnID: "a", PID: in.at.PID, Epoch: in.at.Epoch}).want(t, kerr.ConcurrentTransactions)
			_, done := r.add("a", in.at, tv, tp("x", 0), tp("x", 1))
			done.want(t, kerr.InvalidTxnState)
			_, done = r.add("a", in.at, tv, tp("x", 0))
			done.want(t, nil)
			for _, other := range []twophase.Token{
				{PID: in.at.PID + 1, Epoch: in.at.Epoch, N: 1}, {PID: in.at.PID, N: 1}, {PID: in.at.PID, Epoch: in.at.Epoch, N: 2},
			} {
				r.completeID(other, false).want(t, kerr.InvalidTxnState)
			}
			if again := r.prepareID(in.claim); again.code != nil || again.Token != in.token || r.j.End() != end {
				t.Fatalf("a repeated prepare: %+v, %d new records", again, r.j.End()-end)
			}
			r.wantKept(in.token)

			r.end("a", in.at, tv, true).want(t, nil)
			r.completeID(in.token, true).want(t, nil)
			r.completeID(in.token, false).want(t, kerr.InvalidTxnState)
			r.prepareID(in.claim).want(t, kerr.InvalidTxnState)
			if m := r.sink.markers(); len(m) != 1 || !m[0].m.Commit {
				t.Fatalf("markers %+v", m)
			}
		}
	}
}

func TestAPreparedTransactionOutlastsAWeek(t *testing.T) {
	week := func(r *rig) {
		for range 8 * 24 {
			r.clk.Advance(time.Hour)
			r.c.Tick()
		}
	}
	r := newPreparedRig(t)
	in := r.preparedOne(2)
	end := r.j.End()
	week(r)
	r.wantKept(in.token)
	if r.j.End() != end {
		t.Errorf("%d records while nothing happened", r.j.End()-end)
	}
	r = r.reloaded(t)
	week(r)
	r.recoverID()
	week(r)
	r.wantKept(in.token)
	r.completeID(in.token, true).want(t, nil)
	r.wantMarker(in.at, true)
	if week(r); len(r.s.entries) != 0 {
		t.Error("the id does not expire after its transaction")
	}
}

func TestPrepareRacesTheTimeout(t *testing.T) {
	r := newPreparedRig(t)
	in := r.opened(2)
	r.tick(59 * time.Second)
	r.j.hold = true
	c := r.prepareID(in.claim)
	r.tick(5 * time.Second)
	c.wantNone(t)
	r.j.flush()
	c.want(t, nil)
	r.j.hold = false
	r.tick(time.Minute)
	r.wantKept(c.Token)

	r = newPreparedRig(t)
	in = r.opened(2)
	r.tick(61 * time.Second)
	r.prepareID(in.claim).want(t, kerr.InvalidTxnState)
}

func TestRecoverKeepsAndCompleteDecides(t *testing.T) {
	for _, tv := range []int8{0, 2} {
		for _, commit := range []bool{false, true} {
			for recoveries := range 3 { // none: an operator ends it
				r := newPreparedRig(t)
				in := r.preparedOne(tv)
				claims := map[twophase.Claim]bool{in.claim: true}
				for i := range recoveries {
					got := r.recoverID()
					if x := r.state("a"); got.Token != in.token || claims[got.Claim] || x.nextEpoch != int16(i) {
						t.Fatalf("recovery %d: %+v, %+v", i, got, x)
					}
					claims[got.Claim] = true
					r = r.reloaded(t)
					r.wantFenced(in.at)
					r.prepareID(in.claim).want(t, kerr.ProducerFenced)
					r.prepareID(got.Claim).want(t, kerr.ProducerFenced)
					r.wantKept(in.token)
				}
				r.completeID(in.token, commit).want(t, nil)
				r.wantMarker(in.at, commit)
				if x := r.state("a"); x.pid == in.at.PID || x.epoch != int16(max(recoveries-1, 0)) || x.nextEpoch != -1 {
					t.Fatalf("after %d recoveries: %+v", recoveries, x)
				}
				r = r.reloaded(t)
				r.wantFenced(in.at)
				r.completeID(in.token, commit).want(t, nil)
				r.completeID(in.token, !commit).want(t, kerr.InvalidTxnState)
				r.fresh("a")
				r.wantFenced(in.at)
			}
		}
	}
}

func TestRecoverFencesAndAbortsWhatIsNotPrepared(t *testing.T) {
	for _, tv := range []int8{0, 2} {
		r := newPreparedRig(t)
		in := r.opened(tv)
		if got := r.recoverID(); !got.Token.IsZero() {
			t.Fatalf("kept %v", got.Token)
		}
		r.wantMarker(in.at, false)
		r.wantFenced(in.at)
		idle := r.fresh("a")
		r.wantFenced(in.at)
		r.recoverID()
		r.wantFenced(idle)
	}
}

func TestPrepareNeedsItsOwnProducer(t *testing.T) {
	r := newPreparedRig(t)
	r.prepareID(1).want(t, kerr.ProducerFenced)
	r.completeID(twophase.Token{N: 1}, true).want(t, kerr.InvalidTxnState)
	if len(r.s.entries) != 0 {
		t.Fatal("a rejected call created the id")
	}
	replaced := r.recoverID().Claim
	r.opened(2)
	r.prepareID(replaced).want(t, kerr.ProducerFenced)

	claim := r.recoverID().Claim
	r.fresh("a")
	r.prepareID(claim).want(t, kerr.InvalidTxnState)
	other := r.fresh("a") // of an instance that recovered earlier
	r.add("a", other, 2, tp("x", 0))
	r.prepareID(claim).want(t, kerr.ProducerFenced)

	claim = r.recoverID().Claim
	at := r.fresh("a")
	bumped := r.init(InitIn{TxnID: "a", PID: at.PID, Epoch: at.Epoch})
	r.add("a", bumped.out, 2, tp("x", 0))
	r.prepareID(claim).want(t, nil)
}

// librdkafka keeps one epoch over many transactions.
func TestTokensDifferWithinOneEpoch(t *testing.T) {
	for _, prepare := range []bool{false, true} {
		r := newPreparedRig(t)
		in := r.preparedOne(0)
		r.end("a", in.at, 0, true).want(t, nil)
		r.add("a", in.at, 0, tp("x", 0))
		if prepare {
			r.prepareID(in.claim).want(t, nil)
		}
		r = r.reloaded(t)
		r.completeID(in.token, true).want(t, nil) // a repeat, which must not touch the open one
		if got := r.recoverID().Token; got == in.token || got.IsZero() == prepare {
			t.Fatalf("prepared %v: recover returns %v after %v", prepare, got, in.token)
		} else if prepare {
			r.completeID(got, false).want(t, nil)
		}
		r.wantMarker(in.at, false)
	}
}

func TestPreparedAtTheLastEpoch(t *testing.T) {
	for _, end := range []string{"commit", "complete", "recover", "recover at the last next epoch"} {
		r := newPreparedRig(t)
		r.fresh("a")
		r.s.entries["a"].t.epoch = maxClientEpoch - 2
		in := r.preparedOne(2)
		if in.at.Epoch != maxClientEpoch {
			t.Fatalf("epoch %d", in.at.Epoch)
		}
		switch end {
		case "commit":
			r.end("a", in.at, 2, true).want(t, nil)
		case "recover at the last next epoch":
			r.recoverID()
			r.s.entries["a"].t.nextEpoch = maxClientEpoch
			fallthrough
		case "recover":
			r.recoverID()
			fallthrough
		default:
			r.completeID(in.token, true).want(t, nil)
			r.wantFenced(in.at)
		}
		if x := r.state("a"); x.epoch != 0 {
			t.Fatalf("%s: %+v", end, x)
		}
		r.wantMarker(in.at, true)
		if next := r.preparedOne(2); next.at.PID == in.at.PID || next.token.N != 2 {
			t.Fatalf("%s: then %+v", end, next)
		}
	}
}

func TestCallsWaitForTheirRecord(t *testing.T) {
	r := newPreparedRig(t)
	in := r.opened(2)
	r.j.hold = true
	for _, call := range []twophase.Call{
		{Op: twophase.Prepare, Claim: in.claim},
		{Op: twophase.Recover},
		{Op: twophase.Complete, Token: twophase.Token{PID: in.at.PID, Epoch: in.at.Epoch, N: 1}, Commit: true},
	} {
		c := r.call(call)
		c.wantNone(t)
		r.call(call).want(t, kerr.ConcurrentTransactions)
		if len(r.sink.markers()) != 0 {
			t.Fatal("a marker before the decision is durable")
		}
		r.j.flush()
		c.want(t, nil)
	}
}

func TestSnapshotsAndRewritesKeepTheTags(t *testing.T) {
	r := newPreparedRig(t, func(c *Config) { c.RewriteEvery, c.SnapshotEvery = 500, 500 })
	snaps := newSnapshots()
	r.c.snaps = snaps
	r.completeID(r.preparedOne(2).token, true).want(t, nil)
	r.preparedOne(2)
	r.recoverID()
	want, written := *r.state("a").two, r.j.End()
	for range 100 {
		r.fresh("other")
		r.tick(200 * time.Millisecond)
	}
	if r.j.Start() < written || snaps.saved == 0 {
		t.Fatalf("log start %d, %d snapshots", r.j.Start(), snaps.saved)
	}
	for _, from := range []Snapshots{nil, snaps} {
		x := loaded(t, r.c.cfg, from, r.j, r).entries["a"].t
		if *x.two != want || x.nextPID != r.state("a").nextPID || x.nextEpoch != 0 {
			t.Errorf("%+v, %+v; want %+v", x, *x.two, want)
		}
	}
}

func TestRestoreKeepsAPreparedTransaction(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		r := newPreparedRig(t)
		in := r.preparedOne(2)
		if recovered {
			r.recoverID()
		}
		r.c.cfg.RenewedBelow = 9000
		r = r.reloaded(t)
		r.tick(2 * time.Minute)
		r.wantKept(in.token)
		r.wantFenced(in.at)
		r.completeID(r.recoverID().Token, true).want(t, nil)
		r.wantMarker(in.at, true)
		if at := r.fresh("a"); at.PID < 9000 {
			t.Errorf("producer id %d may have been used after the backup", at.PID)
		}
	}
	r := newPreparedRig(t)
	in := r.opened(2)
	r.c.cfg.RenewedBelow = 9000
	r.reloaded(t).prepareID(in.claim).want(t, kerr.ProducerFenced) // the backup may lack some of its records
}

func TestALostMarkerOfCompleteIsWrittenAgain(t *testing.T) {
	r := newPreparedRig(t)
	in := r.preparedOne(0)
	r.recoverID()
	r.recoverID()
	r.completeID(in.token, true).want(t, nil)
	r.reloaded(t, OpenTxn{TP: tp("x", 0), PID: in.at.PID, Epoch: in.at.Epoch}).wantMarker(in.at, true)
}

func TestTagsOfPreparedTransactions(t *testing.T) {
	r := newPreparedRig(t)
	r.completeID(r.preparedOne(2).token, true).want(t, nil)
	in := r.preparedOne(2)
	l, err := DecodeRecord(r.j.recs[len(r.j.recs)-1])
	if claim, last, committed := l.TwoPhase(); err != nil || l.Prepared.Token != in.token || claim != in.claim ||
		last.N != 1 || !committed {
		t.Fatalf("%+v, %v", l, err)
	}
	if again, err := DecodeRecord(l.Record()); err != nil || !reflect.DeepEqual(again, l) {
		t.Errorf("encoded again: %+v, %v", again, err)
	}
	for name, spoil := range map[string]func(*txn){
		"no claim":     func(x *txn) { x.two.claim = 0 },
		"no count":     func(x *txn) { x.two.count = 0 },
		"not open":     func(x *txn) { x.state = CompleteAbort },
		"beyond epoch": func(x *txn) { x.epoch = maxClientEpoch + 1 },
		"short tag":    func(x *txn) { x.two = nil; x.unknown.Set(tagMarked, []byte{1}) },
	} {
		x, two := r.state("a"), *r.state("a").two
		x.two = &two
		spoil(&x)
		if _, _, err := decodeValue(encodeValue(&x, -1)); !errors.Is(err, ErrRecord) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
