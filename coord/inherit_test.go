package coord

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/twophase"
)

var inheritedToken = twophase.Token{PID: 1 << 40, Epoch: 7, N: 3}

func (r *rig) inherit(finish bool) *reply {
	done := new(reply)
	in := Inheritance{TxnID: "a", Token: inheritedToken, TPs: []TP{tp("x", 0)}, Finish: finish}
	r.c.Inherit(in, func(code *kerr.Error) { done.set(noOut, code) })
	return done
}

func TestAnInheritedTransactionIsRecoveredOnlyOnceItIsWhole(t *testing.T) {
	for _, idExists := range []bool{false, true} {
		r := newPreparedRig(t)
		if idExists {
			r.fresh("a")
		}
		source := InitOut{PID: inheritedToken.PID, Epoch: inheritedToken.Epoch}

		r.inherit(true).want(t, kerr.InvalidTxnState)
		r.inherit(false).want(t, nil)
		r = r.reloaded(t, OpenTxn{TP: tp("x", 0), PID: source.PID, Epoch: source.Epoch})
		r.inherit(false).want(t, nil)
		r.call(twophase.Call{Op: twophase.Recover}).want(t, kerr.ConcurrentTransactions)

		r.inherit(true).want(t, nil)
		r.inherit(false).want(t, kerr.ProducerFenced)
		r.wantFenced(source)
		r.wantKept(inheritedToken)
		if got := r.recoverID().Token; got != inheritedToken {
			t.Fatalf("recover returns the token %v, want %v", got, inheritedToken)
		}

		r.completeID(inheritedToken, true).want(t, nil)
		r.inherit(false).want(t, kerr.ProducerFenced)
		r.wantMarker(source, true)
	}
}
